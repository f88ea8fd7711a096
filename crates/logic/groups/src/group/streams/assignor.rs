//! The sticky assignor: it balances tasks across members, and keeps tasks where their state is.
//!
//! Stateful active tasks are assigned first, then stateless ones, then standby tasks. No process
//! gets the same task twice. A task that is warming up on a member keeps that destination. The same
//! input gives the same assignment.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::collect_tree::CollectTree as _;
use crate::group::types::streams::messages::TaskOffsets;
use crate::group::types::streams::tasks::{Role, TaskId, Tasks};

/// The name of the only task assignor.
pub const ASSIGNOR: &str = "sticky";

/// A member as the assignor sees it.
pub(super) struct Candidate<'a> {
    pub(super) process: &'a str,
    /// Its previous target assignment.
    pub(super) before: &'a Tasks,
    /// The offsets of its local state.
    pub(super) offsets: Option<&'a TaskOffsets>,
}

/// A reason to assign a task to a member, strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    WarmsUp,
    Had(Role),
    OnDisk(Reverse<i64>),
}

/// Orders processes by: tasks of the least busy member, tasks per member in 1024ths, process index.
type Rank = (usize, usize, usize);

#[derive(Default)]
struct Process {
    /// The task count and the index of each member.
    members: BTreeSet<(usize, usize)>,
    tasks: usize,
}

/// The assignment in progress.
struct DraftAssignment<'a> {
    targets: Vec<Tasks>,
    process_of: Vec<usize>,
    processes: Vec<Process>,
    /// The least busy process first.
    ranks: BTreeSet<Rank>,
    /// The processes that each task is assigned to.
    placed: BTreeMap<&'a TaskId, Vec<usize>>,
    claims: BTreeMap<&'a TaskId, BTreeSet<(Claim, usize)>>,
}

