//! The work of the keeper, the broker that follows a source's metadata and leads planned
//! cut-overs. Its clock and both clusters are behind [`Clusters`], so the simulator runs this code.
//!
//! **Invariant:** a planned cut-over ends its first step only after a round in which each item that
//! its topics need was complete or accepted, and during which the source received no record.

mod changes;
mod clusters;
mod round;

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_core::time::MonotonicMs;

pub use self::clusters::{Call, Clusters};
pub use self::round::Round;
use crate::cut_over::{Drain, Ends, Wait};
use crate::groups::QueueStarts;
use crate::local_state::View;
use crate::readiness::{Item, Kind, Readiness};
use crate::source_state::Unread;
use crate::{Change, Command, CutOver, MirrorState, Patterns, State};

/// The pause between two rounds.
pub const INTERVAL: Duration = Duration::from_secs(5);
/// The pause while a cut-over waits for records, and while it waits for anything else.
const POLL: Duration = Duration::from_millis(50);
const SLOW_POLL: Duration = Duration::from_millis(250);

/// Has nothing that the next keeper needs.
#[derive(Debug, Default)]
pub struct Keeper {
    /// The last round that could read the source.
    pub last: Option<Round>,
    /// Why the latest round could not read it.
    pub problem: Option<String>,
    /// How many rounds have run.
    pub rounds: u64,
    /// What each planned cut-over is waiting for.
    pub waits: BTreeMap<CutOver, String>,
    drains: BTreeMap<CutOver, Drain>,
    queues: QueueStarts,
    /// By topic: the records that only the source had when it last had the topic.
    uncopied: BTreeMap<String, i64>,
    next_round: MonotonicMs,
}

/// The source's end stands still, and the copies have reached it.
struct Drained {
    ends: Ends,
    has_open_transactions: bool,
}

impl Keeper {
    /// The result of the latest round.
    pub fn readiness(&self) -> Readiness {
        match (&self.last, &self.problem) {
            (Some(round), None) => round.readiness.clone(),
            (Some(round), Some(why)) => round.readiness.outdated(why),
            (None, why) => {
                Readiness::unchecked(why.as_deref().unwrap_or("the first check has not ended yet"))
            }
        }
    }

