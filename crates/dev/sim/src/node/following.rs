//! What a follower does around its runner: it fetches, and syncs before it fetches on where records
//! are to survive a loss of power.

use std::time::Duration;

use gofka_core::replica::{FollowerAction, Following};
use gofka_core::time::MonotonicMs;
use gofka_storage::LogInDirs;

use super::cx::Cx;
use super::replica::{Owner, Replica};
use crate::Mutation;
use crate::fact::Fact;
use crate::messages::{Address, Call, Fetch, Fetched, Message};

/// The time limit for a response.
const ANSWER_LIMIT: Duration = Duration::from_millis(600);
/// The pause before a fetch is retried after an error.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The fetches from one leader in one epoch.
#[derive(Default)]
pub(super) struct Fetching {
    /// The fetch in flight, and its deadline.
    asked: Option<(Call, MonotonicMs, Following)>,
    /// Nothing is asked before.
    rests_until: MonotonicMs,
}

impl Replica {
    /// Fetches from where the log ends, unless that is being done, or something is to be synced
    /// before.
    pub(super) fn fetch(&mut self, cx: &mut Cx<'_>) {
        if self.continue_subscription(cx) {
            return;
        }
        let Some(following) = self.runner.following(&*self.log) else { return };
        if !self.counts_unsynced(cx) && self.log.synced_offset() < following.position.offset {
            return self.sync_soon(cx);
        }
        if cx.plan.full_disk() == Some(self.node) && self.image.adding.contains(&self.node) {
            return;
        }
        let Some(broker_epoch) = cx.broker_epoch else { return };
        if self.fetching.asked.is_some() || cx.now.monotonic < self.fetching.rests_until {
            return;
        }
        let call = cx.call();
        self.fetching.asked = Some((call, cx.now.monotonic.after(ANSWER_LIMIT), following));
        let fetch = Fetch {
            partition: self.id,
            replica: self.node,
            broker_epoch,
            leader_epoch: following.epoch,
            position: following.position,
            log_start: following.log_start,
            high_watermark: following.high_watermark,
        };
        cx.send(Address::Node(following.leader), Message::Fetch(call, fetch));
    }

    pub(super) fn tick_following(&mut self, cx: &mut Cx<'_>) {
        let asked = self.fetching.asked;
        self.fetching.asked = asked.filter(|(_, limit, _)| cx.now.monotonic < *limit);
        self.fetch(cx);
    }

    /// Applies a response, if it is the awaited one.
    pub(crate) fn fetched(&mut self, cx: &mut Cx<'_>, call: Call, fetched: &Fetched) {
        let asked = self.fetching.asked.filter(|(asked, ..)| *asked == call);
        let Some((_, _, asked)) = asked else { return };
        self.fetching.asked = None;
        let log = LogInDirs { dirs: &self.dirs, log: &self.log, now: cx.now.wall };
        let (answer, records) = (&fetched.answer, fetched.records.clone());
        let mut owner = Owner { cx, replica: self };
        let (node, partition, start) = (self.node, self.id, self.log.log_start_offset());
        let was_empty = self.log.log_end_offset() == start;
        match self.runner.follow(&mut owner, &log, &asked, answer, records) {
            Ok(None) => {}
            Ok(Some(FollowerAction::Append)) => {
                if was_empty && cx.has(Mutation::CopiesStartAtTheirFirstBatch) {
                    let first = self.written().first().map_or(start, |batch| batch.first);
                    self.log.set_log_start_offset(first).expect("the disk works");
                }
                self.tell_if_trimmed(cx, start);
                self.subscribe(cx);
            }
            Ok(Some(FollowerAction::Truncate { .. })) => {
                cx.tell(Fact::Cut { node, partition, end: self.log.log_end_offset() });
            }
            Ok(Some(FollowerAction::StartOver { at, .. })) => self.tell_start_over(cx, at),
            Ok(Some(FollowerAction::Wait)) => self.rest(cx),
            Err(error) => panic!("an answer to the last fetch continues the log: {error:?}"),
        }
        self.sync_soon(cx);
        self.fetch(cx);
    }

    fn rest(&mut self, cx: &Cx<'_>) {
        self.fetching.rests_until = cx.now.monotonic.after(RETRY_PAUSE);
    }
}
