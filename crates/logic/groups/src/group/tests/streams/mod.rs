//! Tests of streams groups, with threads that do what the protocol asks of them.

mod descriptions;
mod warmup;

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::group::command::Disruption;
use crate::group::streams::{
    Copartitioned, DescribedStreamsGroup, InternalTopic, Pairs, Role, Status, StreamsHeartbeat,
    StreamsHeartbeatReply, Subtopology, TaskOffsets, Tasks, Topology,
};
use crate::group::{FixedCluster, TopicShape};

const SESSION_MS: u64 = 45_000;
const REBALANCE_MS: u64 = 20_000;
/// The end offset of each changelog.
const END: i64 = 1_000_000;

/// A shard, its cluster, and what its members run.
struct App {
    world: World,
    cluster: FixedCluster,
    topology: Arc<Topology>,
}

/// Its process is the first letter of its id.
#[derive(Clone, Debug, Default)]
struct Thread {
    id: &'static str,
    instance: Option<&'static str>,
    epoch: i32,
    owned: Tasks,
    endpoints_epoch: i32,
    /// The offset of its standby and warm-up tasks, out of [`END`]; with `None` it reports nothing.
    copied: Option<i64>,
    /// The offset of its active tasks until they run.
    restored: Option<i64>,
}

fn thread(id: &'static str) -> Thread {
    Thread { id, ..Thread::default() }
}

fn names(text: &str) -> Vec<TopicName> {
    text.split_whitespace().map(TopicName::new).collect()
}

/// `name`, or `name=partitions`.
fn internal(text: &str) -> Vec<InternalTopic> {
    let topic = |word: &str| {
        let (name, partitions) = word.split_once('=').unwrap_or((word, "0"));
        let (name, partitions) = (TopicName::new(name), partitions.parse().unwrap());
        let configs = Pairs::from([("key".into(), "value".into())]);
        InternalTopic { name, partitions, replication_factor: 0, configs }
    };
    text.split_whitespace().map(topic).collect()
}

/// Parses subtopologies written as `sources | repartition sources | sinks | changelogs` and
/// separated by `;`. A leading `&` makes all of a subtopology's inputs copartitioned.
fn topology(text: &str) -> Topology {
    let subtopologies = text.split(';').enumerate().map(|(id, text)| {
        let (joins, text) = text.trim().strip_prefix('&').map_or((false, text), |it| (true, it));
        let part = |at| text.split('|').nth(at).unwrap_or_default();
        let places = |at| (0..).take(names(part(at)).len()).collect();
        let joined = Copartitioned { sources: places(0), repartition_sources: places(1) };
        let subtopology = Subtopology {
            sources: names(part(0)),
            repartition_sources: internal(part(1)),
            repartition_sinks: names(part(2)),
            changelogs: internal(part(3)),
            copartitioned: joins.then_some(joined).into_iter().collect(),
        };
        (id.to_string().into(), subtopology)
    });
    Topology { epoch: 0, subtopologies: subtopologies.collect() }
}

/// Active tasks as `a0`, standby ones as `s0`, those that warm up as `w0`.
fn shown(tasks: &Tasks) -> String {
    let letter = |role| ['a', 's', 'w'][role as usize];
    let tasks = tasks.iter().map(|(role, task)| format!("{}{}", letter(*role), task.partition));
    tasks.collect::<Vec<_>>().join(" ")
}

fn statuses(reply: &StreamsHeartbeatReply) -> Vec<Status> {
    reply.statuses.iter().map(|(status, _)| *status).collect()
}

impl App {
    /// `topics` as `name=partitions`. The group assigns at once.
    fn new(runs: &str, topics: &str) -> Self {
        let (world, cluster) = (World::new(GroupSettings::default()), FixedCluster::default());
        let mut app = Self { world, cluster, topology: Arc::new(topology(runs)) };
        app.world.restart();
        app.set("initial.rebalance.delay.ms", "0");
        app.set("assignment.interval.ms", "0");
        app.make(&internal(topics));
        app
    }

