//! The leader of a partition: it appends produced records, serves followers and consumers, and
//! responds when the high watermark has passed.

use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{BrokerEpoch, LeaderEpoch, Offset};
use gofka_core::record::{Batch, Origin, split};
use gofka_core::replica::{FollowerFetch, LeaderResponse, compare_logs, diverging};
use gofka_core::time::MonotonicMs;
use gofka_storage::{Condition, VerificationGuard};

use super::cx::Cx;
use super::replica::{Owner, Replica, written_epoch};
use crate::Mutation;
use crate::fact::{Fact, Written};
use crate::messages::{
    Address, Call, Fetch, Fetched, Find, Found, Message, OffsetQuery, Produce, Produced, Read,
    Readable, WriteMarker,
};

/// How long a fetch waits for records.
const FETCH_WAIT: Duration = Duration::from_millis(250);
const FETCH_BYTES: usize = 2_000;

/// The requests that wait on a partition that the node leads.
#[derive(Default)]
pub(super) struct Waiting {
    produces: Vec<WaitingProduce>,
    fetches: Vec<WaitingFetch>,
}

/// A produce that waits until everything below an offset is committed.
struct WaitingProduce {
    from: Address,
    call: Call,
    up_to: Offset,
    /// In which it was appended.
    epoch: LeaderEpoch,
    produced: Produced,
}

/// A follower's fetch that waits for new records or its deadline.
struct WaitingFetch {
    from: Address,
    call: Call,
    until: MonotonicMs,
    fetch: Fetch,
}

impl Replica {
    /// Responds to the requests that are done waiting, or that wait in vain.
    pub(super) fn release(&mut self, cx: &mut Cx<'_>) {
        let (runner, log) = (&self.runner, &self.log);
        self.waiting.produces.retain(|waiting| {
            let answer = match runner.is_committed(&**log, waiting.up_to, waiting.epoch) {
                Ok(false) => return true,
                Ok(true) => Ok(waiting.produced),
                Err(error) => Err(error),
            };
            cx.send(waiting.from, Message::Produced(waiting.call, answer));
            false
        });
        for waiting in std::mem::take(&mut self.waiting.fetches) {
            match self.answer_to(cx, &waiting) {
                Some(answer) => cx.send(waiting.from, answer),
                None => self.waiting.fetches.push(waiting),
            }
        }
        self.send_appends(cx);
    }

    /// The response to a follower now, if there is one.
    fn answer_to(&self, cx: &Cx<'_>, waiting: &WaitingFetch) -> Option<Message> {
        let WaitingFetch { call, until, fetch, .. } = waiting;
        if let Err(error) = self.check_follower(cx, fetch) {
            return Some(fetch.refused(*call, error, self.log.log_start_offset()));
        }
        let is_news = fetch.position.offset < self.log.log_end_offset()
            || fetch.high_watermark < self.high_watermark();
        let is_due = *until <= cx.now.monotonic;
        (is_news || is_due).then(|| Message::Fetched(*call, self.read_for(cx, fetch)))
    }

    /// Appends what a producer has sent, as a part of a transaction where that was seen.
    pub(crate) fn produce(
        &mut self,
        cx: &mut Cx<'_>,
        (from, call): (Address, Call),
        asked: Produce,
        seen: Option<VerificationGuard>,
    ) {
        let seen = seen.filter(|_| !cx.has(Mutation::NobodyAsksForTransactions));
        let batches = split(asked.records).map_err(|_| ErrorCode::CorruptMessage);
        let appended =
            batches.and_then(|batches| self.append_if(cx, &batches, seen.map(Condition::NotEnded)));
        self.answer_committed(cx, (from, call), appended);
    }

    /// Responds when the appended records are committed.
    pub(crate) fn answer_committed(
        &mut self,
        cx: &mut Cx<'_>,
        (from, call): (Address, Call),
        appended: Result<(Offset, Offset), ErrorCode>,
    ) {
        let (first, up_to) = match appended {
            Ok(appended) => appended,
            Err(error) => return cx.send(from, Message::Produced(call, Err(error))),
        };
        let produced = Produced { first };
        if cx.has(Mutation::AcknowledgedWhenAppended) {
            return cx.send(from, Message::Produced(call, Ok(produced)));
        }
        let epoch = self.runner.status().epoch();
        self.waiting.produces.push(WaitingProduce { from, call, up_to, epoch, produced });
        self.release(cx);
    }

