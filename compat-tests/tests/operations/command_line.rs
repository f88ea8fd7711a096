//! `gofka COMMAND`: daily work from a shell, on Gofka and on Apache Kafka with the same output, and
//! the effects of mistakes, closed pipes and Ctrl-C. `every_command` tries each of them.
//!
//! Users, transactions and the newer types of groups meet Apache Kafka in `cargo xtask kafka`.

mod administration;
mod apply;
mod errors;
mod every_command;
mod finding;
mod group_types;
mod input;
mod kafka_tools;
mod lost_records;
mod mistakes;
mod open_transactions;
mod partitions;
mod profiles;
mod queue_safety;
mod queues;
mod relay;
mod retention;
mod schema_import;
mod schema_registry_access;
mod schemas;
mod secured;
mod slow_requests;
mod templates;
mod times;
mod users;

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use compat_tests::broker::{Kind, gofka_command};
use compat_tests::judge::{brokers, live};
use compat_tests::process::{Process, eventually, kcat_command, passes};
use compat_tests::raw::Client;
use compat_tests::setup::Tool;
use compat_tests::shell::{Shell, end};
use compat_tests::{paths, wire, wrong_clock};
use rustix::process::Signal;
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(60);

fn sorted(text: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    lines
}

#[test]
fn a_day_at_the_shell() {
    Tool::Kafka.ensure();
    for kind in brokers() {
        let shell = Shell::start(kind);
        topics(&shell);
        records(&shell);
        groups(&shell);
        times::what_is_older_stays_out(&shell);
        times::a_group_of_the_newer_protocol_is_hours_behind(&shell);
        groups_of_the_newer_protocol(&shell);
        settings(&shell);
        let unsure = shell.complaint("topic delete orders");
        assert!(unsure.contains("--yes"), "{unsure}");
        shell.output("topic delete orders --yes", "");
        assert!(!shell.output("topic list", "").contains("orders"));
    }
}

fn topics(shell: &Shell) {
    shell.output("topic create orders --partitions 2 -c retention.ms=86400000", "");
    let again = shell.complaint("topic create orders");
    assert!(again.contains("orders") && again.contains("TOPIC_ALREADY_EXISTS"), "{again}");
    // The size is known when the broker has created the logs.
    let list = || shell.output("topic list", "");
    assert!(eventually(LIMIT, || list() == "orders\t2\t1\t0\t0\n"), "{}", list());
    let json = concat!(
        r#"{"copies":1,"lacking_copies":0,"partitions":2,"replication_factor":1,"size_bytes":0,"#,
        r#""topic":"orders","under_replicated":0}"#
    );
    assert!(eventually(LIMIT, || shell.output("topic list --output json", "").trim() == json));
    shell.output("topic alter orders -p 3", "");
    let mut described = String::new();
    // Kafka responds before its broker knows of them.
    eventually(LIMIT, || {
        described = shell.output("topic describe orders", "");
        described.lines().count() == 3
    });
    let fields: Vec<Vec<&str>> = described.lines().map(|line| line.split('\t').collect()).collect();
    assert_eq!(fields.len(), 3, "{described}");
    assert_eq!((fields[2][1], &fields[2][5..7]), ("2", &["0", "0"][..]), "{described}");
    let fewer = shell.complaint("topic alter orders -p 1");
    assert!(fewer.contains("INVALID_PARTITIONS"), "{fewer}");
    let unknown = shell.complaint("topic describe nothing");
    assert!(unknown.contains("gofka topic list"), "{unknown}");
}

