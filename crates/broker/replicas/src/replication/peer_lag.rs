//! The lag of groups that are coordinated here, on partitions without a replica here.
//!
//! A scrape names the groups and partitions that it shows, and gets what their leaders have
//! reported since the last scrape. One task queries the leaders in between, but only while the
//! metrics or the console's charts are being read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset, PartitionIndex, TopicId, TopicPartition};
use gofka_core::record::skip_unseen;
use gofka_core::time::TimestampMs;
use gofka_node::clock::timer_now;
use gofka_node::log;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::{ReplicationOptions, wire};

/// For a leader to answer. A leader that does not answer is not asked again in the same round.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);
/// Between two rounds of questions, however often the metrics are looked at.
const ROUND_PAUSE: Duration = Duration::from_secs(1);
/// Answers say how things are for so long after a round: scrapes are seldom further apart.
const FRESH_FOR: Duration = Duration::from_secs(90);
/// Batches that no consumer gets are asked for one after the other.
const BATCHES_MAX: usize = 10;

/// A group, and what it reads.
pub type Reader = (Arc<str>, TopicPartition);

/// The first record that a group has still to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Oldest {
    /// When the record was made.
    Made(TimestampMs),
    /// There is none: ahead of the group are only markers of transactions, and aborted records.
    Nothing,
    /// No leader has told.
    Unknown,
}

/// What the leader of a partition has told about the records that a group has still to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderReport {
    /// The group's committed offset when the leader was asked.
    pub committed: Offset,
    /// Where committed records ended.
    pub high_watermark: Offset,
    /// The first record between these two offsets.
    pub oldest: Oldest,
}

/// Questions, which are committed offsets, and the last answers.
#[derive(Debug, Default)]
pub struct PeerLag {
    questions: Mutex<BTreeMap<Reader, (Offset, Option<LeaderReport>)>>,
    looked: Notify,
    /// When the last round of questions ended.
    asked: Mutex<Option<Instant>>,
}

impl PeerLag {
    /// What the leaders have last told about these groups. They are asked about these committed
    /// offsets until the next look.
    pub fn look(&self, readers: Vec<(Reader, Offset)>) -> Vec<(Reader, LeaderReport)> {
        let mut questions = self.questions.lock();
        let mut before = std::mem::take(&mut *questions);
        let mut known = Vec::new();
        for (reader, committed) in readers {
            let told = before.remove(&reader).and_then(|(_, told)| told);
            known.extend(told.map(|told| (reader.clone(), told)));
            questions.insert(reader, (committed, told));
        }
        if !questions.is_empty() {
            self.looked.notify_one();
        }
        known
    }

    /// What a leader has told after a look that is not long ago. Nobody is asked for it.
    pub fn told_lately(&self, reader: &Reader, now: Instant) -> Option<LeaderReport> {
        let asked = *self.asked.lock();
        asked.filter(|asked| now <= *asked + FRESH_FOR)?;
        self.questions.lock().get(reader)?.1
    }

    fn answer(&self, reader: &Reader, told: LeaderReport) {
        if let Some((_, known)) = self.questions.lock().get_mut(reader) {
            *known = Some(told);
        }
    }
}

/// Asks the leaders after each look, until the task is stopped.
pub(super) async fn run(options: Arc<ReplicationOptions>, lag: Arc<PeerLag>) {
    loop {
        lag.looked.notified().await;
        let questions = lag.questions.lock().clone();
        let mut silent = BTreeSet::new();
        for (reader, (committed, before)) in questions {
            let Some(asked) = LagQuery::find(&options, &reader.1) else { continue };
            if silent.contains(&asked.leader) {
                continue;
            }
            match asked.about(committed, before).await {
                // The last answer stays until there is another one.
                Ok(told) => told.into_iter().for_each(|told| lag.answer(&reader, told)),
                Err(problem) => {
                    log::debug!(
                        leader = %asked.leader, problem,
                        "could not refresh consumer group lag from the leader"
                    );
                    silent.insert(asked.leader);
                }
            }
        }
        *lag.asked.lock() = Some(timer_now());
        tokio::time::sleep(ROUND_PAUSE).await;
    }
}

/// One partition, and the leader that is asked about it.
struct LagQuery<'a> {
    options: &'a ReplicationOptions,
    leader: NodeId,
    partition: &'a TopicPartition,
    key: (TopicId, PartitionIndex),
}