    /// Appends for a producer or a coordinator: the first offset, and what has to be committed.
    pub(crate) fn append(
        &mut self,
        cx: &mut Cx<'_>,
        batches: &[Batch],
    ) -> Result<(Offset, Offset), ErrorCode> {
        self.append_if(cx, batches, None)
    }

    /// Appends the end of a transaction, unless it is there already.
    pub(crate) fn append_marker(
        &mut self,
        cx: &mut Cx<'_>,
        asked: &WriteMarker,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let WriteMarker { number, raises_epoch, leader_epoch, .. } = *asked;
        self.runner.status().check_leader(leader_epoch)?;

        let batch = asked.marker.batch(asked.producer, cx.now.wall);
        self.append_if(cx, &[batch], Some(Condition::NewMarker { number, raises_epoch }))
    }

    fn append_if(
        &mut self,
        cx: &mut Cx<'_>,
        batches: &[Batch],
        condition: Option<Condition>,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let status = self.runner.status();
        // No leader here is told that it is isolated, which makes the difference between the two.
        status.check_append(Origin::Internal, true)?;
        let (epoch, before) = (written_epoch(cx, status.epoch()), self.log.log_end_offset());
        let info = match condition {
            Some(condition) => self.log.append_if(batches, epoch, cx.now.wall, condition),
            None => self.log.append_as_leader(batches, epoch, cx.now.wall),
        };
        let info = info.map_err(|error| error.code())?;
        if !info.duplicate {
            let written = self.read_from(before, self.log.log_end_offset());
            let batches = written.iter().map(Written::of).collect();
            cx.tell(Fact::Appended { node: self.node, partition: self.id, leads: true, batches });
            self.sync_soon(cx);
            self.runner.raise_high_watermark(&mut Owner { cx, replica: self });
            if cx.has(Mutation::EarlyHighWatermark) {
                self.trust_followers(cx);
            }
            self.release(cx);
        }
        Ok((info.first_offset, info.last_offset.plus(1)))
    }

    /// Takes the in-sync followers to have everything, whatever they have.
    fn trust_followers(&self, cx: &mut Cx<'_>) {
        let (now, epoch) = (cx.now.monotonic, self.runner.status().epoch());
        for follower in &self.image.isr {
            let heard = FollowerFetch {
                replica: *follower,
                broker_epoch: BrokerEpoch(i64::MAX),
                offset: self.log.log_end_offset(),
                log_start: Offset::ZERO,
                is_streamed: false,
            };
            // The leader is no follower, and that is an error.
            let _ = self.runner.fetched(&mut Owner { cx, replica: self }, now, epoch, heard);
        }
    }

    /// Responds to a follower, at once or when something changes.
    pub(crate) fn serve(&mut self, cx: &mut Cx<'_>, from: Address, call: Call, fetch: Fetch) {
        let log_start = self.log.log_start_offset();
        if self.check_follower(cx, &fetch).is_ok()
            && let Some(moved) = self.moved_to_tiered_storage(cx, &fetch)
        {
            return cx.send(from, Message::Fetched(call, moved));
        }
        let parts = match self.parts(cx, &fetch) {
            Ok(parts) => parts,
            Err(error) => return cx.send(from, fetch.refused(call, error, log_start)),
        };
        if let Some(parts) = parts {
            let mut answer = self.read_for(cx, &fetch);
            answer.answer.diverging = Some(parts);
            answer.records = Bytes::new();
            return cx.send(from, Message::Fetched(call, answer));
        }
        let heard = FollowerFetch {
            replica: fetch.replica,
            broker_epoch: fetch.broker_epoch,
            offset: fetch.position.offset,
            log_start: fetch.log_start,
            is_streamed: false,
        };
        let (now, epoch) = (cx.now.monotonic, self.runner.status().epoch());
        let noted = self.runner.fetched(&mut Owner { cx, replica: self }, now, epoch, heard);
        if let Err(error) = noted {
            return cx.send(from, fetch.refused(call, error, log_start));
        }
        let until = now.after(FETCH_WAIT);
        self.waiting.fetches.push(WaitingFetch { from, call, until, fetch });
        self.release(cx);
    }

