//! Three nodes that begin to speak TLS with each other while clients write, get new certificates
//! and another CA, and take new nodes by a token or by `cluster.secret`.

use std::fs;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, NodeAddress, kafka_command};
use compat_tests::cluster::{Cluster, Environment, NODES, revocation, run};
use compat_tests::faults::load::{Load, Workload};
use compat_tests::faults::verdict;
use compat_tests::ports;
use compat_tests::process::{eventually, passes};
use compat_tests::secured::STANDARD_AUTHORIZER;
use compat_tests::setup::Tool;
use compat_tests::shell::{self, CommandOutput};
use compat_tests::user::User;

const WORKLOAD: Workload = Workload { admin: false, ..run::WORKLOAD };
/// Records in each partition between two changes.
const ENOUGH: usize = 30;
const LIMIT: Duration = Duration::from_secs(60);
const SETTINGS: [(&str, &str); 2] =
    [("offsets.topic.num.partitions", "5"), ("tls.addr", "127.0.0.1:0")];
const SECRET: (&str, &str) = ("cluster.secret", "heron");

fn ask(node: &Broker, line: &str) -> CommandOutput {
    shell::run(&format!("{line} -b {}", node.bootstrap()), "")
}

/// What `gofka LINE` prints on the machine of `node`.
fn gofka(node: &Broker, line: &str) -> String {
    let done = ask(node, line);
    assert!(
        done.status.success() && done.complaint.is_empty(),
        "{line}: {done:?}\n{}",
        node.output()
    );
    done.out
}

/// One more node with the number `id`, which tries to join at `known`.
fn guest(known: &Broker, id: usize, settings: &[(&str, &str)]) -> Broker {
    let mut members = vec![known.node_address().clone(); id];
    members.push(NodeAddress::on_loopback(id));
    Broker::in_cluster(Kind::Gofka, &[&SETTINGS, settings].concat(), &members, id)
}

#[test]
fn certificates_come_and_change_under_load() {
    Tool::Go.ensure();
    let mut cluster = Cluster::start(Kind::Gofka, &SETTINGS, Environment::Loopback);
    let dir = tempfile::tempdir().expect("a folder");
    let mut command = WORKLOAD.command(&cluster.bootstrap());
    let mut load = Load::start(&mut command, &dir.path().join("load"));
    let add = format!("user add alice --admin --settings {}", dir.path().display());
    for (node, line) in [(1, &*add), (2, "cert renew"), (0, "cert replace")] {
        assert!(load.goes_on_in_each(WORKLOAD.partitions, ENOUGH), "{}", cluster.output());
        gofka(&cluster.nodes[node], line);
    }
    // This node is away while the others go over to the new CA.
    cluster.nodes[2].stop();
    let finish = format!("cert replace --finish -b {}", cluster.nodes[0].bootstrap());
    std::thread::scope(|scope| {
        let finished = scope.spawn(|| shell::run(&finish, ""));
        let signs_second = |line: &str| line.contains("signs certificates; ");
        let has_switched =
            || gofka(&cluster.nodes[0], "cert show").lines().nth(1).is_some_and(signs_second);
        assert!(eventually(LIMIT, has_switched), "{}", cluster.output());
        cluster.start_again();
        finished.join().expect("it ends");
    });
    let is_alone = || gofka(&cluster.nodes[2], "cert show --pem").matches("BEGIN").count() == 1;
    assert!(eventually(LIMIT, is_alone), "{}", cluster.output());
    let all_have_one = || cluster.nodes.iter().all(|node| node.ca_keys() == 1);
    assert!(eventually(LIMIT, all_have_one), "{}", cluster.output());
    // It logs in at each node.
    gofka(&cluster.nodes[2], "user add bob");
    assert!(cluster.is_in_sync("load"), "{}", cluster.output());
    assert!(load.goes_on_in_each(WORKLOAD.partitions, ENOUGH), "{}", cluster.output());
    let complaints = verdict::complaints([load], &cluster.bootstrap(), dir.path());
    assert_eq!(complaints, Ok(Vec::new()), "{}", cluster.output());
    cluster.stop();
    cluster.start_again();
    assert_eq!(gofka(&cluster.nodes[1], "user list").lines().count(), 4);
}

