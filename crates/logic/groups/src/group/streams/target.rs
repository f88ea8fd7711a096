//! The target assignment, recomputed when the group's epoch has risen.
//!
//! Called before each response to a member. The assignor runs under the shard's lock, so larger
//! groups are reassigned less often.

use std::time::Duration;

use gofka_core::config::broker_setting;
use gofka_core::ids::{PartitionIndex, TopicPartition};

use super::assignor::{self, ASSIGNOR, Candidate};
use super::decider::Decider;
use crate::group::moves::{MOVES_TOLD, changes};
use crate::group::types::record::{StreamsRecord, TargetEpoch};
use crate::group::types::reply::{Event, Move};
use crate::group::types::streams::tasks::{Role, TaskId, Tasks};
use crate::group::types::streams::topology::{Pairs, Topology};

/// After an assignment, a group pauses 1 ms per this many tasks and members.
const ITEMS_PER_PAUSE_MS: usize = 50;

const STANDBYS: &str = "num.standby.replicas";
/// The group setting that lists, comma-separated, the tags that each member should have.
pub(super) const TAGS: &str = "rack.aware.assignment.tags";

impl Decider<'_> {
    /// The number of replicas of `kind` that the group has configured, within the broker's limit.
    pub(super) fn replicas(&self, kind: &str) -> usize {
        let number = |which| {
            let text = self.setting_named(&format!("group.streams.{which}.{kind}.replicas"));
            text.trim().parse().unwrap_or(0_usize)
        };
        number("num").min(number("max"))
    }

    /// The group settings whose change requires a new assignment, as Kafka records them.
    pub(super) fn assignor_settings(&self) -> Pairs {
        let standbys = self.replicas("standby");
        let mut settings = Pairs::from([(STANDBYS.to_owned(), standbys.to_string())]);
        let tags = self.setting(broker_setting::GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS);
        if !tags.trim().is_empty() {
            settings.insert(TAGS.to_owned(), tags);
        }
        settings
    }

    pub(super) fn assign(&mut self) {
        let (group, now) = (self.group, self.now.monotonic);
        let Some(topology) = group.topology.as_ref().filter(|_| group.needs_assignment()) else {
            return;
        };
        // Tasks whose topics were deleted are revoked immediately.
        let is_urgent =
            group.epoch.validated.is_none() && group.targets.values().any(|it| !it.is_empty());
        if !is_urgent && self.live.pause.is_some_and(|(since, length)| now.since(since) < length) {
            return;
        }
        let (mut stateful, mut stateless) = (Vec::new(), Vec::new());
        for (id, count) in &self.layout(topology).tasks {
            let has_state = !topology.subtopologies[id].changelogs.is_empty();
            let tasks = (0..*count).map(|partition| TaskId { subtopology: id.clone(), partition });
            if has_state { &mut stateful } else { &mut stateless }.extend(tasks);
        }
        let candidates = group.members.iter().map(|(id, member)| Candidate {
            process: &member.profile.process,
            before: group.target(id),
            offsets: self.live.reports.get(id).map(|it| &it.offsets[0]),
        });
        let standbys = group.epoch.settings.get(STANDBYS).and_then(|it| it.parse().ok());
        let mut targets = assignor::assign(
            &candidates.collect::<Vec<_>>(),
            (&stateful, &stateless),
            standbys.unwrap_or(0),
        );
        self.defer_moves(&mut targets, &stateful);
        let moves = self.moves(topology, &targets);
        let (mut moved, mut items) = (0, targets.len());
        for (id, target) in group.members.keys().zip(targets) {
            items += target.len();
            moved += target.difference(group.target(id)).filter(|it| it.0 == Role::Active).count();
            if group.targets.get(id) != Some(&target) {
                self.record(StreamsRecord::Target(id.clone(), Some(target)));
            }
        }
        let epoch = group.epoch();
        self.record(StreamsRecord::TargetEpoch(Some(TargetEpoch { epoch, at: self.now.wall })));
        let least = Duration::from_millis((items / ITEMS_PER_PAUSE_MS) as u64);
        let pause = self.duration(broker_setting::GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS).max(least);
        (self.live.pause, self.live.changed_at) = (Some((now, pause)), Some(now));
        let group = self.id.clone();
        self.step.events.push(Event::Assigned { group, epoch, assignor: ASSIGNOR, moved, moves });
    }

    /// The first partitions whose active tasks move to another member, for display.
    fn moves(&self, topology: &Topology, targets: &[Tasks]) -> Vec<Move> {
        let members = self.group.members.keys().zip(targets);
        let changes = changes(members.map(|(id, now)| (id, self.group.target(id), now)));
        let active = changes.into_iter().filter(|((role, _), _)| *role == Role::Active);
        let all = active.take(MOVES_TOLD).flat_map(|((_, task), sides)| {
            let [from, to] = sides.map(|members| members.last().copied());
            let topics = topology.subtopologies.get(&task.subtopology).into_iter().flat_map(|it| {
                it.sources.iter().chain(it.repartition_sources.iter().map(|topic| &topic.name))
            });
            let has_it = move |topic: &&_| {
                self.cluster
                    .topic(topic)
                    .is_some_and(|it| (task.partition as usize) < it.partitions)
            };
            topics.filter(has_it).map(move |topic| {
                let (topic, partition) = (topic.clone(), PartitionIndex(task.partition));
                let partition = TopicPartition { topic, partition };
                Move { partition, from: from.cloned(), to: to.cloned() }
            })
        });
        all.take(MOVES_TOLD).collect()
    }
}