    /// Where the follower's log diverges from this one, if it does.
    fn parts(
        &self,
        cx: &Cx<'_>,
        fetch: &Fetch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, ErrorCode> {
        self.check_follower(cx, fetch)?;
        let own = self.log_start_offset()..=self.log.log_end_offset();
        let ends = self.end_offset_for_epoch(fetch.position.last_epoch);
        if cx.has(Mutation::LogsAreNotCompared) {
            return diverging(fetch.position, *own.start(), ends).map(|_| None);
        }
        compare_logs(fetch.position, &own, ends)
    }

    fn check_follower(&self, cx: &Cx<'_>, fetch: &Fetch) -> Result<(), ErrorCode> {
        let is_unchecked = cx.has(Mutation::EpochsAreNotChecked);
        self.check_epoch(if is_unchecked { LeaderEpoch::NONE } else { fetch.leader_epoch })
    }

    fn read_for(&self, cx: &Cx<'_>, fetch: &Fetch) -> Fetched {
        let end = self.log.log_end_offset();
        let read = self.log.read(fetch.position.offset, FETCH_BYTES, end, true);
        let records = read.map(|read| read.records.load().expect("a log can be read"));
        let answer = LeaderResponse {
            error: ErrorCode::None,
            diverging: None,
            high_watermark: self.high_watermark(),
            log_start: self.log.log_start_offset(),
        };
        let mut records = records.unwrap_or_default();
        if cx.has(Mutation::EpochsAreNotChecked) {
            records = as_of_epoch(&records, fetch.leader_epoch);
        }
        Fetched { partition: self.id, answer, records }
    }

    /// Looks for an offset, up to the high watermark. `followed_since` is what the node's lease
    /// asks of its followers.
    pub(crate) fn find(
        &self,
        cx: &Cx<'_>,
        asked: Find,
        followed_since: Option<MonotonicMs>,
    ) -> Result<Found, ErrorCode> {
        self.check_epoch(asked.leader_epoch)?;
        let high_watermark = self.high_watermark();
        let offset = match asked.sought {
            OffsetQuery::Earliest => Some(self.log_start_offset()),
            OffsetQuery::Latest => {
                self.check_end(cx, followed_since)?;
                Some(high_watermark)
            }
            OffsetQuery::Time(timestamp) => {
                let found = self.log.offset_for_timestamp(timestamp, high_watermark);
                found.map_err(|error| error.code())?.map(|(offset, _)| offset)
            }
        };
        Ok(Found { offset, high_watermark })
    }

    /// Whether the high watermark is where the partition ends: not before everything of earlier
    /// epochs is known to be committed (KIP-207), nor where another node may lead by now.
    fn check_end(&self, cx: &Cx<'_>, followed_since: Option<MonotonicMs>) -> Result<(), ErrorCode> {
        if !self.runner.is_established() && !cx.has(Mutation::UnknownEndIsTold) {
            return Err(ErrorCode::OffsetNotAvailable);
        }
        let may_be_outdated = self.runner.may_be_outdated(|| followed_since);
        if may_be_outdated && !cx.has(Mutation::IsolatedLeadersAnswer) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok(())
    }

    /// Responds to a consumer with records up to the high watermark or the first open transaction.
    pub(crate) fn read(&self, cx: &mut Cx<'_>, read: Read) -> Result<Readable, ErrorCode> {
        self.check_epoch(read.leader_epoch)?;
        let stable = self.log.last_stable_offset().min(self.high_watermark());
        let holds_back = read.committed && !cx.has(Mutation::OpenTransactionsAreRead);
        let up_to = if holds_back { stable } else { self.high_watermark() };
        if read.from < self.log.log_start_offset() {
            return self.read_remote(cx, (read.from, up_to), FETCH_BYTES);
        }
        let found = self.log.read(read.from, FETCH_BYTES, up_to, true);
        let found = found.map_err(|error| error.code())?;
        let aborted = if read.committed {
            self.log.aborted_transactions(read.from, up_to).map_err(|error| error.code())?
        } else {
            Vec::new()
        };
        Ok(Readable {
            records: found.records.load().expect("a log can be read"),
            high_watermark: self.high_watermark(),
            aborted,
        })
    }
}

/// The same batches, as if none of them were of an epoch after `epoch`: a follower that is still in
/// that epoch would refuse them.
fn as_of_epoch(records: &Bytes, epoch: LeaderEpoch) -> Bytes {
    let mut bytes = Vec::with_capacity(records.len());
    for mut batch in split(records.clone()).expect("a log consists of batches") {
        batch.header.leader_epoch = batch.header.leader_epoch.min(epoch);
        bytes.extend_from_slice(&batch.to_bytes());
    }
    bytes.into()
}