    fn set(&mut self, name: &str, value: &str) {
        self.cluster.settings.0.insert(format!("group.streams.{name}"), value.into());
        self.cluster.version = self.cluster.version.plus(1);
    }

    fn make(&mut self, topics: &[InternalTopic]) {
        for topic in topics {
            let partitions = usize::try_from(topic.partitions).unwrap();
            self.cluster
                .topics
                .insert(topic.name.clone(), TopicShape { id: TopicId::NONE, partitions });
        }
        self.cluster.version = self.cluster.version.plus(1);
    }

    fn heartbeat_of(&self, thread: &Thread) -> StreamsHeartbeat {
        let (joins, instance) = (thread.epoch == 0, thread.instance.map(InstanceId::new));
        let offsets: Option<TaskOffsets> = thread.copied.map(|copied| {
            let of = |role| if role == Role::Active { thread.restored } else { Some(copied) };
            thread.owned.iter().filter_map(|it| Some((it.1.clone(), of(it.0)?))).collect()
        });
        let ends = |all: &TaskOffsets| all.keys().map(|task| (task.clone(), END)).collect();
        StreamsHeartbeat {
            member: MemberOf { instance, ..member_of(&MemberId::new(thread.id), thread.epoch) },
            rack: None,
            rebalance_timeout_ms: joins.then(|| i32::try_from(REBALANCE_MS).unwrap()),
            topology: joins.then(|| self.topology.clone()),
            owned: Some(thread.owned.clone()),
            process: Some(thread.id[..1].into()),
            endpoint: Some((thread.id[..1].into(), 40_000)),
            tags: Some(Pairs::from([("zone".into(), "z".into())])),
            end_offsets: offsets.as_ref().map(ends),
            offsets,
            shuts_down: false,
            is_recent: true,
            endpoints_epoch: thread.endpoints_epoch,
            client_id: "c".into(),
            client_host: "/127.0.0.1".into(),
            cluster: Arc::new(self.cluster.clone()),
        }
    }

    fn send(&mut self, heartbeat: StreamsHeartbeat) -> Result<StreamsHeartbeatReply, ErrorCode> {
        match self.world.ask(Command::StreamsHeartbeat(Box::new(heartbeat))) {
            Reply::StreamsHeartbeat(outcome) => outcome.map_err(|error| error.code),
            other => panic!("no reply to a heartbeat but {other:?}"),
        }
    }

    /// Sends a heartbeat, and applies the response.
    fn try_beat(&mut self, thread: &mut Thread) -> Result<StreamsHeartbeatReply, ErrorCode> {
        let reply = self.send(self.heartbeat_of(thread))?;
        (thread.epoch, thread.endpoints_epoch) = (reply.epoch.0, reply.endpoints_epoch);
        thread.owned = reply.tasks.clone().unwrap_or(thread.owned.clone());
        Ok(reply)
    }

    fn beat(&mut self, thread: &mut Thread) -> StreamsHeartbeatReply {
        self.try_beat(thread).unwrap()
    }

    fn settle(&mut self, threads: &mut [&mut Thread]) {
        for _ in 0..4 {
            for thread in &mut *threads {
                self.beat(thread);
            }
        }
        assert_eq!(self.described().unwrap().state, "Stable");
    }

    fn leave(&mut self, thread: &Thread, epoch: i32) {
        self.beat(&mut Thread { epoch, ..thread.clone() });
    }

    fn described(&mut self) -> Option<DescribedStreamsGroup> {
        match self.world.ask(Command::DescribeStreamsGroup(GroupId::new(GROUP))) {
            Reply::DescribeStreamsGroup(group) => group,
            _ => None,
        }
    }
}

