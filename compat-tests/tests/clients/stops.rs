//! A node stops and starts again while the connections of clients are new. franz-go fails its
//! records unless they are reset, and Sarama's admin client its request unless they are closed.

use std::io::{self, BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use compat_tests::broker::{Kind, NodeAddress};
use compat_tests::process::Process;
use compat_tests::raw::{self, Client};
use compat_tests::secured::{Credential, Secured};
use compat_tests::setup::{self, Tool};
use compat_tests::user::User;

const LIMIT: Duration = Duration::from_secs(60);

/// A command of `clients/go/faults`, once it has paused. It has a time limit of its own.
fn paused(name: &str, bootstrap: &str, user: Option<&User>) -> Process {
    let mut command = Command::new(setup::faults());
    command.args([name, "--bootstrap", bootstrap]);
    if let Some(user) = user {
        user.log_in(&mut command);
    }
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = Process::spawn(&mut command, None).expect("the program is installed");
    let said = BufReader::new(process.child().stdout.take().expect("a pipe")).lines().next();
    assert!(said.is_some(), "{name}: {:?}", finish(process));
    process
}

/// Ends the pause, and gives what the program complains of.
fn finish(mut process: Process) -> Option<String> {
    drop(process.child().stdin.take());
    let said = io::read_to_string(process.child().stderr.take().expect("a pipe")).expect("text");
    process.wait(LIMIT).is_none_or(|status| !status.success()).then_some(said)
}

#[test]
fn clients_with_new_connections_try_again_after_a_stop() {
    Tool::Go.ensure();
    Tool::Kafka.ensure();
    let mut node = Secured::start(Kind::Gofka, NodeAddress::on_loopback(0));
    assert_eq!(Client::connect(node.broker.address()).create("load", 1, &[]), raw::NONE);
    let [password, certificate] =
        [Credential::Plain, Credential::Certificate].map(|credential| node.user(credential));
    let clients = [
        paused("connecting", &node.broker.bootstrap(), None),
        paused("connecting", &password.bootstrap, Some(&password)),
        paused("connecting", &certificate.bootstrap, Some(&certificate)),
        paused("idle-admin", &node.broker.bootstrap(), None),
    ];
    node.broker.stop();
    node.broker.resume();
    assert_eq!(clients.map(finish), [None, None, None, None], "{}", node.broker.output());
}