fn records(shell: &Shell) {
    shell.output("produce orders -K : -p 1 -H by=shell -z zstd", "a:1\nb:2\nc:3\n");
    shell.output("produce orders -K \\t -p 2", "four\t4\n");
    shell.output("produce orders -p 2", "5");
    assert_eq!(shell.output("consume orders --to end -p 1", ""), "1\n2\n3\n");
    assert_eq!(shell.output("consume orders --to end -p 1 --from 1 -n 1", ""), "2\n");
    assert_eq!(sorted(&shell.output("consume orders --to end --from -1", "")), ["3", "5"]);
    assert_eq!(sorted(&shell.output("consume orders -n 5 --output hex", ""))[0], "31");
    let missing = shell.complaint("consume orders -p 1 -p 9 --to end");
    assert!(missing.contains("partition 9"), "{missing}");
    let template = "%p/%o/%k/%K/%s/%S/%h\\n";
    let read = shell.output(&format!("consume orders --to end -p 1 -f {template}"), "");
    assert_eq!(read, "1/0/a/1/1/1/by=shell\n1/1/b/1/2/1/by=shell\n1/2/c/1/3/1/by=shell\n");
    // What was read can be written again as it was.
    let json = shell.output("consume orders --to end -p 1 --output json", "");
    shell.output("topic create copy", "");
    shell.output("produce copy --input json -p 0", &json);
    let copied = shell.output("consume copy --to end --output json", "");
    let as_copied = json.replace("orders", "copy").replace("\"partition\":1", "\"partition\":0");
    assert_eq!(copied, as_copied);
}

fn groups(shell: &Shell) {
    let read = shell.output("consume orders -g billing -n 5", "");
    assert_eq!(sorted(&read), ["1", "2", "3", "4", "5"]);
    let lag = shell.output("group lag billing", "");
    let expected = ["0\t-\t0\t-\t-", "1\t3\t3\t0\t-", "2\t2\t2\t0\t-"];
    assert_eq!(sorted(&lag), expected.map(|row| format!("billing\torders\t{row}")));
    shell.output("produce orders -p 1", "6");
    assert!(shell.output("group lag", "").contains("billing\torders\t1\t3\t4\t1\t-"));
    let reset = "group reset billing --topic orders --to";
    let planned = shell.output(&format!("{reset} beginning --dry-run"), "");
    assert!(planned.contains("orders\t1\t3\t0"), "{planned}");
    shell.output(&format!("{reset} 3"), "");
    assert_eq!(shell.output("consume orders -g billing -n 1", ""), "6\n");
    assert!(shell.output("group list", "").contains("billing\tEmpty"));
    shell.output("group delete billing", "");
    let gone = shell.complaint("group lag billing");
    assert!(gone.contains("GROUP_ID_NOT_FOUND"), "{gone}");
}

/// Those of KIP-848.
fn groups_of_the_newer_protocol(shell: &Shell) {
    let mut reader = shell.spawn("consume orders -g newer -X group.protocol=consumer");
    reader.child().stdout.as_mut().expect("a pipe").read_exact(&mut [0; 12]).expect("all of them");
    let members = || shell.output("group describe newer", "");
    assert!(members().contains("127.0.0.1\torders-0,orders-1,orders-2\n"), "{}", members());
    assert!(shell.output("group list", "").contains("newer\tStable\tconsumer\n"));
    assert!(shell.output("group lag newer", "").contains("newer\torders\t0\t-\t0\t-\tgofka\n"));
    for line in ["group delete newer", "group reset newer --topic orders --to end"] {
        let refused = shell.complaint(line);
        assert!(refused.contains("stop them first"), "{refused}");
    }
    reader.signal(Signal::INT);
    end(reader, "consume");
    assert!(eventually(LIMIT, || members().contains("newer\tEmpty\t")), "{}", members());
    shell.output("group reset newer --to 1", "");
    assert!(shell.output("group lag newer", "").contains("newer\torders\t2\t1\t2\t1\t-\n"));
    shell.output("group delete newer", "");
    let gone = shell.complaint("group describe newer");
    assert!(gone.contains("GROUP_ID_NOT_FOUND"), "{gone}");
}