#[test]
fn internal_topics_get_their_partitions_from_what_leads_to_them() {
    for (runs, missing) in [
        ("two|||log", "log=2"),
        ("two three||r; |r||log", "log=3 r=3"),
        ("two||r; three||r; |r|q; |q", "q=3 r=3"),
        ("three||r; |r=5|q|log; |q", "log=5 q=5 r=5"),
        ("three||r; &two|r||log", "log=2 r=2"),
        ("two||r; three||q; &|r q", "q=3 r=3"),
        ("two||r; three||q; &|r=7 q", "q=7 r=7"),
        ("two|r|r", "r=2"),
    ] {
        let (mut app, mut one) = (App::new(runs, "two=2 three=3"), thread("a"));
        let reply = app.beat(&mut one);
        assert_eq!(*reply.missing, internal(missing), "{runs}");
        assert_eq!((statuses(&reply), one.owned.len()), (vec![Status::MissingInternalTopics], 0));
        assert_eq!(app.described().unwrap().state, "NotReady");
        app.make(&reply.missing);
        assert_eq!(statuses(&app.beat(&mut one)), [], "{runs}");
        assert!(!one.owned.is_empty());
    }
}

#[test]
fn topics_that_do_not_fit_are_reported_and_left_as_they_are() {
    let misfit = Status::IncorrectlyPartitionedTopics;
    for (runs, status) in [
        ("two none|||log", Status::MissingSourceTopics),
        ("&two three|||log", misfit),
        ("two||r; &three|r=2", misfit),
        ("two|||three log", misfit),
        ("two||three; |three", misfit),
        ("huge", misfit),
    ] {
        let mut app = App::new(runs, "two=2 three=3 huge=100000");
        let reply = app.beat(&mut thread("a"));
        assert_eq!(statuses(&reply), [status], "{runs}");
        assert_eq!((reply.missing.len(), reply.tasks), (0, Some(Tasks::new())), "{runs}");
        assert_eq!(reply.interval.as_secs(), 5, "clients wait for two of them");
    }
}

#[test]
fn a_topology_that_could_never_run_is_found_out() {
    for runs in ["||r", "a|||log=1", "a|r", "a; |r|q; |q|r", "a; a", "a||r; |r=-1"] {
        assert!(topology(runs).fault().is_some(), "{runs}");
    }
    let mut joins = topology("&a b");
    assert_eq!((joins.fault(), joins.bad_name()), (None, None));
    joins.subtopologies.values_mut().for_each(|it| it.copartitioned[0].sources.push(2));
    assert!(joins.fault().is_some());
    assert!(topology("a|||__consumer_offsets").bad_name().is_some());
}

#[test]
fn a_task_moves_once_its_owner_has_given_it_up_and_its_standby_keeps_it_until_then() {
    let (mut app, mut one, mut two) =
        (App::new("in|||log", "in=2 log=2"), thread("a"), thread("b"));
    app.beat(&mut one);
    app.beat(&mut two);
    assert_eq!((shown(&one.owned), shown(&two.owned)), ("a0 a1".into(), String::new()));
    app.beat(&mut one);
    app.beat(&mut two);
    assert_eq!((shown(&one.owned), shown(&two.owned)), ("a0".into(), String::new()));
    app.set("num.standby.replicas", "1");
    app.settle(&mut [&mut one, &mut two]);
    assert_eq!((shown(&one.owned), shown(&two.owned)), ("a0 s1".into(), "a1 s0".into()));
    app.leave(&two, -1);
    app.beat(&mut one);
    assert_eq!(shown(&one.owned), "a0 a1");
}

#[test]
fn a_standby_that_missed_its_promotion_is_closed_before_its_process_gets_the_task_again() {
    let mut app = App::new("in|||log", "in=2 log=2");
    app.set("num.standby.replicas", "1");
    let [mut one, mut two, mut beside] = ["a1", "b", "a2"].map(thread);
    app.settle(&mut [&mut one, &mut two]);
    app.leave(&two, -1);
    app.beat(&mut one.clone());
    app.beat(&mut beside);
    app.beat(&mut one);
    app.beat(&mut beside);
    assert_eq!((shown(&one.owned), shown(&beside.owned)), ("a0".into(), String::new()));
    app.settle(&mut [&mut one, &mut beside]);
    assert_eq!(shown(&beside.owned), "a1");
}

