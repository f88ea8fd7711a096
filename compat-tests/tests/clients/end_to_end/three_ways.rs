//! The package index is read three ways at once: by a classic group, a consumer group (KIP-848) and
//! a share group, of two members each. Half-way one member of each is killed (-9) while it holds
//! records that it has not done. Every group must end with every record, and the queue with each
//! once.
//!
//! The members are `clients/python/index_member.py`, on the sources of gofka-python.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::{BufRead, BufReader, Read};
use std::process::{ChildStdout, Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use compat_tests::broker::{Broker, Kind};
use compat_tests::paths;
use compat_tests::process::{Process, eventually, passes};
use compat_tests::setup::{self, Tool};
use compat_tests::user::{User, as_owner};

use super::{INDEX, LIMIT, Package, TOPIC, Users, checksum, kcat, write};

const WAYS: [&str; 3] = ["classic", "consumer", "share"];
const PARTITIONS: usize = 6;

/// The partitions of a member that was killed wait for its session to end.
const SETTINGS: [(&str, &str); 8] = [
    ("group.consumer.min.session.timeout.ms", "6000"),
    ("group.consumer.session.timeout.ms", "6000"),
    ("group.consumer.min.heartbeat.interval.ms", "500"),
    ("group.consumer.heartbeat.interval.ms", "500"),
    ("group.share.min.session.timeout.ms", "6000"),
    ("group.share.session.timeout.ms", "6000"),
    ("group.share.min.heartbeat.interval.ms", "500"),
    ("group.share.heartbeat.interval.ms", "500"),
];

/// A partition and an offset.
type Place = (usize, usize);

/// What the members of a group have reported.
#[derive(Default)]
struct Account {
    done: BTreeMap<Place, Package>,
    /// How many each has done, with those that came again: the one that is killed, and the other.
    by_member: [usize; 2],
    /// At which record the first one waits to be killed.
    held: Option<Place>,
}

struct Group {
    way: &'static str,
    members: [Process; 2],
    account: Arc<Mutex<Account>>,
}

impl Group {
    fn start(way: &'static str, user: &User, half_way: usize) -> Self {
        let account = Arc::new(Mutex::default());
        let members = [0, 1].map(|member| {
            let mut command = python();
            command.arg(paths::clients().join("python/index_member.py"));
            command.arg(way).arg(user.file("librdkafka.conf")).arg(TOPIC);
            command.args((member == 0).then(|| half_way.to_string()));
            command.stdin(Stdio::null()).stdout(Stdio::piped());
            let mut process = Process::spawn(&mut command, None).expect("it starts");
            let output = process.child().stdout.take().expect("a pipe");
            let account = Arc::clone(&account);
            thread::spawn(move || follow(output, member, &account));
            process
        });
        Self { way, members, account }
    }

    fn account(&self) -> MutexGuard<'_, Account> {
        self.account.lock().expect("no holder panics")
    }

    /// Waits for all records, ends the member that is left, and looks at what they have done.
    fn finish(mut self, expected: &str) {
        let (way, count) = (self.way, INDEX.len());
        let is_whole = eventually(LIMIT, || self.account().done.len() >= count);
        assert!(is_whole, "{way}: {} of {count}", self.account().done.len());
        self.members[1].terminate();
        assert!(self.members[1].wait(LIMIT).is_some_and(|it| it.success()), "{way} has failed");
        let Account { done, by_member: [killed, other], held } =
            std::mem::take(&mut *self.account());
        let twice = killed + other - done.len();
        println!("{way:>16}: {killed} read by the member that was killed, {other} by the other");
        assert!(held.is_some_and(|place| done.contains_key(&place)), "{way}: {held:?} is lost");
        assert!(way != "share" || twice == 0, "{twice} came again that were acknowledged");
        let sum = checksum(&done.into_values().collect::<Vec<_>>());
        assert_eq!(sum, expected, "{way} read something else than was sent");
    }
}

fn follow(output: ChildStdout, member: usize, account: &Mutex<Account>) {
    let (mut output, mut line) = (BufReader::new(output), String::new());
    while output.read_line(&mut line).expect("a line") > 0 {
        let (word, numbers) = line.trim_end().split_once(' ').expect("a word and numbers");
        let numbers: Vec<usize> = numbers.split(' ').flat_map(str::parse).collect();
        let [partition, offset, key, value] = numbers[..] else { panic!("not a record: {line}") };
        let [name, stanza] = [key, value].map(|length| {
            let mut bytes = vec![0; length];
            output.read_exact(&mut bytes).expect("all of it");
            String::from_utf8(bytes).expect("text")
        });
        let mut account = account.lock().expect("no holder panics");
        if word == "holds" {
            account.held = Some((partition, offset));
        } else {
            account.done.insert((partition, offset), Package { name, stanza });
            account.by_member[member] += 1;
        }
        line.clear();
    }
}

#[test]
fn the_index_is_read_three_ways_while_a_member_of_each_is_killed() {
    Tool::Kcat.ensure();
    Tool::Python.ensure();
    let broker = Broker::start(Kind::Gofka, &SETTINGS);
    as_owner(&broker, &format!("topic create {TOPIC} -p {PARTITIONS}"));
    begin_with_the_oldest(&broker);
    let Users { writer, reader, .. } = Users::add(&broker);
    let mut groups = WAYS.map(|way| Group::start(way, &reader, INDEX.len() / PARTITIONS / 2));
    let mut producer = kcat(&writer.bootstrap, Some(&writer));
    let mut input = producer.child().stdin.take().expect("a pipe");

    // One by one until every member has partitions, or the first of a group would read all.
    let mut packages = INDEX.iter();
    let all_read = eventually(LIMIT, || {
        write(&mut input, packages.next().expect("the index is not read before all have begun"));
        groups.iter().all(|group| !group.account().by_member.contains(&0))
    });
    assert!(all_read, "a member reads nothing\n{}", progress(&broker, &groups));
    packages.for_each(|package| write(&mut input, package));
    drop(input);

    for group in &mut groups {
        assert!(eventually(LIMIT, || group.account().held.is_some()), "{}", group.way);
        group.members[0].kill();
    }
    assert!(producer.wait(LIMIT).is_some_and(|it| it.success()), "kcat has not delivered all");
    let expected = checksum(&INDEX);
    for group in groups {
        group.finish(&expected);
    }
    let listed = || as_owner(&broker, "group list");
    let expected = WAYS.map(|way| format!("readers-{way}\tEmpty\t{way}\n")).concat();
    assert!(eventually(LIMIT, || listed() == expected), "{}", listed());
}

/// What the members have read, and what the broker knows of them.
fn progress(broker: &Broker, groups: &[Group]) -> String {
    let mut report = String::new();
    for group in groups {
        let Account { by_member, held, .. } = *group.account();
        writeln!(report, "{}: {by_member:?} read, holds {held:?}", group.way).expect("a string");
    }
    report + &as_owner(broker, "group lag") + &broker.output()
}

/// As the owner: a reader may not change its group.
fn begin_with_the_oldest(broker: &Broker) {
    let program = "import gofka, sys; gofka.AdminClient(sys.argv[1]).open()\
                   .set_group_settings('readers-share', {'share.auto.offset.reset': 'earliest'})";
    passes(python().args(["-c", program, &broker.bootstrap()]));
}

fn python() -> Command {
    let mut command = Command::new(setup::python());
    command.arg("-B").env("PYTHONPATH", setup::package_source().join("src"));
    command
}
