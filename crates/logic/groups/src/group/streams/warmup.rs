//! Stateful tasks move only to a process that has caught up with their state.
//!
//! Called with the assignor's result. A task whose move is deferred stays where its state is, and
//! some of these tasks get a warm-up task at their destination. Once a member reports that a
//! warm-up task has caught up, the group needs a new target assignment.
//!
//! Kafka Streams reports a task's offset and end offset while it reads the task's changelogs: for
//! standby and warm-up tasks, and for active tasks until they run. `i64::MAX` means that the end
//! offset is unknown.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use gofka_core::config::broker_setting;

use super::decider::{Decider, Report};
use crate::group::durable::streams::Named;
use crate::group::types::ids::MemberId;
use crate::group::types::streams::tasks::{Role, TaskId, Tasks, role_of};

/// How often members report their offsets while these decide where tasks go.
const HURRIED: Duration = Duration::from_secs(1);

/// A deferred move. Members are identified by their index in the group.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Deferred {
    /// The task's role at the destination. Moves that have already begun sort first.
    copy: Reverse<Option<Role>>,
    task: TaskId,
    from: usize,
    to: usize,
}

impl Decider<'_> {
    /// Adjusts the members' `targets` to defer moves. `stateful` must be sorted.
    pub(super) fn defer_moves(&self, targets: &mut [Tasks], stateful: &[TaskId]) {
        let slots = self.replicas("warmup");
        if slots == 0 {
            return;
        }
        let members: Vec<Named<'_>> = self.group.members.iter().collect();
        let process = |at: usize| &members[at].1.profile.process;
        let (lag, mut deferred) = (self.recovery_lag(), Vec::new());
        let before = places(members.iter().map(|(id, _)| self.group.target(id)));
        let mut standbys = BTreeMap::new();
        for (task, after) in places(targets.iter()) {
            let Some(before) = before.get(task) else { continue };
            let Some(&(_, to)) = after.iter().find(|it| it.0 == Role::Active) else { continue };
            // The threads of a process share their disk.
            let beside = before.iter().find(|it| process(it.1) == process(to));
            let (copy, own) = (beside.map(|it| it.0), members[beside.map_or(to, |it| it.1)]);
            if copy == Some(Role::Active)
                || stateful.binary_search(task).is_err()
                || self.is_ready(own, task, lag)
            {
                continue;
            }
            let holders =
                before.iter().filter_map(|it| Some((self.progress(members[it.1], task)?, it.1)));
            let Some((furthest, from)) = holders.max() else { continue };
            let has = self.progress(own, task).or(self.offset(own.0, task)).unwrap_or(0);
            if furthest.saturating_sub(has) > lag && process(from) != process(to) {
                let standby = after.iter().find(|it| process(it.1) == process(from));
                standbys.extend(standby.map(|it| (task.clone(), it.1)));
                deferred.push(Deferred { copy: Reverse(copy), task: task.clone(), from, to });
            }
        }
        deferred.sort();
        for (turn, Deferred { copy, task, from, to }) in deferred.into_iter().enumerate() {
            // The standby that was planned for the source is built at the destination instead.
            let standby = standbys.get(&task);
            if let Some(at) = standby {
                targets[*at].remove(&(Role::Standby, task.clone()));
            }
            targets[to].remove(&(Role::Active, task.clone()));
            if turn < slots {
                targets[to].insert((Role::Warmup, task.clone()));
            } else if standby.is_some() || copy.0.is_some() {
                targets[to].insert((Role::Standby, task.clone()));
            }
            targets[from].insert((Role::Active, task));
        }
    }

    /// A task whose move to this member was deferred and can now proceed.
    pub(super) fn warmed_up(&self, id: &MemberId) -> Option<&TaskId> {
        let member = self.group.members.get_key_value(id)?;
        // Warm-up tasks sort last.
        let mut warming = self.group.target(id).iter().rev().take_while(|it| it.0 == Role::Warmup);
        let is_over =
            |task| self.replicas("warmup") == 0 || self.is_ready(member, task, self.recovery_lag());
        warming.find(|it| is_over(&it.1)).map(|it| &it.1)
    }

    /// How often a member must report its offsets. It reports more often after a change and until
    /// its tasks run; otherwise a running task could be mistaken for one that has barely started.
    pub(super) fn offsets_interval(&self, (id, member): Named<'_>) -> Duration {
        let usual = self.duration(broker_setting::GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS);
        let Some(report) = self.live.reports.get(id).filter(|it| it.tells_ends) else {
            return usual;
        };
        let has_changed =
            self.live.changed_at.is_some_and(|at| self.now.monotonic.since(at) < usual);
        let is_active = |task| role_of(&member.current.assigned, task) == Some(Role::Active);
        if has_changed || report.offsets[1].keys().any(is_active) {
            usual.min(HURRIED)
        } else {
            usual
        }
    }

    /// How many records a task may lag and still count as caught up.
    pub(super) fn recovery_lag(&self) -> i64 {
        self.setting(broker_setting::GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG)
            .trim()
            .parse()
            .unwrap_or(0)
    }

    fn offset(&self, id: &MemberId, task: &TaskId) -> Option<i64> {
        self.live.reports.get(id)?.offsets[0].get(task).copied()
    }

    /// The offset of the member's state for a task. A running task counts as fully caught up.
    fn progress(&self, (id, member): Named<'_>, task: &TaskId) -> Option<i64> {
        let runs = role_of(&member.current.assigned, task)? == Role::Active;
        Some(self.offset(id, task).unwrap_or(if runs { i64::MAX } else { 0 }))
    }

    /// Whether the task can move now. A new coordinator waits for the member's first report.
    fn is_ready(&self, (id, member): Named<'_>, task: &TaskId, lag: i64) -> bool {
        let Some(Report { offsets: [offsets, ends], tells_ends }) = self.live.reports.get(id)
        else {
            return false;
        };
        let known = offsets.get(task).zip(ends.get(task)).filter(|(_, end)| **end != i64::MAX);
        let has_caught_up = known.is_some_and(|(offset, end)| end.saturating_sub(*offset) <= lag);
        !tells_ends || (has_caught_up && role_of(&member.current.assigned, task).is_some())
    }
}

/// For each task, its roles, each with the index of the target that has the task in that role.
fn places<'a>(
    targets: impl Iterator<Item = &'a Tasks>,
) -> BTreeMap<&'a TaskId, Vec<(Role, usize)>> {
    let mut places = BTreeMap::<_, Vec<_>>::new();
    for (at, target) in targets.enumerate() {
        for (role, task) in target {
            places.entry(task).or_default().push((*role, at));
        }
    }
    places
}