fn settings(shell: &Shell) {
    let nodes = shell.output("cluster status", "");
    assert!(nodes.contains(&shell.broker.bootstrap()) && nodes.contains("in service"), "{nodes}");
    let json = shell.output("cluster status --output json", "");
    let status: Value = serde_json::from_str(&json).expect("one object");
    assert_eq!(status["nodes"][0]["address"], shell.broker.bootstrap(), "{json}");
    assert_eq!(status["nodes"][0]["status"], "online", "{json}");
    assert_eq!(status["nodes"][0]["replicas"], status["nodes"][0]["copies"], "{json}");
    assert!(status["under_replicated"].is_array() && status["offline"].is_array(), "{json}");
    let own = passes(gofka_command().arg("--version"));
    let expected = own.split_whitespace().nth(1).filter(|_| shell.broker.kind() == Kind::Gofka);
    assert_eq!(status["nodes"][0]["version"].as_str(), expected, "Kafka does not tell: {json}");
    let health = shell.run("doctor", "");
    assert!(health.out.contains("address\tok"), "{health:?}");
    let slow = shell.run("doctor --slow", "");
    let keeps_none = !slow.status.success() && slow.complaint.contains("it runs Apache Kafka or");
    assert_eq!(keeps_none, shell.broker.kind() == Kind::Kafka, "{slow:?}");
    let list = "config list --topic orders";
    assert_eq!(shell.output(list, ""), "retention.ms\t86400000\ttopic\n");
    let warned =
        shell.warning("config set --topic orders retention.ms=5000 cleanup.policy=compact");
    assert!(warned.contains("cleanup.policy has changed from delete to compact"), "{warned}");
    let set = shell.output(list, "");
    assert_eq!(set, "cleanup.policy\tcompact\ttopic\nretention.ms\t5000\ttopic\n");
    let warned = shell.warning("config delete --topic orders retention.ms cleanup.policy");
    assert!(warned.contains("cleanup.policy has changed from compact to delete"), "{warned}");
    assert_eq!(shell.output(list, ""), "");
    assert!(shell.output(&format!("{list} --all"), "").contains("retention.ms\t604800000\t"));
    let wrong = shell.complaint("config set --topic orders retention.ms=soon");
    assert!(wrong.contains("INVALID_CONFIG"), "{wrong}");
}

/// A producer whose transaction stays open while it waits for more to write.
fn open_transaction(shell: &Shell) -> Process {
    let mut kcat = kcat_command();
    kcat.args(["-P", "-b", &shell.broker.bootstrap(), "-t", "orders", "-p", "0"]);
    kcat.args(["-X", "transactional.id=pays"]);
    kcat.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut producer = Process::spawn(&mut kcat, None).expect("it is installed");
    // It reads some kilobytes before it sends any.
    let lines = "open\n".repeat(10_000);
    let input = producer.child().stdin.as_mut().expect("a pipe");
    input.write_all(lines.as_bytes()).expect("it reads");
    producer
}

#[test]
fn a_transaction_is_aborted_only_if_nothing_else_would_end_it() {
    Tool::Kafka.ensure();
    Tool::Kcat.ensure();
    for kind in live() {
        let shell = Shell::start(kind);
        shell.output("topic create orders", "");
        let producer = open_transaction(&shell);
        // A new partition may have no leader yet.
        let producers = || shell.run("transaction describe-producers orders -p 0", "");
        let begins = eventually(LIMIT, || producers().out.ends_with("\t0\n"));
        assert!(begins, "{:?}", producers());
        let listed = || shell.run("transaction list --state Ongoing", "");
        let is_listed = eventually(LIMIT, || listed().out.starts_with("pays\tOngoing\t"));
        assert!(is_listed, "{:?}", listed());
        assert_eq!(shell.output("transaction list --state Ongoing --older-than 1h", ""), "");
        let described = shell.output("transaction describe pays", "");
        assert!(described.ends_with("\torders-0\n"), "{described}");
        let hanging = "transaction find-hanging --max-transaction-timeout 0s";
        assert_eq!(shell.output(hanging, ""), "");
        let abort = "transaction abort orders -p 0 --start-offset 0";
        let refused = shell.complaint(abort);
        assert!(refused.contains("find-hanging"), "{refused}");
        drop(producer);
        // With this, its coordinator forgets it.
        shell.output("topic delete __transaction_state --yes", "");
        let hangs = || shell.run(hanging, "").out.starts_with("orders\t0\t");
        assert!(eventually(LIMIT, hangs), "{:?}", shell.run(hanging, ""));
        shell.output(abort, "");
        assert_eq!(shell.output(hanging, ""), "");
        shell.output("produce orders", "next");
        assert_eq!(shell.output("consume orders -n 1", ""), "next\n");
    }
}

