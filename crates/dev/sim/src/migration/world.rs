//! Both clusters as the keeper sees them, on a clock that moves only when the keeper pauses.

use std::collections::BTreeMap;
use std::future::ready;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{Offset, ProducerId};
use gofka_core::time::Now;
use gofka_core::topic_name::SCHEMAS;
use gofka_mirror::api::PartitionReport;
use gofka_mirror::cut_over::{Ends, Reports};
use gofka_mirror::groups::GroupOffsets;
use gofka_mirror::keeper::{Call, Clusters, Keeper};
use gofka_mirror::local_state::{Differences, Groups, Offsets, SchemaDifference, View};
use gofka_mirror::source_state::{SourceState, Unread};
use gofka_mirror::{Change, Command, CutOver, Patterns, PendingCutOver, State};

use super::invariant;
use super::source::{QUEUE, Source};
use super::target::Target;
use crate::random::Random;

pub(super) const TOPICS: [&str; 3] = ["orders", "bills", "stock"];
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);

/// A deliberate fault in how the clusters are read, which the invariant has to find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MigrationShortcut {
    /// A topic that the user may not describe counts as absent.
    SkipsHiddenTopics,
    /// Unreadable ACLs count as none.
    SkipsHiddenAcls,
    /// Share groups are left out.
    SkipsQueues,
    /// Open transactions go unnoticed.
    IgnoresTransactions,
}

pub(super) struct World {
    pub(super) source: Source,
    pub(super) target: Target,
    pub(super) random: Random,
    now: Now,
    /// Whether calls fail, and the clusters change, in the middle of a step of the keeper.
    pub(super) has_faults: bool,
    pub(super) shortcut: Option<MigrationShortcut>,
    /// The invariant's verdict on each cut-over that nothing was accepted for.
    pub(super) verdicts: Vec<Result<(), String>>,
}

impl World {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            source: Source::default(),
            target: Target::new(),
            random: Random::new(seed),
            now: Now::default(),
            has_faults: false,
            shortcut: None,
            verdicts: Vec::new(),
        }
    }

    /// `gofka mirror stop`, without the command's own check. Returns whether it has begun.
    pub(super) fn stop(&mut self, topics: Option<Patterns>) -> bool {
        let cut_over = CutOver { id: self.random.any(), quiet_ms: 1_000, is_forced: false };
        let mut deadline = self.now.wall;
        deadline.0 += TIMEOUT.as_millis() as i64;
        self.target.change(&Change::Plan(PendingCutOver { cut_over, topics, deadline })).is_ok()
    }

    pub(super) fn advance(&mut self, time: Duration) {
        self.now.monotonic = self.now.monotonic.after(time);
        self.now.wall.0 += time.as_millis() as i64;
    }

    /// Runs the tasks of a broker for this long. The keeper begins with a round.
    pub(super) fn run(&mut self, keeper: &mut Keeper, time: Duration) {
        let end = self.now.monotonic.after(time);
        let mut wants_round = true;
        while self.now.monotonic < end {
            let polled = keeper
                .step(self, wants_round)
                .as_mut()
                .poll(&mut Context::from_waker(Waker::noop()));
            let Poll::Ready(pause) = polled else { unreachable!("each call is ready at once") };
            wants_round = false;
            self.advance(pause.min(end.since(self.now.monotonic)));
            let records = if self.has_faults { self.random.below(4) as i64 } else { 1_000 };
            self.target.fetch(&self.source, records);
            self.finish_cut_overs(keeper);
        }
    }

    fn finish_cut_overs(&mut self, keeper: &Keeper) {
        let view = self.view();
        for pending in &view.mirror.pending {
            let wait = keeper.waits.get(&pending.cut_over).map(String::as_str);
            if let Some(why) = pending.expiry(self.now.wall, wait) {
                self.target.command(Command::Cancel { id: pending.cut_over.id, why });
            }
        }
        for name in view.names(|state| matches!(state, State::Sealing(_))) {
            let end = self.target.log(&name).map_or(Offset::ZERO, |log| log.end);
            self.target
                .change(&Change::Open([(name, vec![end])].into()))
                .expect("it is never refused");
        }
    }

    /// Lets an operator act just before a call, and returns whether that call fails.
    fn interfere(&mut self) -> bool {
        if !self.has_faults {
            return false;
        }
        let topic = TOPICS[self.random.below(3) as usize];
        match self.random.below(400) {
            0 if !self.view().has_moved(topic) => self.target.delete(topic),
            1 => self.target.command(Command::Pause(Some(Patterns::of([topic])))),
            2..12 => return true,
            _ => {}
        }
        false
    }

    fn apply(&mut self, change: &Change) -> Result<Vec<String>, Unread> {
        if self.interfere() {
            return Err(Unread::temporary("no controller is active"));
        }
        let before = self.view();
        let notes = self.target.change(change).map_err(|why| Unread::permanent(why.to_string()))?;
        if let Change::Seal(cut_over, _) = change
            && let Some(pending) =
                before.mirror.pending.iter().find(|pending| pending.cut_over == *cut_over)
            && before.mirror.accepted.is_empty()
        {
            self.verdicts.push(invariant::check(&self.source, &self.target, &before, pending));
        }
        Ok(notes)
    }
}