#[test]
fn a_new_group_waits_for_more_members_and_a_changed_one_for_its_interval() {
    let (mut app, mut one, mut two) = (App::new("in", "in=2"), thread("a"), thread("b"));
    app.set("initial.rebalance.delay.ms", "3000");
    app.set("assignment.interval.ms", "1000");
    assert_eq!(statuses(&app.beat(&mut one)), [Status::AssignmentDelayed]);
    app.beat(&mut two);
    app.world.pass(3000);
    assert_eq!(statuses(&app.beat(&mut one)), []);
    assert_eq!(shown(&one.owned), "a0");
    app.leave(&two, -1);
    assert_eq!(statuses(&app.beat(&mut one)), [Status::AssignmentDelayed]);
    app.world.pass(1000);
    app.beat(&mut one);
    assert_eq!(shown(&one.owned), "a0 a1");
}

#[test]
fn an_injected_rebalance_raises_the_epoch_and_expelled_members_are_gone() {
    let (mut app, mut one, mut two) = (App::new("in", "in=2"), thread("a"), thread("b"));
    app.settle(&mut [&mut one, &mut two]);
    let (group, epoch) = (app.heartbeat_of(&one).member.group, one.epoch);
    app.world.ask(Command::Disrupt(group.clone(), Disruption::Rebalance));
    app.beat(&mut one);
    assert_eq!(one.epoch, epoch + 1);
    app.world.ask(Command::Disrupt(group, Disruption::Expel(None)));
    for thread in [&mut one, &mut two] {
        assert_eq!(app.try_beat(thread).err(), Some(ErrorCode::UnknownMemberId));
    }
}

#[test]
fn a_member_that_is_silent_or_does_not_revoke_is_removed_also_after_a_restart() {
    for (limit, reason) in [
        (REBALANCE_MS, RebalanceReason::RevocationExpired),
        (SESSION_MS, RebalanceReason::SessionExpired),
    ] {
        let (mut app, mut one, mut two) = (App::new("in", "in=2"), thread("a"), thread("b"));
        app.beat(&mut one);
        app.beat(&mut two);
        if limit == REBALANCE_MS {
            app.beat(&mut one);
        }
        app.world.restart();
        app.beat(&mut two);
        app.world.pass(limit - 1);
        assert_eq!(app.beat(&mut two).tasks, None);
        app.world.pass(1);
        app.beat(&mut two);
        assert_eq!(
            (shown(&two.owned), app.world.rebalances().pop()),
            ("a0 a1".into(), Some(reason))
        );
        assert_eq!(app.try_beat(&mut one), Err(ErrorCode::UnknownMemberId));
    }
}

#[test]
fn a_static_member_leaves_its_tasks_to_the_next_of_its_instance() {
    let mut app = App::new("in", "in=2");
    let [mut first, mut next] = ["a1", "a2"].map(|id| Thread { instance: Some("i"), ..thread(id) });
    app.settle(&mut [&mut first, &mut thread("b")]);
    assert_eq!(app.try_beat(&mut next), Err(ErrorCode::UnreleasedInstanceId));
    app.leave(&first, -2);
    app.beat(&mut next);
    assert_eq!((&next.owned, next.epoch), (&first.owned, first.epoch));
    assert_eq!(app.try_beat(&mut first), Err(ErrorCode::FencedInstanceId));
}

#[test]
fn a_member_that_takes_over_an_instance_leaves_its_own_tasks_to_the_group() {
    let mut app = App::new("in", "in=2");
    let mut first = Thread { instance: Some("i"), ..thread("a1") };
    app.settle(&mut [&mut first, &mut thread("a2")]);
    app.leave(&first, -2);
    let mut next = Thread { instance: Some("i"), ..thread("a2") };
    app.settle(&mut [&mut next]);
    assert_eq!(shown(&next.owned), "a0 a1");
}