#[test]
fn ctrl_c_ends_a_reader_that_has_written_and_committed() {
    let shell = Shell::start(Kind::Gofka);
    shell.output("produce orders", "1\n2\n");
    let mut reader = shell.spawn("consume orders -g readers");
    let mut first = [0; 4];
    reader.child().stdout.as_mut().expect("a pipe").read_exact(&mut first).expect("two lines");
    assert_eq!(&first, b"1\n2\n");
    let members = || shell.output("group describe readers", "");
    assert!(members().contains("orders-0"), "{}", members());
    let refused = shell.complaint("group delete readers");
    assert!(refused.contains("stop them first"), "{refused}");
    reader.signal(Signal::INT);
    let done = end(reader, "consume");
    assert_eq!((done.status.code(), done.out.as_str()), (Some(130), ""), "{done:?}");
    assert!(eventually(LIMIT, || members().contains("Empty")), "{}", members());
    assert_eq!(shell.output("group lag readers", ""), "readers\torders\t0\t2\t2\t0\t-\n");
    let why = shell.output("group explain readers", "");
    let reasons: Vec<&str> = why.lines().filter_map(|line| line.split('\t').nth(2)).collect();
    assert_eq!(reasons, ["member left", "member joined"], "{why}");
}

#[test]
fn ctrl_c_ends_a_writer_whose_input_continues() {
    let shell = Shell::start(Kind::Gofka);
    let mut writer = shell.spawn("produce orders");
    let mut input = writer.child().stdin.take().expect("a pipe");
    let lines = "again and again\n".repeat(1_000);
    let feeding = thread::spawn(move || while input.write_all(lines.as_bytes()).is_ok() {});
    let is_written = || shell.run("consume orders -n 1", "").status.success();
    assert!(eventually(LIMIT, is_written));
    writer.signal(Signal::INT);
    let done = end(writer, "produce");
    assert_eq!((done.status.code(), done.complaint.as_str()), (Some(130), ""), "{done:?}");
    feeding.join().expect("nobody reads any more");
}

/// Runs `gofka LINE` at a terminal, whose text goes into a file.
fn at_a_terminal(shell: &Shell, line: &str, screen: &Path) -> Process {
    let line = line.replace("gofka", &paths::gofka().display().to_string());
    let line = line.replace("BROKER", &shell.broker.bootstrap());
    let mut terminal = Command::new("script");
    terminal.args(["--quiet", "--return", "--command", &line, "/dev/null"]);
    terminal.env("SHELL", "/bin/sh").env("XDG_CONFIG_HOME", "/dev/null").stdin(Stdio::null());
    terminal.stdout(File::create(screen).expect("a file"));
    Process::spawn(&mut terminal, None).expect("script is installed")
}

#[test]
fn a_terminal_shows_the_progress() {
    let shell = Shell::start(Kind::Gofka);
    let many = "a line of many\n".repeat(100_000);
    shell.output("produce orders", &many);
    let dir = tempfile::tempdir().expect("a temporary folder");
    let lines = dir.path().join("lines");
    fs::write(&lines, many).expect("a file");
    let lines = lines.display();
    shell.broker.pause();
    let commands = [
        (format!("gofka produce copies {lines} -b BROKER"), "0 B of 1.43 MiB, 0 B/s, 0s left"),
        (format!("cat {lines} | gofka produce copies -b BROKER"), "0 records, 0/s"),
        ("gofka consume orders --to end -b BROKER > /dev/null".into(), "0 of 100000 records, 0/s"),
        ("gofka consume orders -n 5 -b BROKER > /dev/null".into(), "0 of 5 records, 0/s"),
        ("gofka group lag -b BROKER".into(), "0 of 1 nodes, 0/s"),
    ];
    let commands = commands.iter().enumerate().map(|(index, (line, words))| {
        let screen = dir.path().join(index.to_string());
        (at_a_terminal(&shell, line, &screen), screen, words)
    });
    let commands: Vec<_> = commands.collect();
    let seen = |screen: &Path| fs::read_to_string(screen).expect("text");
    let waiting = format!("waiting for {}, ", shell.broker.bootstrap());
    let all_wait = || commands.iter().all(|(_, screen, _)| seen(screen).contains(&waiting));
    let is_told = eventually(LIMIT, all_wait);
    shell.broker.wake();
    assert!(is_told, "{}", seen(&commands[0].1));
    for (mut command, screen, words) in commands {
        assert!(command.wait(LIMIT).is_some_and(|status| status.success()), "{}", seen(&screen));
        let seen = seen(&screen);
        // It is gone at the end.
        let left = seen.rsplit("\u{1b}[2K").next().unwrap_or_default();
        assert!(seen.contains(words) && !left.contains("/s"), "{words}: {seen:?}");
    }
}