impl<'a> LagQuery<'a> {
    fn find(options: &'a ReplicationOptions, partition: &'a TopicPartition) -> Option<Self> {
        let image = options.partitions.applied().borrow().clone();
        let topic = partition.topic.as_str();
        let leader = image.partition(topic, partition.partition)?.leader?;
        let key = (image.topic(topic)?.id, partition.partition);
        Some(Self { options, leader, partition, key })
    }

    async fn about(
        &self,
        committed: Offset,
        before: Option<LeaderReport>,
    ) -> Result<Option<LeaderReport>, String> {
        let Some(high_watermark) = self.offset(wire::LATEST).await? else { return Ok(None) };
        // A group that stands still has the same to read first as before.
        let same = before.filter(|told| told.committed == committed);
        let oldest = match same.map(|told| told.oldest) {
            Some(made @ Oldest::Made(_)) => made,
            _ if committed < high_watermark => self.oldest(committed, high_watermark).await?,
            _ => Oldest::Nothing,
        };
        Ok(Some(LeaderReport { committed, high_watermark, oldest }))
    }

    /// The first record from `from` on that a consumer gets.
    async fn oldest(&self, mut from: Offset, end: Offset) -> Result<Oldest, String> {
        for _ in 0..BATCHES_MAX {
            let mut answered = self.read(from, wire::COMMITTED).await?;
            if answered.records.is_empty() && answered.answer.error == ErrorCode::None {
                // The records of an open transaction are still to be read, too.
                answered = self.read(from, wire::ALL).await?;
            }
            if answered.answer.error == ErrorCode::OffsetOutOfRange {
                // Retention has removed records that the group has not read.
                match self.offset(wire::EARLIEST).await? {
                    Some(first) if first > from => from = first,
                    _ => return Ok(Oldest::Unknown),
                }
                continue;
            }
            let next = skip_unseen(&answered.records, from, answered.aborted);
            match next.made {
                Some(made) => return Ok(Oldest::Made(made)),
                None if next.offset >= end => return Ok(Oldest::Nothing),
                None if next.offset == from => break,
                None => from = next.offset,
            }
        }
        Ok(Oldest::Unknown)
    }

    /// Reads the batch at `from`.
    async fn read(&self, from: Offset, isolation: i8) -> Result<wire::FetchedPartition, String> {
        let body = wire::encode_batch(self.key, from, isolation);
        let answer = self.options.links.call(self.leader, wire::FETCH, body, ANSWER_LIMIT).await;
        let response = wire::decode(answer.map_err(|error| error.to_string())?);
        let answered = response.and_then(|response| response.partitions.into_iter().next());
        answered.ok_or_else(|| "the leader's response could not be decoded".to_owned())
    }

    /// The offset that stands for `timestamp`; `None` where the leader does not say.
    async fn offset(&self, timestamp: i64) -> Result<Option<Offset>, String> {
        let body = wire::encode_offset(self.partition, timestamp);
        let api = wire::LIST_OFFSETS;
        let answer = self.options.links.call(self.leader, api, body, ANSWER_LIMIT).await;
        Ok(wire::decode_offset(answer.map_err(|error| error.to_string())?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(group: &str) -> Reader {
        (group.into(), TopicPartition::new("t", 0))
    }

    #[test]
    fn a_report_is_available_at_the_next_scrape_and_ends_with_its_query() {
        let lag = PeerLag::default();
        let told = LeaderReport {
            committed: Offset(3),
            high_watermark: Offset(9),
            oldest: Oldest::Unknown,
        };
        assert_eq!(lag.look(vec![(reader("a"), Offset(3))]), []);
        lag.answer(&reader("a"), told);
        lag.answer(&reader("b"), told);
        let both = || vec![(reader("a"), Offset(5)), (reader("b"), Offset(0))];
        assert_eq!(lag.look(both()), [(reader("a"), told)]);
        let now = timer_now();
        *lag.asked.lock() = Some(now);
        assert_eq!(lag.told_lately(&reader("a"), now + FRESH_FOR), Some(told));
        assert_eq!(lag.told_lately(&reader("a"), now + FRESH_FOR * 2), None);
        assert_eq!(lag.told_lately(&reader("b"), now), None);
        assert_eq!(lag.look(Vec::new()), []);
        assert_eq!(lag.look(both()), []);
    }
}