#[test]
fn input_too_large_for_a_record_or_response_is_refused_and_changes_nothing() {
    let mut app = App::new("in", "in=2");
    for (count, length) in [(1, 40_000), (50, 30_000)] {
        let tags = Some((0..count).map(|key| (key.to_string(), "x".repeat(length))).collect());
        let join = StreamsHeartbeat { tags, ..app.heartbeat_of(&thread("a")) };
        assert_eq!(app.send(join), Err(ErrorCode::InvalidRequest));
    }
    assert_eq!(app.world.log, []);
}

#[test]
fn an_older_topology_is_let_in_only_with_all_topics_of_the_groups() {
    let mut app = App::new("in|||log", "in=2 log=2 other=2");
    app.topology = Arc::new(Topology { epoch: 1, ..topology("in|||log") });
    app.beat(&mut thread("a"));
    let before = app.world.log.len();
    for runs in ["in", "other|||log"] {
        app.topology = Arc::new(topology(runs));
        assert_eq!(app.try_beat(&mut thread("b")), Err(ErrorCode::InvalidRequest), "{runs}");
    }
    assert_eq!(app.world.log.len(), before);
    app.topology = Arc::new(topology("in other|||log"));
    assert_eq!(statuses(&app.beat(&mut thread("b"))), [Status::StaleTopology]);
}

#[test]
fn a_log_that_ends_in_the_midst_of_a_removal_leaves_no_task_without_a_member() {
    for written in 1..=4 {
        let (mut app, mut one, mut two) = (App::new("in", "in=2"), thread("a"), thread("b"));
        app.settle(&mut [&mut one, &mut two]);
        let before = app.world.log.len();
        app.leave(&two, -1);
        let types: Vec<u8> = app.world.log[before..].iter().map(|(key, _)| key[1]).collect();
        assert_eq!(types, [17, 22, 21, 19], "the epoch, its tasks, its target, the member");
        app.world.log.truncate(before + written);
        app.world.restart();
        for _ in 0..2 {
            app.beat(&mut one);
            app.world.pass(SESSION_MS / 2);
        }
        app.settle(&mut [&mut one]);
        assert_eq!(shown(&one.owned), "a0 a1", "{written}");
    }
}

#[test]
fn all_members_learn_of_a_shutdown_until_the_group_is_empty() {
    let (mut app, mut one, mut two) = (App::new("in", "in=2"), thread("a"), thread("b"));
    app.settle(&mut [&mut one, &mut two]);
    let last = app.heartbeat_of(&Thread { epoch: -1, ..two });
    app.send(StreamsHeartbeat { shuts_down: true, ..last }).unwrap();
    assert_eq!(statuses(&app.beat(&mut one)), [Status::ShutdownApplication]);
    app.leave(&one, -1);
    assert_eq!(statuses(&app.beat(&mut thread("a"))), []);
}

#[test]
fn members_learn_of_each_change_of_endpoints_also_from_a_new_coordinator() {
    let (mut app, mut one, mut two) = (App::new("in few", "in=2 few=1"), thread("a"), thread("b"));
    app.settle(&mut [&mut one, &mut two]);
    assert_eq!(app.beat(&mut one).endpoints, None);
    app.world.restart();
    let told = app.beat(&mut one).endpoints.unwrap();
    let (all, few) = (TopicName::new("in"), TopicName::new("few"));
    assert_eq!(told[0].active, [(all.clone(), vec![0]), (few, vec![0])]);
    assert_eq!((&*told[1].endpoint.0, &told[1].active), ("b", &vec![(all, vec![1])]));
    app.leave(&two, -1);
    assert_eq!(app.beat(&mut one).endpoints.map(|all| all.len()), Some(1));
}

#[test]
fn an_earlier_epoch_commits_for_the_tasks_that_the_member_had_by_then() {
    let (mut app, mut one) = (App::new("in", "in=1"), thread("a"));
    app.beat(&mut one);
    app.make(&internal("in=2"));
    app.beat(&mut one);
    app.world.restart();
    let (taken, stale) = (None, Some(ErrorCode::StaleMemberEpoch));
    for (epoch, partition, expected) in
        [(1, 0, stale), (2, 0, taken), (4, 0, stale), (2, 1, stale), (3, 1, taken)]
    {
        let mut commit = commit(member_of(&MemberId::new("a"), epoch), "in", 5);
        commit.topics[0].1[0].0 = PartitionIndex(partition);
        let Reply::Commit(outcome) = app.world.ask(Command::Commit(commit)) else { panic!() };
        assert_eq!(outcome.err(), expected, "{epoch} {partition}");
    }
}