#[test]
fn a_group_reports_what_happened_without_a_rebalance() {
    let mut shell = Shell::start(Kind::Gofka);
    shell.output("produce orders", "1\n");
    let line = "consume orders -g movers -X group.instance.id=one -X heartbeat.interval.ms=100 \
                -X topic.metadata.refresh.interval.ms=100";
    let mut reader = shell.spawn(line);
    reader.child().stdout.as_mut().expect("a pipe").read_exact(&mut [0; 2]).expect("a line");
    shell.broker.set("group.min.session.timeout.ms", "1000");
    shell.broker.kill();
    shell.broker.resume();
    let why = || shell.run("group explain movers", "").out;
    let is_told = || why().contains("\tcoordinator moved\t1 members continue");
    assert!(eventually(LIMIT, is_told), "{}", why());
    let _takes_its_place = shell.spawn(line);
    let is_told = || why().contains("\tstatic member replaced\t");
    assert!(eventually(LIMIT, is_told), "{}", why());
    let former = end(reader, line);
    assert!(former.complaint.contains("give each member a unique ID"), "{former:?}");
    let page = wire::get(shell.broker.http_address(), "/metrics", LIMIT).expect("a page");
    for reason in ["coordinator_moved", "static_member_replaced"] {
        let counted = format!("{{group=\"movers\",reason=\"{reason}\"}} 1");
        assert!(page.contains(&counted), "{page}");
    }
    why_groups_rebalance(&shell);
}

/// The same where members have to join again; `movers` has one that continues.
fn why_groups_rebalance(shell: &Shell) {
    let is_told = |group: &str, reason: &str| {
        let why = || shell.run(&format!("group explain {group} --output table"), "");
        let is_told = eventually(LIMIT, || why().out.contains(reason));
        let why = why();
        assert!(is_told && why.complaint.contains(&format!("{reason}: ")), "{why:?}");
        let page = wire::get(shell.broker.http_address(), "/metrics", LIMIT).expect("a page");
        let reason = reason.replace(' ', "_");
        let counted = format!("{{group=\"{group}\",reason=\"{reason}\"}}");
        assert!(page.contains(&counted), "{counted}: {page}");
    };
    shell.output("topic alter orders -p 2", "");
    is_told("movers", "topics changed");
    let members = || shell.run("group describe movers", "").out;
    let both_read = || members().matches("\tStable\t").count() == 2;
    let leaving = shell.spawn("consume orders -g movers");
    assert!(eventually(LIMIT, both_read), "{}", members());
    leaving.signal(Signal::INT);
    end(leaving, "consume");
    is_told("movers", "member left");
    let short = "-X session.timeout.ms=1000 -X heartbeat.interval.ms=100";
    let mut silent = shell.spawn(&format!("consume orders -g movers {short}"));
    assert!(eventually(LIMIT, both_read), "{}", members());
    silent.kill();
    is_told("movers", "session expired");
    let mut chooser = Client::connect(shell.broker.address());
    let id = chooser.join("choosers", "", "orders");
    chooser.join("choosers", &id, "payments");
    is_told("choosers", "member updated");
}

#[test]
fn what_a_partition_has_on_disk_is_shown_without_a_broker() {
    let mut shell = Shell::start(Kind::Gofka);
    shell.output("produce orders -K :", "a:1\nb:2\n");
    shell.broker.stop();
    let dump = |flags: &[&str]| {
        let mut command = gofka_command();
        command.args(["log", "dump"]).arg(shell.broker.data_dir().join("orders-0")).args(flags);
        String::from_utf8(command.output().expect("it runs").stdout).expect("text")
    };
    let batches = dump(&[]);
    assert_eq!(batches.lines().count(), 1, "{batches}");
    assert!(batches.starts_with("0\t0\t1\t2\t") && batches.ends_with("ok\n"), "{batches}");
    let records = dump(&["--records"]);
    assert!(records.contains("\"key\":\"b\",\"value\":\"2\""), "{records}");
    let missing = gofka_command().args(["log", "dump", "/none", "/nothing"]).output();
    let said = String::from_utf8(missing.expect("it runs").stderr).expect("text");
    assert!(said.lines().count() == 1 && said.contains("/nothing"), "{said}");
}