impl Clusters for World {
    fn now(&self) -> Now {
        self.now
    }

    fn view(&self) -> View {
        self.target.view()
    }

    fn read_source(&mut self, _is_stable: bool) -> Call<'_, Result<SourceState, Unread>> {
        if self.interfere() || self.source.is_down {
            return Box::pin(ready(Err(Unread::temporary("the source is down"))));
        }
        let mut state = self.source.read();
        match self.shortcut {
            Some(MigrationShortcut::SkipsHiddenTopics) => {
                state.topics.retain(|_, found| found.is_ok());
            }
            Some(MigrationShortcut::SkipsHiddenAcls) => state.acls = state.acls.or(Ok(None)),
            Some(MigrationShortcut::SkipsQueues) => {
                if let Ok(groups) = &mut state.groups {
                    groups.found.remove(QUEUE);
                }
            }
            Some(MigrationShortcut::IgnoresTransactions) => {
                for found in state.topics.values_mut().flatten() {
                    found.transactions.clear();
                }
            }
            None => {}
        }
        // A straggler writes while the round runs.
        let topic = TOPICS[self.random.below(3) as usize];
        if self.has_faults && self.random.below(8) == 0 && self.source.topics.contains_key(topic) {
            self.source.produce(topic, 1);
        }
        Box::pin(ready(Ok(state)))
    }

    fn source_ends(&mut self, topics: Vec<String>) -> Call<'_, Result<Ends, Unread>> {
        let mut ends = Ends::new();
        for name in topics {
            let Some(topic) = self.source.describe(&name) else {
                return Box::pin(ready(Err(Unread::temporary("an end is unknown"))));
            };
            ends.insert(name, vec![topic.end]);
        }
        Box::pin(ready(Ok(ends)))
    }

    fn change(&mut self, change: Change) -> Call<'_, Result<Vec<String>, Unread>> {
        Box::pin(ready(self.apply(&change)))
    }

    fn reports(&mut self, topics: Vec<String>) -> Call<'_, Reports> {
        let has_leaders = !self.interfere();
        let sees_transactions = self.shortcut != Some(MigrationShortcut::IgnoresTransactions);
        let mut reports = Reports::new();
        for name in topics {
            let mut report = PartitionReport::default();
            if let Some(log) = self.target.log(&name) {
                report.high_watermark = log.end;
                report.source_end = Some(log.end);
                report.is_verified = true;
                report
                    .open_transactions
                    .extend(log.open.filter(|_| sees_transactions).map(|_| ProducerId(1)));
            }
            reports.insert(name, vec![has_leaders.then_some(report)]);
        }
        Box::pin(ready(reports))
    }

    fn read_groups(&mut self, groups: Vec<(String, bool)>) -> Call<'_, Groups> {
        let mut found = Groups::new();
        for (group, _) in groups {
            let mut offsets = Offsets::new();
            for topic in TOPICS {
                if let Some(offset) = self.target.offset(&group, topic) {
                    offsets.entry(topic.to_owned()).or_default().insert(0, offset);
                }
            }
            if !self.interfere() {
                found.insert(group, offsets);
            }
        }
        Box::pin(ready(found))
    }

    fn store_groups(&mut self, groups: Vec<GroupOffsets>) -> Call<'_, BTreeMap<String, ErrorCode>> {
        let mut errors = BTreeMap::new();
        for group in groups {
            if !self.interfere()
                && let Err(code) = self.target.store(&group)
            {
                errors.insert(group.group, code);
            }
        }
        Box::pin(ready(errors))
    }

    /// Each record of `_schemas` stands for one schema.
    fn compare<'a>(&'a mut self, _: &'a SourceState) -> Call<'a, Result<Differences, Unread>> {
        let mut differences = Differences::default();
        if let Some(theirs) = self.source.fetch(SCHEMAS).filter(|_| self.view().has_other_schemas())
        {
            let known = self.target.log(SCHEMAS).map_or(0, |log| log.end.0);
            let missing = (known as i32..theirs.end.0 as i32).collect();
            differences.schemas = Some(Ok(SchemaDifference { missing, conflicting: Vec::new() }));
        }
        Box::pin(ready(Ok(differences)))
    }
}
