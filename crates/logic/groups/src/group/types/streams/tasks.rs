//! The tasks that a streams group assigns, each in one of three roles.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A task: the processing of one partition number of all input topics of a subtopology.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskId {
    /// The subtopology.
    pub subtopology: Arc<str>,
    /// The partition.
    pub partition: i32,
}

/// What a member does with a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// The member processes the task's records.
    Active,
    /// The member keeps a replica of the task's state.
    Standby,
    /// The member restores the task's state in order to take the task over.
    Warmup,
}

impl Role {
    /// All roles, in the order used in messages and records.
    pub const ALL: [Self; 3] = [Self::Active, Self::Standby, Self::Warmup];
}

/// The tasks of one member.
pub type Tasks = BTreeSet<(Role, TaskId)>;

/// The role that a task has among those of a member.
pub(in crate::group) fn role_of<T>(
    held: &BTreeMap<(Role, TaskId), T>,
    task: &TaskId,
) -> Option<Role> {
    Role::ALL.into_iter().find(|role| held.contains_key(&(*role, task.clone())))
}

/// The tasks of one role, as messages and records list them.
#[must_use]
pub fn by_subtopology(tasks: &Tasks, role: Role) -> Vec<(&str, Vec<i32>)> {
    let mut listed: Vec<(&str, Vec<i32>)> = Vec::new();
    for (_, task) in tasks.iter().filter(|(its, _)| *its == role) {
        match listed.last_mut() {
            Some((id, partitions)) if **id == *task.subtopology => partitions.push(task.partition),
            _ => listed.push((&task.subtopology, vec![task.partition])),
        }
    }
    listed
}