#[test]
fn the_doctor_goes_where_clients_are_sent() {
    let mut shell = Shell::start(Kind::Gofka);
    let address = shell.broker.bootstrap();
    let well = shell.run("doctor", "");
    assert!(well.out.contains(&format!("node 0: address\tok\t{address}")), "{well:?}");
    assert!(well.out.contains("node 0: clock\tok\t"), "{well:?}");
    clocks_and_open_files_are_looked_at(&shell);
    shell.broker.stop();
    shell.broker.set("advertised.listeners", "PLAINTEXT://127.0.0.1:1");
    shell.broker.resume();
    let found = shell.run("doctor", "");
    assert!(!found.status.success(), "{found:?}");
    let wrong = "node 0: address\twrong\tthe node advertises 127.0.0.1:1";
    assert!(found.out.contains(wrong), "{found:?}");
}

/// It is the doctor's own clock that is wrong here: all that can be seen is that they differ.
fn clocks_and_open_files_are_looked_at(shell: &Shell) {
    let pid = shell.broker.pid().expect("it runs").to_string();
    passes(Command::new("prlimit").args(["--nofile=1024:1024", "--pid", &pid]));
    let dir = tempfile::tempdir().expect("a temporary folder");
    let mut doctor = gofka_command();
    doctor.args(["doctor", "-b", &shell.broker.bootstrap()]);
    wrong_clock::put_ahead(&mut doctor, dir.path());
    let found = doctor.output().expect("it runs");
    let text = String::from_utf8(found.stdout).expect("text");
    let clock = "node 0: clock\twrong\tdiffers from this machine's clock by -3";
    assert!(text.contains(clock), "{text}");
    let files = text.lines().find(|line| line.starts_with("node 0: open files\twrong\t"));
    let advice = " of 1024; raise the limit with ulimit -n";
    assert!(files.is_some_and(|line| line.contains(advice)), "{text}");
    assert_eq!(found.status.code(), Some(1), "{text}");
    let unwritten = doctor.stdout(File::create("/dev/full").expect("Linux has it")).output();
    let said = String::from_utf8(unwritten.expect("it runs").stderr).expect("text");
    assert!(said.lines().count() == 1 && said.contains("No space left"), "{said}");
}

#[test]
fn a_pipe_that_closes_is_no_error() {
    let shell = Shell::start(Kind::Gofka);
    let lines = "a line that is read by nobody\n".repeat(100_000);
    shell.output("produce numbers", &lines);
    let mut reader = shell.spawn("consume numbers");
    let mut stdout = reader.child().stdout.take().expect("a pipe");
    stdout.read_exact(&mut [0; 4]).expect("the first of them");
    drop(stdout);
    let status = reader.wait(LIMIT).expect("it ends");
    assert!(status.success(), "{status}");
}

/// What bash does when Tab is pressed after `gofka topic `.
const PRESS_TAB: &str = r#"
[[ $(complete -p gofka) =~ -F\ ([^ ]+) ]]
COMP_WORDS=(gofka topic "") COMP_CWORD=2
"${BASH_REMATCH[1]}" gofka "" topic
printf '%s\n' "${COMPREPLY[@]}"
"#;

#[test]
fn shells_and_man_know_the_commands() {
    let completions = gofka_command().args(["completions", "bash"]).output().expect("it runs");
    let script = String::from_utf8(completions.stdout).expect("text") + PRESS_TAB;
    // It is longer than an argument may be.
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, script).expect("its own file");
    let offered = Command::new("bash").arg(file.path()).output().expect("bash");
    let offered = String::from_utf8(offered.stdout).expect("text");
    assert!(offered.lines().any(|word| word == "create"), "{offered}");

    let dir = tempfile::tempdir().expect("a temporary folder");
    let written = gofka_command().arg("man").arg(dir.path().join("new")).status().expect("it runs");
    assert!(written.success());
    let page = |name: &str| fs::read_to_string(dir.path().join("new").join(name)).expect("a page");
    let create = page("gofka-topic-create.1");
    assert!(create.starts_with(".ie") && create.contains("Example"), "{create}");
    let broker = page("gofka.1");
    assert!(broker.contains("durability") && broker.contains("log.dir"), "{broker}");
}