/// Returns the target assignment of each member, in member order.
pub(super) fn assign(
    members: &[Candidate<'_>],
    (stateful, stateless): (&[TaskId], &[TaskId]),
    standbys: usize,
) -> Vec<Tasks> {
    if members.is_empty() {
        return Vec::new();
    }
    let mut board = DraftAssignment::new(members);
    let mut total = 0;
    let copies = standbys.min(board.processes.len() - 1);
    let rounds = [(Role::Active, stateful, 1), (Role::Active, stateless, 1)];
    for (role, tasks, each) in rounds.into_iter().chain([(Role::Standby, stateful, copies)]) {
        total += tasks.len() * each;
        board.spread(role, tasks, each + usize::from(role == Role::Standby), total);
    }
    board.targets
}

impl<'a> DraftAssignment<'a> {
    fn new(members: &[Candidate<'a>]) -> Self {
        let mut board = Self {
            targets: vec![Tasks::new(); members.len()],
            process_of: Vec::new(),
            processes: Vec::new(),
            ranks: BTreeSet::new(),
            placed: BTreeMap::new(),
            claims: BTreeMap::new(),
        };
        let mut numbers = BTreeMap::new();
        for (at, member) in members.iter().enumerate() {
            let process = *numbers.entry(member.process).or_insert(board.processes.len());
            board.processes.resize_with(numbers.len(), Process::default);
            board.processes[process].members.insert((0, at));
            board.process_of.push(process);
            let claim = |role| if role == Role::Warmup { Claim::WarmsUp } else { Claim::Had(role) };
            let had = member.before.iter().map(|(role, task)| (task, claim(*role)));
            let on_disk = member.offsets.into_iter().flatten();
            for (task, claim) in
                had.chain(on_disk.map(|(it, sum)| (it, Claim::OnDisk(Reverse(*sum)))))
            {
                board.claims.entry(task).or_default().insert((claim, at));
            }
        }
        board.ranks = (0..board.processes.len()).map(|process| board.rank(process)).collect_tree();
        board
    }

    /// Assigns `tasks` until each is in `wanted` processes. The members then have `total` tasks.
    fn spread(&mut self, role: Role, tasks: &'a [TaskId], wanted: usize, total: usize) {
        let (share, extra) = (total / self.targets.len(), total % self.targets.len());
        let above = self.targets.iter().filter(|it| it.len() > share).count();
        // This many more members may get one task above their share.
        let mut extra = extra.saturating_sub(above);
        // An overloaded member keeps some tasks of each subtopology, preferably those it already
        // has.
        let mut interleaved: Vec<&TaskId> = tasks.iter().collect();
        let first_claim = |task| self.claims.get(task).and_then(BTreeSet::first).map(|it| it.0);
        interleaved.sort_by_cached_key(|task| {
            (first_claim(*task) == Some(Claim::WarmsUp), task.partition)
        });
        for keeps in [true, false] {
            for task in &interleaved {
                for (claim, member) in self.claims.get(task).cloned().unwrap_or_default() {
                    let process = self.process_of[member];
                    let member = match claim {
                        _ if !self.lacks(task, process, wanted) => continue,
                        Claim::Had(had) if keeps && had == role => member,
                        Claim::WarmsUp if keeps && role == Role::Active => member,
                        _ if keeps => continue,
                        Claim::Had(_) if self.targets[member].len() < share => member,
                        // The threads of a process share their disk.
                        _ => self.least_busy(process).1,
                    };
                    let has = self.targets[member].len();
                    if has < share || (has == share && extra > 0) {
                        extra -= usize::from(has == share);
                        self.give(member, role, task);
                    }
                }
            }
        }
        for task in tasks {
            while self.placed.get(task).map_or(0, Vec::len) < wanted {
                let mut processes = self.ranks.iter().map(|(_, _, process)| *process);
                let Some(process) = processes.find(|it| self.lacks(task, *it, wanted)) else {
                    break;
                };
                self.give(self.least_busy(process).1, role, task);
            }
        }
    }

    /// Whether `task` needs another process and may be assigned to this one.
    fn lacks(&self, task: &TaskId, process: usize, wanted: usize) -> bool {
        self.placed.get(task).is_none_or(|has| has.len() < wanted && !has.contains(&process))
    }

    fn least_busy(&self, process: usize) -> (usize, usize) {
        self.processes[process].members.first().copied().unwrap_or_default()
    }

    fn rank(&self, process: usize) -> Rank {
        let Process { members, tasks } = &self.processes[process];
        (self.least_busy(process).0, tasks * 1024 / members.len(), process)
    }

    fn give(&mut self, member: usize, role: Role, task: &'a TaskId) {
        let (process, had) = (self.process_of[member], self.targets[member].len());
        self.ranks.remove(&self.rank(process));
        let Process { members, tasks } = &mut self.processes[process];
        members.remove(&(had, member));
        members.insert((had + 1, member));
        *tasks += 1;
        self.ranks.insert(self.rank(process));
        self.targets[member].insert((role, task.clone()));
        self.placed.entry(task).or_default().push(process);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tasks(subtopology: &str, count: i32) -> Vec<TaskId> {
        (0..count).map(|partition| TaskId { subtopology: subtopology.into(), partition }).collect()
    }

    /// Each letter names a member's process. Members beyond `before` are new.
    fn assigned(
        processes: &str,
        before: &[Tasks],
        counts: (i32, i32),
        copies: usize,
    ) -> Vec<Tasks> {
        let nothing = Tasks::new();
        let members = (0..processes.len()).map(|at| Candidate {
            process: &processes[at..=at],
            before: before.get(at).unwrap_or(&nothing),
            offsets: None,
        });
        assign(&members.collect::<Vec<_>>(), (&tasks("s", counts.0), &tasks("t", counts.1)), copies)
    }

    fn active(target: &Tasks) -> BTreeSet<&TaskId> {
        target.iter().filter(|it| it.0 == Role::Active).map(|it| &it.1).collect()
    }

    #[test]
    fn every_task_is_active_once_evenly_and_has_its_standbys_in_other_processes() {
        for processes in ["a", "aa", "ab", "aab", "abc", "aaaabc", "abcdefg"] {
            let distinct = processes.bytes().collect::<BTreeSet<_>>().len();
            for (counts, copies) in
                [((0, 0), 1), ((1, 0), 2), ((7, 5), 0), ((7, 5), 1), ((9, 1), 2)]
            {
                let before = assigned(&processes[1..], &[], counts, copies);
                let targets = assigned(processes, &before, counts, copies);
                let sizes: Vec<usize> = targets.iter().map(|it| active(it).len()).collect();
                assert!(
                    sizes.iter().max().unwrap() - sizes.iter().min().unwrap() <= 1,
                    "{sizes:?}"
                );
                let all: BTreeSet<_> = targets.iter().flat_map(active).collect();
                assert_eq!(all.len(), sizes.iter().sum::<usize>());
                assert_eq!(i32::try_from(all.len()), Ok(counts.0 + counts.1));
                for task in all {
                    let has = |(_, it): &(u8, &Tasks)| it.iter().any(|it| it.1 == *task);
                    let holders = || processes.bytes().zip(&targets).filter(has).map(|it| it.0);
                    let copies = if &*task.subtopology == "s" { copies } else { 0 };
                    assert_eq!(holders().count(), distinct.min(1 + copies), "{processes}");
                    assert_eq!(holders().collect::<BTreeSet<_>>().len(), holders().count());
                }
                let again = assigned(processes, &targets, counts, copies);
                assert!(again.iter().map(active).eq(targets.iter().map(active)), "{processes}");
            }
        }
    }

    #[test]
    fn a_new_member_gets_its_share_and_nothing_else_moves() {
        let before = assigned("ab", &[], (6, 6), 0);
        let after = assigned("abc", &before, (6, 6), 0);
        assert!(before.iter().zip(&after).all(|(before, after)| after.is_subset(before)));
        assert!(after.iter().all(|target| target.len() == 4));
    }

    #[test]
    fn the_task_of_one_that_has_gone_goes_to_its_standby() {
        let before = assigned("abc", &[], (3, 0), 1);
        let after = assigned("ab", &before, (3, 0), 1);
        let orphan = active(&before[2]).pop_first().unwrap();
        let standby = before.iter().position(|it| it.contains(&(Role::Standby, orphan.clone())));
        assert!(active(&after[standby.unwrap()]).contains(orphan));
    }

    #[test]
    fn tasks_go_where_their_state_is_on_disk() {
        let (all, nothing) = (tasks("s", 2), Tasks::new());
        let disks = [[1, 9], [9, 1]].map(|sums| all.iter().cloned().zip(sums).collect());
        let member =
            |process, disk| Candidate { process, before: &nothing, offsets: Some(&disks[disk]) };
        let targets = assign(&[member("a", 0_usize), member("b", 1)], (&all, &[]), 0);
        assert_eq!(
            (active(&targets[0]), active(&targets[1])),
            ([&all[1]].into(), [&all[0]].into())
        );
    }
}
