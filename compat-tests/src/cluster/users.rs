//! The users and ACLs of a cluster in a fault run, and whether each node still has them: which
//! users can authenticate, what is allowed and denied, and which users were removed.
//!
//! Called by `run` around each fault. The client is `clients/go/faults/rights.go`.

use std::process::Command;
use std::thread;
use std::time::Duration;

use super::{Cluster, metadata};
use crate::process::eventually;
use crate::user::{User, as_owner, owner_command};
use crate::{ports, setup};

/// For a node to have what is committed of the metadata.
const LIMIT: Duration = Duration::from_secs(60);
/// With it, a node whose disk is empty joins again.
const SECRET: &str = "heron";
const TOPICS: [&str; 4] = ["own.allowed", "own.denied", "revoked", "foreign"];
/// The expected permissions of the remaining user on these topics.
const RIGHTS: &str = "own.allowed: read allowed, write refused\n\
                      own.denied: read refused, write refused\n\
                      revoked: read refused, write refused\n\
                      foreign: read refused, write refused\n";
const REFUSED: &str = "login refused\n";

/// The users of a cluster.
#[derive(Debug)]
pub(super) struct Users {
    /// The TLS port of each node.
    addresses: Vec<String>,
    administrator: User,
    reader: User,
    /// One user for each fault, removed just before it.
    leaving: Vec<User>,
    /// How many of these are gone.
    removed: usize,
}

impl Users {
    /// Starts the nodes of a new cluster, and adds users for `faults` faults. Each has
    /// authenticated at each node, and the nodes use mutual TLS from then on.
    pub(super) fn form(cluster: &mut Cluster, faults: usize) -> Self {
        let mut addresses = Vec::new();
        for node in &mut cluster.nodes {
            let address = format!("{}:{}", node.node_address().host, ports::free());
            node.set("tls.addr", &address);
            node.set("cluster.secret", SECRET);
            addresses.push(address);
        }
        cluster.form();
        let node = &cluster.nodes[0];
        let administrator = User::add(node, "root", "--admin");
        let reader = User::add(node, "reader", "--topics own.* --groups own --read");
        for topic in TOPICS {
            as_owner(node, &format!("topic create {topic}"));
        }
        as_owner(node, "acl add reader --deny read --topic own.denied");
        as_owner(node, "acl add reader --allow read --topic revoked");
        as_owner(node, "acl remove --principal reader --topic revoked --yes");
        let leaving = |number| User::add(node, &format!("leaving-{number}"), "--admin");
        let leaving = (0..faults).map(leaving).collect();
        Self { addresses, administrator, reader, leaving, removed: 0 }
    }

    /// Removes the next user. A controller election leaves the outcome of a request unknown, and
    /// the command then advises another attempt.
    pub(super) fn remove_one(&mut self, cluster: &Cluster) {
        let line = format!("user remove leaving-{} --yes", self.removed);
        let mut has_timed_out = false;
        let is_decided = eventually(LIMIT, || {
            let output = owner_command(&cluster.nodes[0], &line).output().expect("gofka runs");
            let error = String::from_utf8_lossy(&output.stderr);
            if error.contains("(REQUEST_TIMED_OUT)") {
                eprint!("{line}: {error}");
                has_timed_out = true;
                return false;
            }
            // The earlier attempt may have removed the user, which `check` verifies.
            let was_removed = has_timed_out && error.contains("does not exist");
            assert!(output.status.success() || was_removed, "{line}: {error}");
            true
        });
        assert!(is_decided, "{line}: each attempt has timed out");
        self.removed += 1;
    }

    /// The clients that change topics at all nodes, as an administrator.
    pub(super) fn changes(&self) -> Command {
        let mut command = metadata::changes(&self.addresses.join(","));
        self.administrator.log_in(&mut command);
        command
    }

    /// Fails unless each node eventually gives each user the expected responses.
    pub(super) fn check(&self) -> Result<(), String> {
        thread::scope(|scope| {
            let nodes = 0..self.addresses.len();
            let checks: Vec<_> =
                nodes.map(|node| scope.spawn(move || self.check_at(node))).collect();
            checks.into_iter().try_for_each(|check| check.join().expect("the client runs"))
        })
    }

    fn check_at(&self, node: usize) -> Result<(), String> {
        let removed = self.leaving[..self.removed].iter().map(|user| (user, REFUSED));
        for (user, expected) in [(&self.reader, RIGHTS)].into_iter().chain(removed) {
            let mut heard = String::new();
            let is_right = eventually(LIMIT, || {
                heard = rights(user, &self.addresses[node]);
                heard == expected
            });
            if !is_right {
                return Err(format!("node {node} tells a user {heard:?}, not {expected:?}"));
            }
        }
        Ok(())
    }
}

/// What the node at `address` lets `user` do, or why that is not known.
fn rights(user: &User, address: &str) -> String {
    let mut command = Command::new(setup::faults());
    command.args(["rights", "--bootstrap", address, "--topic", &TOPICS.join(",")]);
    user.log_in(&mut command);
    let output = command.output().expect("it is installed");
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}
