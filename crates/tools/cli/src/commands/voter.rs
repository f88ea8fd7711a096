//! `gofka voter`: lists, adds and removes the voters of the metadata quorum (KIP-853).

use std::time::Duration;

use clap::Subcommand;
use gofka_admin::{List, Result, check_operation, clock, fail, list};
use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, text, topic};
use gofka_core::topic_name::CLUSTER_METADATA;
use kafka_protocol::messages::add_raft_voter_request::Listener;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::describe_quorum_response::{
    Node, PartitionData as Quorum, ReplicaState,
};
use kafka_protocol::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, DescribeQuorumRequest, RemoveRaftVoterRequest,
    RemoveRaftVoterResponse,
};

use crate::{Stop, Subcommands, confirm};

/// A voter that has not been in contact with the leader for this long counts as down.
const SILENCE_MAX_MS: i64 = 10_000;
/// How long a removal waits for the remaining voters to contact the leader again.
const CONTACT_WAIT: Duration = Duration::from_secs(10);
const POLL_PAUSE: Duration = Duration::from_millis(100);

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// List the voters and observers of the metadata quorum, and how far each one is behind
    ///
    /// Example: gofka voter list
    List,
    /// Make an observer a voter
    ///
    /// Gofka chooses its voters automatically, so this is needed mainly after gofka voter remove.
    ///
    /// Example: gofka voter add 3
    Add {
        /// The ID of the node
        id: i32,
        /// A controller listener of the node; only Apache Kafka needs it; can be repeated
        #[arg(long = "listener", value_name = "NAME://HOST:PORT", value_parser = listener)]
        listeners: Vec<Listener>,
    },
    /// Make a voter an observer; the node stays in the cluster and keeps its partitions
    ///
    /// The command refuses if most of the remaining voters are down.
    ///
    /// Example: gofka voter remove 3
    Remove {
        /// The ID of the node
        id: i32,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        let quorum = describe(&mut client)?;
        match self.action {
            Action::List => self.output.print(&list(&quorum)),
            Action::Add { id, listeners } => Ok(add(&mut client, &quorum, id, listeners)?),
            Action::Remove { id, yes } => remove(&mut client, &quorum, id, yes),
        }
    }
}

fn describe(client: &mut Client) -> Result<Quorum> {
    Ok(describe_with_nodes(client)?.0)
}

/// The quorum, and the addresses of its voters.
pub(super) fn describe_with_nodes(client: &mut Client) -> Result<(Quorum, Vec<Node>)> {
    const WHAT: &str = "the metadata quorum";
    let metadata = TopicData::default()
        .with_topic_name(topic(CLUSTER_METADATA))
        .with_partitions(vec![PartitionData::default()]);
    let response =
        client.any().call(2, &DescribeQuorumRequest::default().with_topics(vec![metadata]))?;
    check_operation(
        Operation::Describe,
        WHAT,
        response.error_code,
        response.error_message.as_ref(),
    )?;
    let quorum = response.topics.into_iter().flat_map(|it| it.partitions).next();
    let quorum = quorum.ok_or("the broker does not report a metadata quorum")?;
    check_operation(Operation::Describe, WHAT, quorum.error_code, quorum.error_message.as_ref())?;
    Ok((quorum, response.nodes))
}

fn list(quorum: &Quorum) -> List {
    let voters = quorum.current_voters.iter().map(|voter| {
        (voter, if voter.replica_id == quorum.leader_id { "leader" } else { "follower" })
    });
    let observers = quorum.observers.iter().map(|observer| (observer, "observer"));
    let mut members: Vec<_> = voters.chain(observers).collect();
    members.sort_by_key(|(member, _)| member.replica_id);
    let mut list = List::new(&["node", "role", "log_end_offset", "lag", "last_contact"]);
    for (member, role) in members {
        let end = Some(member.log_end_offset).filter(|end| *end >= 0);
        let lag = end.map(|end| (quorum.high_watermark - end).max(0));
        let contact = list::time(member.last_fetch_timestamp);
        list.push([member.replica_id.0.into(), role.into(), end.into(), lag.into(), contact]);
    }
    list
}

/// A node whose disk was replaced may be listed twice; the entry with the latest contact counts.
fn find(members: &[ReplicaState], id: i32) -> Option<&ReplicaState> {
    members.iter().filter(|it| it.replica_id.0 == id).max_by_key(|it| it.last_fetch_timestamp)
}

