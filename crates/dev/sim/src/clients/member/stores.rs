//! The local state of a Kafka Streams thread, and what its heartbeats report about it.
//!
//! The state is only counted: no changelog is written. Each changelog is assumed to grow by one
//! record per millisecond until the world converges.

use std::time::Duration;

use gofka_core::time::MonotonicMs;
use gofka_groups::group::streams::{Role, TaskId, TaskOffsets, Tasks};

use crate::plan::SUBTOPOLOGIES;

/// How many records a copy may be behind and count as caught up.
pub(super) const RECOVERY_LAG: i64 = 200;
/// Between two reports without a cause.
pub(super) const REPORT_EVERY: Duration = Duration::from_millis(500);
/// Records that a task reads of its changelog in a millisecond.
const RESTORED_PER_MS: i64 = 25;
/// Records of each changelog when the world begins.
const FIRST_END: i64 = 10_000;

#[derive(Default)]
pub(super) struct Stores {
    /// How far each task is that it has, or had.
    offsets: TaskOffsets,
    /// Of all changelogs.
    end: i64,
    restored_at: MonotonicMs,
    /// The offsets and the ends that the coordinator has, as far as it knows.
    sent: [Option<TaskOffsets>; 2],
    report_at: MonotonicMs,
}

impl Stores {
    pub(super) fn new() -> Self {
        Self { end: FIRST_END, ..Self::default() }
    }

    /// The tasks that are open read on.
    pub(super) fn restore(&mut self, now: MonotonicMs, held: &Tasks, changelogs_grow: bool) {
        let passed = now.since(self.restored_at).as_millis() as i64;
        self.restored_at = now;
        self.end += if changelogs_grow { passed } else { 0 };
        for (_, task) in held.iter().filter(|(_, it)| *it.subtopology == *SUBTOPOLOGIES[0].0) {
            let offset = self.offsets.entry(task.clone()).or_default();
            *offset = self.end.min(*offset + passed * RESTORED_PER_MS);
        }
    }

    /// The disk is new.
    pub(super) fn wipe(&mut self) {
        self.offsets.clear();
    }

    /// The next report has everything.
    pub(super) fn tell_again(&mut self) {
        self.sent = [None, None];
    }

    /// Reports changed offsets and end offsets: with new tasks, periodically, and as soon as a task
    /// has warmed up. Running tasks are not reported.
    pub(super) fn report(
        &mut self,
        now: MonotonicMs,
        held: &Tasks,
        are_new: bool,
    ) -> [Option<TaskOffsets>; 2] {
        let has = |role, task: &TaskId| held.contains(&(role, task.clone()));
        let mut offsets = self.offsets.clone();
        offsets.retain(|task, offset| *offset < self.end || !has(Role::Active, task));
        let is_warm = |(task, at)| has(Role::Warmup, task) && self.end - at <= RECOVERY_LAG;
        let mut report = [None, None];
        if !are_new && now < self.report_at && !offsets.iter().any(is_warm) {
            return report;
        }
        let open = offsets.keys().filter(|task| held.iter().any(|(_, it)| it == *task));
        let ends = open.map(|task| (task.clone(), self.end)).collect();
        for ((news, sent), known) in report.iter_mut().zip(&mut self.sent).zip([offsets, ends]) {
            if sent.as_ref() != Some(&known) {
                *news = Some(sent.insert(known).clone());
                self.report_at = now.after(REPORT_EVERY);
            }
        }
        report
    }
}