#[test]
fn a_token_lets_one_node_in_until_it_is_unregistered() {
    let [first, other] = [(); 2].map(|()| Broker::start(Kind::Gofka, &SETTINGS));
    let invite =
        |node: &Broker, valid: &str| gofka(node, &format!("cluster invite --valid {valid}"));
    let (token, old, foreign) = (invite(&first, "1h"), invite(&first, "1ms"), invite(&other, "1h"));
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(file.path(), token.replace('\n', "\r\n")).expect("its own file");
    let mut second =
        guest(&first, 1, &[("cluster.token.file", &file.path().display().to_string())]);
    second.resume();
    for (settings, expected) in [
        (("cluster.token", token.trim()), "another node has already used the token"),
        (("cluster.token", old.trim()), "token has expired"),
        (("cluster.token", foreign.trim()), "is for another cluster"),
        (("cluster.token", &token[..60]), "does not contain a complete join token"),
        (("cluster.token", ""), "gofka cluster invite"),
        (SECRET, "do not have the same cluster.secret"),
    ] {
        let refused = guest(&first, 2, &[settings]).start_in_vain();
        assert!(refused.contains(expected) && !refused.contains(&token[..46]), "{refused}");
    }
    assert_eq!([&first, &second].map(Broker::ca_keys), [1, 0], "of two nodes, one votes");
    drop(file);
    second.stop();
    second.resume();
    revocation::assert_unregistered_node_is_refused(&first, &mut second);
}

#[test]
fn the_secret_lets_nodes_in_and_voters_have_the_authoritys_key() {
    let settings = [SETTINGS[0], SETTINGS[1], SECRET];
    let mut cluster = Cluster::prepare(Kind::Gofka, &settings, Environment::Loopback, &[]);
    cluster.nodes[0].resume();
    gofka(&cluster.nodes[0], "user add alice");
    cluster.grow();
    let all_have_it = |cluster: &Cluster| cluster.nodes.iter().all(|node| node.ca_keys() == 1);
    assert!(eventually(LIMIT, || all_have_it(&cluster)), "{}", cluster.output());
    // The node that has created the CA loses its disk.
    cluster.nodes[0].kill();
    cluster.nodes[0].wipe();
    cluster.grow();
    assert!(eventually(LIMIT, || all_have_it(&cluster)), "{}", cluster.output());
    // Another one loses its keys, and starts while the node that it knows is away.
    cluster.nodes[1].kill();
    cluster.nodes[0].kill();
    fs::remove_dir_all(cluster.nodes[1].data_dir().join("tls")).expect("its own folder");
    cluster.nodes[1].launch();
    assert!(eventually(LIMIT, || cluster.nodes[1].output().contains("waiting for")));
    cluster.grow();
    cluster.nodes[1].wait_until_it_answers();
    gofka(&cluster.nodes[0], "user add bob");
    let shown = ask(&cluster.nodes[0], "cert show");
    assert_eq!(shown.out.lines().count(), 1 + NODES);
    assert!(shown.complaint.contains("Rotate the CA"), "the lost disk had the key: {shown:?}");
    a_former_voter_deletes_it(&cluster);
}

fn a_former_voter_deletes_it(cluster: &Cluster) {
    Tool::Kafka.ensure();
    let root = User::add(&cluster.nodes[0], "root", "--admin");
    let quorum = |words: &str| {
        let mut tool = kafka_command("org.apache.kafka.tools.MetadataQuorumCommand");
        tool.args(["--bootstrap-server", &root.bootstrap, "--command-config"]);
        passes(tool.arg(root.file("java.properties")).args(words.split(' ')))
    };
    let members = quorum("describe --replication");
    let follower = members.lines().find(|line| line.contains("Follower")).expect("one follows");
    let [id, directory, ..] = follower.split_whitespace().collect::<Vec<_>>()[..] else {
        panic!("{members}")
    };
    let node = &cluster.nodes[id.parse::<usize>().expect("a number")];
    assert!(eventually(LIMIT, || node.ca_keys() == 1), "{}", cluster.output());
    quorum(&format!(
        "remove-controller --controller-id {id} --controller-directory-id {directory}"
    ));
    assert!(eventually(LIMIT, || node.ca_keys() == 0), "{}", cluster.output());
}

#[test]
fn time_renews_certificates_and_shuts_no_node_out() {
    const DAY: Duration = Duration::from_secs(24 * 60 * 60);
    let mut cluster = Cluster::start(Kind::Gofka, &SETTINGS, Environment::Loopback);
    gofka(&cluster.nodes[0], "cert renew");
    let says = |node: &Broker, words: &str, times: usize| {
        let has_said = eventually(LIMIT, || node.output().matches(words).count() >= times);
        assert!(has_said, "{times} times {words}:\n{}", node.output());
    };
    cluster.stop();
    // Twenty days before their end.
    for node in &mut cluster.nodes[..2] {
        node.launch_ahead(70 * DAY);
    }
    for node in &cluster.nodes[..2] {
        says(node, "installed a new certificate on this node", 2);
    }
    // To the third node, these begin in the future.
    cluster.nodes[2].launch();
    says(&cluster.nodes[2], "clock differs from", 1);
    for node in &mut cluster.nodes {
        node.kill();
    }
    // All have ended.
    for node in &mut cluster.nodes {
        node.launch_ahead(200 * DAY);
    }
    for (node, certificates) in cluster.nodes.iter_mut().zip([3, 3, 2]) {
        says(node, "installed a new certificate on this node", certificates);
        node.wait_until_it_answers();
    }
}

