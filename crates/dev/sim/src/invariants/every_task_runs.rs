//! In the end each task of a streams group is active exactly once.

use std::collections::BTreeMap;

use gofka_groups::group::streams::{Role, Tasks};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::plan::SUBTOPOLOGIES;

#[derive(Default)]
pub(super) struct EveryTaskRuns {
    held: BTreeMap<u32, Tasks>,
}

impl Invariant for EveryTaskRuns {
    fn name(&self) -> &'static str {
        "every task runs in the end"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        if let Fact::Holds { client, tasks, .. } = fact {
            self.held.insert(*client, tasks.clone());
        }
        Ok(())
    }

    fn finish(&mut self, history: &History) -> CheckResult {
        let active = self.held.values().flatten().filter(|(role, _)| *role == Role::Active);
        let mut active: Vec<_> = active.map(|(_, it)| (&*it.subtopology, it.partition)).collect();
        active.sort_unstable();
        let tasks = |(id, topic)| (0..history.partitions(topic) as i32).map(move |at| (id, at));
        let all: Vec<_> = SUBTOPOLOGIES.into_iter().flat_map(tasks).collect();
        holds(self.held.is_empty() || active == all, || format!("of {all:?}, {active:?} run"))
    }
}