#[test]
fn offsets_outlast_a_change_of_protocol_and_expire_with_the_empty_group() {
    let (mut app, mut one) = (App::new("in", "in=1"), thread("a"));
    app.world.commit(outsider(), "in", 5);
    app.beat(&mut one);
    let refused = app.world.join(join("", "c"));
    assert_eq!(app.world.joined(refused).error, ErrorCode::InconsistentGroupProtocol);
    app.leave(&one, -1);
    let (classic, _) = app.world.join_fresh("c");
    assert_eq!(app.try_beat(&mut thread("a")), Err(ErrorCode::GroupIdNotFound));
    app.world.leave(&[(classic.as_str(), None)]);
    app.beat(&mut thread("a"));
    app.world.pass(SESSION_MS);
    app.world.restart();
    app.world.ask(Command::Expire);
    assert_eq!((app.described().unwrap().state, app.world.committed("in")), ("Empty", Some(5)));
    app.world.pass(app.world.settings.offsets_retention_ms.cast_unsigned());
    app.world.ask(Command::Expire);
    assert_eq!(replayed(&app.world.log).groups().count(), 0);
}

/// Each step is a thread, and whether it leaves, misses a response, catches up, or sees the
/// coordinator restart. In the end all threads have caught up.
fn play(steps: &[(usize, u8)], standbys: usize, copied: Option<i64>) {
    let thread = |id| Thread { copied, ..thread(id) };
    let mut app = App::new("in||r; |r||log", "in=5 r=5 log=5");
    app.set("num.standby.replicas", &standbys.to_string());
    let mut threads = ["a1", "a2", "b1", "b2", "c1"].map(thread);
    let rest = (0..5).cycle().take(100).map(|at| (at, u8::MAX));
    for (at, action) in steps.iter().copied().chain(rest) {
        let one = &mut threads[at];
        if action > 9 {
            one.copied = copied.map(|_| END);
        }
        match action {
            0 => app.world.restart(),
            1 => {
                let _ = app.try_beat(&mut Thread { epoch: -1, ..one.clone() });
                *one = thread(one.id);
            }
            2 => drop(app.try_beat(&mut one.clone())),
            _ => drop(app.try_beat(one).inspect_err(|_| *one = thread(one.id))),
        }
        let (mut running, mut open) = (BTreeSet::new(), BTreeSet::new());
        for Thread { id, owned, .. } in &threads {
            for (role, task) in owned {
                assert!(*role != Role::Active || running.insert(task), "{threads:?}");
                assert!(open.insert((&id[..1], task)), "{threads:?}");
            }
        }
    }
    let group = app.described().unwrap();
    assert_eq!(group.state, "Stable");
    let targets = group.members.iter().map(|member| &member.target);
    assert!(targets.eq(threads.iter().map(|it| &it.owned)), "{threads:?}");
    assert_eq!(threads.iter().map(|it| it.owned.len()).sum::<usize>(), 10 + 5 * standbys);
    let active = |it: &Thread| it.owned.iter().filter(|it| it.0 == Role::Active).count();
    assert!(threads.iter().all(|it| active(it) == 2), "{threads:?}");
    assert_eq!(*app.world.shard.durable(), replayed(&app.world.log));
}

proptest! {
    #[test]
    fn no_task_runs_twice_nor_is_open_twice_in_a_process_and_the_group_comes_to_rest(
        steps in proptest::collection::vec((0..5_usize, 0..12_u8), 0..120),
        standbys in 0..3_usize,
        copied in proptest::option::weighted(0.8, Just(0)),
    ) {
        play(&steps, standbys, copied);
    }
}
