//! A task of a streams group is active on one member, and open once in a process, in whatever role.
//!
//! A thread that was removed from its group keeps its tasks until it learns of that. So if two
//! threads have a task at once, one is in an earlier epoch, and never reaches the other's without
//! rejoining. `one_owner` checks that it commits nothing.

use std::collections::{BTreeMap, BTreeSet};

use gofka_groups::group::streams::{Role, TaskId, Tasks};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

#[derive(Default)]
pub(super) struct OneHolder {
    holders: BTreeMap<u32, Holder>,
}

#[derive(Default)]
struct Holder {
    process: u32,
    epoch: i32,
    tasks: Tasks,
    /// By epoch, the other member that was assigned a task which this one still had, and the task.
    ousted: BTreeMap<i32, (u32, TaskId)>,
}

impl Holder {
    /// A task that it must not have beside `other`.
    fn clash(&self, other: &Self) -> Option<TaskId> {
        let clashes = |(role, task): &&(Role, TaskId)| {
            other.tasks.iter().filter(|(_, its)| its == task).any(|(its, _)| {
                self.process == other.process || (*role, *its) == (Role::Active, Role::Active)
            })
        };
        self.tasks.iter().find(clashes).map(|(_, task)| task.clone())
    }
}

impl Invariant for OneHolder {
    fn name(&self) -> &'static str {
        "one holder of each task"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        let Fact::Holds { client, process, epoch, tasks } = fact else { return Ok(()) };
        let distinct: BTreeSet<&TaskId> = tasks.iter().map(|(_, task)| task).collect();
        holds(distinct.len() == tasks.len(), || format!("{client} has a task in two roles"))?;
        let before = self.holders.remove(client).filter(|_| *epoch > 0).unwrap_or_default();
        let mut this = Holder { process: *process, epoch: *epoch, tasks: tasks.clone(), ..before };
        for (number, other) in &mut self.holders {
            let Some(task) = this.clash(other) else { continue };
            if other.epoch < this.epoch {
                other.ousted.insert(this.epoch, (*client, task));
            } else {
                this.ousted.insert(other.epoch, (*number, task));
            }
        }
        if let Some((since, (other, task))) = this.ousted.range(..=epoch).next() {
            return Err(format!(
                "{client} is a member in epoch {epoch}, and had {task:?} with {other} of {since}"
            ));
        }
        self.holders.insert(*client, this);
        Ok(())
    }
}
