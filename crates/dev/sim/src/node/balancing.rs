//! The balancer and its operator, in worlds that have them.
//!
//! The production driver runs beside the active controller, so each new controller plans again. The
//! operator drains nodes, pauses and cancels at random. When the faults have ended, the operator
//! removes every obstacle, and the cluster has to become balanced.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_balance::DiskSpace;
use gofka_core::config::StaticConfig;
use gofka_core::ids::NodeId;
use gofka_core::time::MonotonicMs;
use gofka_raft::balancer::{Absences, DiskReport, Driver, Goal, Settings, Situation, Step};
use gofka_raft::decisions::{self, Environment};
use gofka_raft::record::MetadataRecord;
use gofka_raft::{BalancerChange, MetadataImage, TopicImage};

use super::cx::Cx;
use crate::Mutation;

/// Between two checks of the disks that replicas are being copied to.
const TARGET_CHECK: Duration = Duration::from_secs(1);

/// What the balancer keeps in memory.
#[derive(Debug, Default)]
pub(crate) struct Balancing {
    driver: Driver,
    absences: Absences,
    check_targets_at: MonotonicMs,
}

impl Balancing {
    /// The node whose disk is full, and the records that revert the moves to it, if a check is due.
    /// Plans never learn of that disk, so they choose it again and again.
    pub(crate) fn check_targets(
        &mut self,
        cx: &Cx<'_>,
        image: &MetadataImage,
        environment: Environment<'_>,
    ) -> Option<(NodeId, Vec<MetadataRecord>)> {
        let now = cx.now.monotonic;
        let full = cx.plan.full_disk().filter(|_| now >= self.check_targets_at)?;
        self.check_targets_at = now.after(TARGET_CHECK);
        let mut reports = reports(image);
        let report = reports.get_mut(&full)?;
        if !cx.has(Mutation::FullDisksAreNotReported) {
            for (topic, sizes) in &report.sizes {
                report.without_space.insert(topic.clone(), sizes.iter().map(|it| it.0).collect());
            }
        }
        let change = self.driver.avoid_full_disks(&situation(image, environment.fixed), &reports);
        let decide = |change| decisions::change_balancer(image, environment, &change).records;
        Some((full, change.map(decide).unwrap_or_default()))
    }

    /// The records of the next step.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Cx<'_>,
        image: &MetadataImage,
        environment: Environment<'_>,
    ) -> Vec<MetadataRecord> {
        let now = cx.now.monotonic;
        self.absences.note(image, now);
        if !image.can_balance() {
            return decisions::create_balancer(image, environment).records;
        }
        let mut situation = situation(image, environment.fixed);
        situation.lost = self.absences.lost(&situation.settings, now);
        let change = command(cx, image).or_else(|| match self.driver.next(&situation, now) {
            Step::Idle | Step::Wait(_) => None,
            Step::Change(change) => Some(change),
            Step::Survey => {
                let survey = situation.survey(Goal::Current, &reports(image));
                self.driver.take_plan(&situation, &survey, now)
            }
        });
        let Some(change) = change else { return Vec::new() };
        let decision = decisions::change_balancer(image, environment, &change);
        self.driver.note_result(&change, decision.answer.unwrap_or(0), now);
        decision.records
    }
}

fn situation<'a>(image: &'a MetadataImage, fixed: &StaticConfig) -> Situation<'a> {
    let settings = Settings::of(&image.broker_layers(NodeId(0), fixed));
    Situation { image, state: image.balancer(), settings, lost: [].into() }
}

/// The reports of the live brokers. The size of a partition follows from its name.
fn reports(image: &MetadataImage) -> BTreeMap<NodeId, DiskReport> {
    let sizes = image.topics.values().map(|topic| {
        let size = |index: i32| (topic.name.as_str().len() as u64 + index as u64 * 7) % 10;
        let indexes = 0..topic.partitions.len() as i32;
        (topic.name.to_string(), indexes.map(|index| (index, size(index) << 20)).collect())
    });
    let report =
        DiskReport { space: DiskSpace::UNLIMITED, sizes: sizes.collect(), ..DiskReport::default() };
    image.live_brokers().map(|broker| (broker.id, report.clone())).collect()
}

/// What the operator does now.
fn command(cx: &mut Cx<'_>, image: &MetadataImage) -> Option<BalancerChange> {
    let state = image.balancer();
    let keep = state.draining.first().map(|node| BalancerChange::Keep(*node));
    let start = BalancerChange::Start { include_manual: true };
    if cx.plan.is_healed {
        let is_manual = |topic: &TopicImage| !image.manual_partitions(topic.id).is_empty();
        let has_manual = image.topics.values().any(|topic| is_manual(topic));
        let resume = state.is_paused.then_some(BalancerChange::SetPaused(false));
        return resume.or(keep).or(has_manual.then_some(start));
    }
    if !cx.random.permille(20) {
        return None;
    }
    let brokers: Vec<NodeId> = image.brokers.keys().copied().collect();
    match cx.random.below(8) {
        0 => Some(BalancerChange::SetPaused(!state.is_paused)),
        1 => Some(BalancerChange::Cancel),
        2 | 3 => Some(start),
        // The topics need three brokers, and the admin has to be able to create them.
        _ if keep.is_some() || brokers.len() < 4 => keep,
        _ => cx.random.pick(&brokers).map(|node| BalancerChange::Drain(*node)),
    }
}

/// Why `image` is not balanced, if it is not.
pub(crate) fn imbalance(image: &MetadataImage, fixed: &StaticConfig) -> Option<String> {
    let situation = situation(image, fixed);
    let state = &situation.state;
    if state.is_running || state.is_paused || !state.draining.is_empty() {
        return Some(format!("the balancer has not finished: {state:?}"));
    }
    let preview = situation.survey(Goal::Current, &reports(image)).preview();
    let counts = preview.nodes.iter().map(|node| node.replicas[0]);
    let is_even = counts.clone().max() <= counts.min().map(|least| least + 1);
    (!is_even || !preview.moves.is_empty()).then(|| format!("the nodes are uneven: {preview:?}"))
}