#[test]
fn kafkas_setting_has_nodes_speak_tls_from_the_start_or_after_a_restart() {
    const WANTED: (&str, &str) = ("security.inter.broker.protocol", "SASL_SSL");
    let has_all = |cluster: &Cluster| {
        let requires = |node: &Broker| {
            let credentials = fs::read_to_string(node.data_dir().join("tls/credentials.json"));
            credentials.is_ok_and(|text| text.to_lowercase().contains("\"required\""))
        };
        eventually(LIMIT, || cluster.nodes.iter().all(requires))
    };
    let new = Cluster::start(Kind::Gofka, &[SECRET, WANTED], Environment::Loopback);
    assert!(has_all(&new) && !new.output().contains(" effect"), "{}", new.output());
    drop(new);
    let mut plain = Cluster::start(Kind::Gofka, &[SECRET], Environment::Loopback);
    plain.nodes[1].stop();
    plain.nodes[1].set(WANTED.0, WANTED.1);
    plain.start_again();
    assert!(has_all(&plain), "{}", plain.output());

    let open = format!("--raft.addr=:{}", ports::free());
    let dir = tempfile::tempdir().expect("a folder");
    let ports = "--addr=127.0.0.1:0 --http.addr=none";
    let line = format!("{open} {ports} --log.dir={} --{}=SSL", dir.path().display(), WANTED.0);
    let refused = shell::run(&line, "").complaint;
    assert!(refused.contains(WANTED.0) && refused.contains("cluster.secret"), "{refused}");
}

#[test]
fn there_are_no_users_while_anybody_can_join() {
    let start = |secrets: &[(&str, &str)]| {
        let everywhere = format!(":{}", ports::free());
        let open =
            [("raft.addr", everywhere.as_str()), ("authorizer.class.name", STANDARD_AUTHORIZER)];
        Broker::start(Kind::Gofka, &[&SETTINGS, secrets, &open].concat())
    };
    for secrets in [&[][..], &[SECRET, ("cluster.secret.previous", "none")]] {
        let node = start(secrets);
        for line in ["user add alice", "acl add alice --allow read --topic orders"] {
            let refused = ask(&node, line).complaint;
            assert!(
                refused.contains("raft.addr can join the cluster (node 0)"),
                "{line}: {refused}"
            );
        }
        assert_eq!(node.ca_keys(), 0);
        gofka(&node, "cert renew");
        gofka(&node, "user add alice");
    }
    gofka(&start(&[SECRET]), "user add alice");
    // The others know this one by its address on loopback.
    let first = Broker::start(Kind::Gofka, &SETTINGS);
    let mut second = guest(&first, 1, &[("raft.addr", &format!(":{}", ports::free()))]);
    second.resume();
    for line in ["user add alice", "cluster invite"] {
        let refused = ask(&first, line).complaint;
        assert!(refused.contains("raft.addr can join the cluster (node 1)"), "{line}: {refused}");
    }
}

#[test]
fn a_node_that_loses_its_disk_half_way_comes_back_by_a_token() {
    let mut cluster = Cluster::start(Kind::Gofka, &SETTINGS, Environment::Loopback);
    // After the first quota, the check that all nodes run is skipped.
    Tool::Kafka.ensure();
    let mut quota = kafka_command("org.apache.kafka.tools.ConfigCommand");
    quota.args(["--bootstrap-server", &cluster.nodes[0].bootstrap(), "--alter", "--add-config"]);
    passes(quota.args(["request_percentage=900", "--entity-type", "clients", "--entity-default"]));
    cluster.nodes[2].kill();
    cluster.nodes[2].wipe();
    let renew = format!("cert renew -b {}", cluster.nodes[0].bootstrap());
    std::thread::scope(|scope| {
        scope.spawn(|| shell::run(&renew, ""));
        let has_begun = || ask(&cluster.nodes[0], "cert show").out.contains("node 0");
        assert!(eventually(LIMIT, has_begun), "{}", cluster.output());
        let token = gofka(&cluster.nodes[0], "cluster invite");
        cluster.nodes[2].set("cluster.token", token.trim());
        cluster.grow();
    });
    gofka(&cluster.nodes[2], "user add alice");
}
