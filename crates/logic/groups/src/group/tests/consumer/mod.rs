//! Tests of consumer groups, with clients that do what the protocol asks of them.

mod migration;
mod offsets;
mod patterns;
mod random;
mod reconciliation;
mod static_members;

use std::collections::BTreeSet;

use gofka_core::config::StaticConfig;

use super::*;
use crate::group::command::{ConsumerHeartbeat, Matched};
use crate::group::pattern::Pattern;
use crate::group::reply::{ConsumerHeartbeatReply, DescribedConsumerGroup};
use crate::group::{Assignment, FixedCluster, TopicIdPartition, TopicShape};

/// The topic that [`SUBSCRIPTION`] names.
const TOPIC: &str = "read";
const SESSION_MS: u64 = 45_000;
const REBALANCE_MS: u64 = 20_000;

/// A shard in a cluster that has [`TOPIC`].
struct Group {
    world: World,
    cluster: FixedCluster,
}

/// A client of the consumer protocol.
#[derive(Clone, Debug, Default)]
struct Consumer {
    id: &'static str,
    instance: Option<&'static str>,
    topics: Vec<&'static str>,
    pattern: &'static str,
    /// Topics that it has no permission for.
    hidden: Vec<&'static str>,
    epoch: i32,
    owned: Assignment,
}

fn consumer(id: &'static str) -> Consumer {
    Consumer { id, topics: vec![TOPIC], ..Consumer::default() }
}

fn indexes(assignment: &Assignment) -> Vec<i32> {
    assignment.iter().map(|partition| partition.index.0).collect()
}

impl Group {
    fn new(partitions: usize) -> Self {
        Self::with(GroupSettings::default(), partitions)
    }

    fn with(settings: GroupSettings, partitions: usize) -> Self {
        let mut group = Self { world: World::new(settings), cluster: FixedCluster::default() };
        group.world.restart();
        group.make_topic(TOPIC, partitions);
        group
    }

    fn change(&mut self, change: impl FnOnce(&mut FixedCluster)) {
        change(&mut self.cluster);
        self.cluster.version = self.cluster.version.plus(1);
        self.world.ask(Command::Cluster(Arc::new(self.cluster.clone())));
    }

    /// Creates a topic, or adds partitions to it.
    fn make_topic(&mut self, name: &str, partitions: usize) {
        self.change(|cluster| {
            let id = TopicId(Uuid::from_u64_pair(1, cluster.version.0.cast_unsigned()));
            let topic = cluster.topics.entry(TopicName::new(name));
            topic.or_insert(TopicShape { id, partitions }).partitions = partitions;
        });
    }

    fn set(&mut self, name: &str, value: &str) {
        let settings = StaticConfig::new([(name.to_owned(), value.to_owned())].into());
        self.change(|cluster| cluster.settings = settings);
    }

    fn restart(&mut self) {
        self.world.restart();
        self.change(|_| {});
    }

    fn partition(&self, index: i32) -> TopicIdPartition {
        TopicIdPartition { topic: self.cluster.topics[TOPIC].id, index: PartitionIndex(index) }
    }

    /// A full heartbeat of `client`.
    fn heartbeat_of(&self, client: &Consumer) -> ConsumerHeartbeat {
        let instance = client.instance.map(InstanceId::new);
        ConsumerHeartbeat {
            member: MemberOf { instance, ..member_of(&MemberId::new(client.id), client.epoch) },
            rack: None,
            rebalance_timeout_ms: Some(i32::try_from(REBALANCE_MS).unwrap()),
            topics: Some(client.topics.iter().copied().map(TopicName::new).collect()),
            pattern: Some(client.pattern.into()),
            matched: None,
            assignor: None,
            owned: Some(client.owned.clone()),
            client_id: "c".into(),
            client_host: "/127.0.0.1".into(),
            cluster: Arc::new(self.cluster.clone()),
        }
    }

    /// Sends a heartbeat as the broker does, resolving the regular expression when requested.
    fn send(
        &mut self,
        client: &Consumer,
        mut heartbeat: ConsumerHeartbeat,
    ) -> Result<ConsumerHeartbeatReply, ErrorCode> {
        match self.world.ask(Command::ConsumerHeartbeat(Box::new(heartbeat.clone()))) {
            Reply::ConsumerHeartbeat(reply) => reply.map_err(|error| error.code),
            Reply::Match(pattern) if heartbeat.matched.is_none() => {
                let mut compiled = Pattern::new(&pattern).unwrap();
                let seen =
                    self.cluster.topics.keys().filter(|it| !client.hidden.contains(&it.as_str()));
                let topics =
                    seen.filter(|it| compiled.matches(it.as_str()).unwrap()).cloned().collect();
                heartbeat.matched =
                    Some(Matched { pattern, version: self.cluster.version, topics });
                self.send(client, heartbeat)
            }
            other => panic!("no reply to a heartbeat but {other:?}"),
        }
    }