fn add(client: &mut Client, quorum: &Quorum, id: i32, listeners: Vec<Listener>) -> Result<()> {
    if find(&quorum.current_voters, id).is_some() {
        return fail!("node {id} is already a voter");
    }
    let observer = find(&quorum.observers, id).ok_or_else(|| {
        format!("node {id} is not an observer; start it and check it with gofka voter list")
    })?;
    let request = AddRaftVoterRequest::default()
        .with_cluster_id(None)
        .with_timeout_ms(CHANGE_MS)
        .with_voter_id(id)
        .with_voter_directory_id(observer.replica_directory_id)
        .with_listeners(listeners);
    let response =
        client.send_to_controller(0, &request, |it: &AddRaftVoterResponse| vec![it.error_code])?;
    let message = response.error_message.as_ref();
    check_operation(Operation::Alter, &format!("node {id}"), response.error_code, message)
}

fn remove(client: &mut Client, quorum: &Quorum, id: i32, yes: bool) -> Result<(), Stop> {
    let voter = find(&quorum.current_voters, id)
        .ok_or_else(|| format!("node {id} is not a voter; gofka voter list shows the voters"))?;
    let remaining = check_majority(quorum, id, leader_time_ms(quorum) - SILENCE_MAX_MS)?;
    let needed = remaining / 2 + 1;
    let risk = format!("the quorum will need {needed} of its {remaining} remaining voters to run");
    confirm::risk(yes, &risk)?;
    wait_for_majority(client, id)?;
    let request = RemoveRaftVoterRequest::default()
        .with_cluster_id(None)
        .with_voter_id(id)
        .with_voter_directory_id(voter.replica_directory_id);
    let response = client
        .send_to_controller(0, &request, |it: &RemoveRaftVoterResponse| vec![it.error_code])?;
    let message = response.error_message.as_ref();
    Ok(check_operation(Operation::Alter, &format!("node {id}"), response.error_code, message)?)
}

/// Waits until a majority of the voters other than `id` contacts the leader again. An earlier
/// contact proves nothing, because the voter may have stopped since then.
fn wait_for_majority(client: &mut Client, id: i32) -> Result<()> {
    let since_ms = leader_time_ms(&describe(client)?);
    let start = clock::timer_now();
    loop {
        std::thread::park_timeout(POLL_PAUSE);
        match check_majority(&describe(client)?, id, since_ms) {
            Ok(_) => return Ok(()),
            Err(why) if start.elapsed() > CONTACT_WAIT => return Err(why),
            Err(_) => {}
        }
    }
}

/// All timestamps are from the leader's clock, and the leader's own entry is the current time.
fn leader_time_ms(quorum: &Quorum) -> i64 {
    quorum.current_voters.iter().map(|voter| voter.last_fetch_timestamp).max().unwrap_or_default()
}

/// Fails unless a majority of the voters other than `id` has been in contact with the leader at
/// `since_ms` or later. Returns their total number.
fn check_majority(quorum: &Quorum, id: i32, since_ms: i64) -> Result<usize> {
    let voters = &quorum.current_voters;
    let others: Vec<_> = voters.iter().filter(|voter| voter.replica_id.0 != id).collect();
    if others.is_empty() {
        return fail!("node {id} is the only voter; add another voter first");
    }
    let down = others.iter().filter(|voter| voter.last_fetch_timestamp < since_ms);
    let down: Vec<String> = down.map(|voter| voter.replica_id.0.to_string()).collect();
    if down.len() * 2 >= others.len() {
        return fail!(
            "without node {id} the quorum would have no majority; first start or remove the \
             voters that are down: {}",
            down.join(", ")
        );
    }
    Ok(others.len())
}

fn listener(value: &str) -> Result<Listener> {
    let parsed = value.split_once("://").and_then(|(name, address)| {
        let (host, port) = address.rsplit_once(':')?;
        let named = Listener::default().with_name(text(&name.to_ascii_uppercase()));
        Some(named.with_host(text(host.trim_matches(['[', ']']))).with_port(port.parse().ok()?))
    });
    Ok(parsed.ok_or_else(|| "expected NAME://HOST:PORT".to_owned())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_is_removed_only_if_a_running_majority_remains() {
        let check = |contacts: &[i64], id| {
            let voters = contacts.iter().zip(0..).map(|(contact, id): (_, i32)| {
                let voter = ReplicaState::default().with_replica_id(id.into());
                voter.with_last_fetch_timestamp(*contact)
            });
            let quorum = Quorum::default().with_current_voters(voters.collect());
            check_majority(&quorum, id, leader_time_ms(&quorum) - SILENCE_MAX_MS)
        };
        assert_eq!(check(&[90_000, 89_000, 89_500], 1), Ok(2));
        assert_eq!(check(&[90_000, 89_000, 1_000], 2), Ok(2));
        assert!(check(&[90_000, 89_000, 1_000], 1).unwrap_err().message.ends_with("down: 2"));
        assert!(check(&[90_000, 89_000, -1], 0).unwrap_err().message.ends_with("down: 2"));
        assert!(check(&[90_000], 0).unwrap_err().message.contains("the only voter"));
    }
}