    /// Does what is due, and a round in any case if `wants_round`. Returns the pause until the next
    /// call.
    pub fn step<'a>(
        &'a mut self,
        clusters: &'a mut dyn Clusters,
        wants_round: bool,
    ) -> Call<'a, Duration> {
        Box::pin(async move {
            let view = clusters.view();
            let mut planned = view.cut_overs();
            planned.retain(|cut_over| !cut_over.is_forced);
            self.drains.retain(|cut_over, _| planned.contains(cut_over));
            self.waits.retain(|cut_over, _| planned.contains(cut_over));
            let mut pause = POLL;
            let mut drained = BTreeMap::new();
            for cut_over in &planned {
                let why = match self.drain(clusters, &view, *cut_over).await {
                    Ok(Ok(result)) => {
                        drained.insert(*cut_over, result);
                        pause = SLOW_POLL;
                        continue;
                    }
                    Ok(Err(wait)) => wait.to_string(),
                    Err(unread) => {
                        // What the source has received meanwhile is unknown.
                        self.drains.remove(cut_over);
                        pause = SLOW_POLL;
                        unread.why
                    }
                };
                self.waits.insert(*cut_over, why);
            }
            if wants_round || !drained.is_empty() || clusters.now().monotonic >= self.next_round {
                self.round(clusters).await;
                // The round may have replaced a deleted copy with an empty one.
                if self.last.as_ref().is_some_and(|round| round.view.copies != view.copies) {
                    drained.clear();
                }
                for cut_over in &planned {
                    let drained = drained.remove(cut_over);
                    if let Err(unread) = self.decide(clusters, *cut_over, drained).await {
                        self.waits.insert(*cut_over, unread.why);
                    }
                }
            }
            if planned.is_empty() { self.next_round.since(clusters.now().monotonic) } else { pause }
        })
    }

    async fn round(&mut self, clusters: &mut dyn Clusters) {
        match round::run(clusters, &mut self.queues).await {
            Ok(mut round) => {
                self.note_lost_records(&mut round.readiness);
                self.uncopied.retain(|topic, _| round.view.copies.contains_key(topic));
                self.last = Some(round);
                self.problem = None;
            }
            Err(unread) => self.problem = Some(unread.why),
        }
        self.rounds += 1;
        self.next_round = clusters.now().monotonic.after(INTERVAL);
    }

    fn note_lost_records(&mut self, readiness: &mut Readiness) {
        for item in &mut readiness.items {
            let (Kind::Topic | Kind::LeftBehind, [topic]) = (item.kind, &item.topics[..]) else {
                continue;
            };
            if !item.is_deleted() {
                self.uncopied.extend(item.records.map(|records| (topic.clone(), records)));
            } else if let Some(records @ 1..) = self.uncopied.get(topic) {
                item.warnings
                    .push(format!("at least {records} records were deleted before their copy"));
            }
        }
    }

    /// The topics of `cut_over`, without those that the source has deleted, and those that the
    /// operator takes as they are.
    fn awaited_topics(&self, view: &View, cut_over: CutOver) -> Vec<String> {
        let mut topics = view.names(|state| *state == State::Draining(cut_over));
        if let Some(round) = &self.last {
            let items = round.readiness.by_topic(Kind::Topic);
            topics.retain(|topic| {
                round.source.topics.contains_key(topic)
                    && items.get(topic.as_str()).is_none_or(|item| !item.is_accepted)
            });
        }
        topics
    }

    async fn drain(
        &mut self,
        clusters: &mut dyn Clusters,
        view: &View,
        cut_over: CutOver,
    ) -> Result<Result<Drained, Wait>, Unread> {
        let topics = self.awaited_topics(view, cut_over);
        let ends = clusters.source_ends(topics.clone()).await?;
        let reports = clusters.reports(topics).await;
        let drain = self.drains.entry(cut_over).or_default();
        let open = drain.observe(cut_over, (&ends, &reports), clusters.now().monotonic);
        Ok(open.map(|open| Drained { ends, has_open_transactions: !open.is_empty() }))
    }

    /// Cancels `cut_over` or ends its first step, by the round that has just run. An error says
    /// what it is waiting for.
    async fn decide(
        &self,
        clusters: &mut dyn Clusters,
        cut_over: CutOver,
        drained: Option<Drained>,
    ) -> Result<(), Unread> {
        if let Some(why) = &self.problem {
            return Err(Unread::temporary(why));
        }
        let Some(Round { view, readiness, .. }) = &self.last else { return Ok(()) };
        let scope = scope(view, cut_over);
        let items = readiness.items.iter().filter(|item| item.is_needed_by(scope.as_ref()));
        let items: Vec<&Item> = items.filter(|item| item.delays_cut_over()).collect();
        if let Some(item) = items.iter().find(|item| item.prevents_cut_over()) {
            let cancellation = Command::Cancel { id: cut_over.id, why: item.to_string() };
            return clusters.change(Change::Command(cancellation)).await.map(drop);
        }
        let Some(Drained { mut ends, has_open_transactions }) = drained else { return Ok(()) };
        if let Some(item) = items.first() {
            return Err(Unread::temporary(item.to_string()));
        }
        if has_open_transactions {
            return Err(Unread::temporary("a copy has an open transaction"));
        }
        if clusters.source_ends(self.awaited_topics(view, cut_over)).await? != ends {
            return Ok(());
        }
        // The controller compares only the partition counts.
        for topic in view.names(|state| *state == State::Draining(cut_over)) {
            let partitions = view.topics[&topic];
            ends.entry(topic).or_insert_with(|| vec![Offset::NONE; partitions]);
        }
        // The keeper may have been down or blocked past the deadline.
        let pending = view.mirror.pending.iter().find(|pending| pending.cut_over == cut_over);
        if pending.is_some_and(|pending| clusters.now().wall >= pending.deadline) {
            return Ok(());
        }
        clusters.change(Change::Seal(cut_over, ends)).await.map(drop)
    }
}

/// The topics that the operator has asked for; `None` for all. Release 0.4.0 did not store them.
fn scope(view: &View, cut_over: CutOver) -> Option<Patterns> {
    match view.mirror.pending.iter().find(|pending| pending.cut_over == cut_over) {
        Some(pending) => pending.topics.clone(),
        None if view.mirror.state == MirrorState::Stopping(cut_over) => None,
        None => Some(Patterns::of(view.names(|state| *state == State::Draining(cut_over)))),
    }
}