    /// A heartbeat whose response is lost.
    fn unheard(&mut self, client: &Consumer) -> Result<ConsumerHeartbeatReply, ErrorCode> {
        self.send(client, self.heartbeat_of(client))
    }

    /// A heartbeat whose response the client applies immediately.
    fn beat(&mut self, client: &mut Consumer) -> ConsumerHeartbeatReply {
        let reply = self.unheard(client).unwrap_or_else(|error| panic!("{client:?}: {error}"));
        client.epoch = reply.epoch.0;
        client.owned = reply.assignment.clone().unwrap_or_default();
        reply
    }

    fn leave(&mut self, client: &Consumer, epoch: i32) {
        assert_eq!(self.beat(&mut Consumer { epoch, ..client.clone() }).epoch.0, epoch);
    }

    fn settle(&mut self, clients: &mut [&mut Consumer]) {
        for _ in 0..4 {
            for client in &mut *clients {
                self.beat(client);
            }
        }
        assert_eq!(self.describe().state, "Stable");
    }

    fn described(&mut self) -> Option<DescribedConsumerGroup> {
        match self.world.ask(Command::DescribeConsumerGroup(GroupId::new(GROUP))) {
            Reply::DescribeConsumerGroup(group) => group,
            Reply::OtherType => None,
            other => panic!("no reply to a description but {other:?}"),
        }
    }

    fn describe(&mut self) -> DescribedConsumerGroup {
        self.described().expect("it is a consumer group")
    }

    fn members(&mut self) -> Vec<String> {
        self.describe().members.iter().map(|member| member.member.to_string()).collect()
    }

    /// The topics of which `client` reads something.
    fn topics_of(&self, client: &Consumer) -> BTreeSet<&str> {
        let reads = |topic: &TopicShape| client.owned.iter().any(|it| it.topic == topic.id);
        let topics = self.cluster.topics.iter().filter(|(_, topic)| reads(topic));
        topics.map(|(name, _)| name.as_str()).collect()
    }
}

/// A client of the classic protocol.
#[derive(Clone, Debug)]
struct Classic {
    id: MemberId,
    instance: Option<InstanceId>,
    generation: i32,
    /// Its partitions of [`TOPIC`]. It keeps them while it joins, as cooperative clients do.
    owned: Vec<i32>,
}

/// [`TOPIC`] and these partitions of it, as the embedded protocol lists them.
fn listed(partitions: &[i32]) -> Vec<u8> {
    let count = i32::try_from(partitions.len()).unwrap();
    let numbers = [count].into_iter().chain(partitions.iter().copied()).flat_map(i32::to_be_bytes);
    b"\0\0\0\x01\0\x04read".iter().copied().chain(numbers).collect()
}

fn embedded_assignment(partitions: &[i32]) -> Bytes {
    [b"\0\x01", &listed(partitions)[..], b"\xff\xff\xff\xff"].concat().into()
}

impl Classic {
    fn new(id: &str) -> Self {
        Self { id: MemberId::new(id), instance: None, generation: -1, owned: Vec::new() }
    }

    fn join(&self) -> Join {
        let metadata = [b"\0\x01", &SUBSCRIPTION[2..], &listed(&self.owned)].concat().into();
        Join {
            instance: self.instance.clone(),
            protocols: vec![Protocol { name: "range".into(), metadata }],
            knows_member_id_required: false,
            session_timeout_ms: i32::try_from(SESSION_MS).unwrap(),
            rebalance_timeout_ms: i32::try_from(REBALANCE_MS).unwrap(),
            ..join(self.id.as_str(), "old")
        }
    }

    fn joined(&mut self, reply: &JoinReply) {
        assert_eq!(reply.error, ErrorCode::None);
        (self.id, self.generation) = (reply.member.clone(), reply.generation.0);
    }

    fn claim(&self) -> MemberOf {
        MemberOf { instance: self.instance.clone(), ..member_of(&self.id, self.generation) }
    }

    fn sync(&self, assignments: Vec<(MemberId, Bytes)>) -> Command {
        let (protocol_type, protocol_name) = (Some("consumer".into()), Some("range".into()));
        Command::Sync(Sync { member: self.claim(), protocol_type, protocol_name, assignments })
    }

    fn synced(&mut self, assignment: &[u8]) {
        let numbers = assignment.get(16..assignment.len().saturating_sub(4)).unwrap_or_default();
        self.owned = numbers.as_chunks().0.iter().copied().map(i32::from_be_bytes).collect();
    }
}
