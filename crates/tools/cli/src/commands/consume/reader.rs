//! Reads records with a librdkafka consumer and writes them to stdout.
//!
//! An offset is committed after its record was written, never before.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use gofka_admin::groups::unread;
use gofka_admin::{ConnectionSettings, Result, clock, fail};
use gofka_client::Offsets;
use gofka_client::blocking::Client;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use rdkafka::config::{ClientConfig, RDKafkaLogLevel};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _, ConsumerContext};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Message as _};
use rdkafka::topic_partition_list::TopicPartitionList;
use rdkafka::{ClientContext, Offset};

use super::decode::Decoding;
use super::errors::{Outage, is_group_denied, is_topic_missing, passes};
use super::pattern::PatternSubscription;
use super::scan;
use super::selection::Selection;
use crate::consumed::Consumed;
use crate::librdkafka::plain;
use crate::record_format::RecordFormat;
use crate::{Interrupt, Stop, progress, quorum_loss, say};

/// The poll timeout, which limits how long a signal goes unnoticed.
const POLL_TIMEOUT: Duration = Duration::from_millis(100);
/// Output is flushed above this size, and whenever no more records are available.
const BUFFER_BYTES: usize = 64 << 10;
/// Rare matches of a long scan are flushed after this time.
const MATCH_DELAY_MAX: Duration = Duration::from_millis(200);
/// After this long without new output, the group's offsets are moved past transaction markers.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// A member that has no partitions after these seconds asks whether the cluster has a quorum.
const JOIN_CHECKS: [u64; 4] = [4, 10, 20, 40];
/// Limits how much output is duplicated after a group member is killed.
const GROUP_BUFFER_BYTES: usize = 4 << 10;

/// A consumer and the output for its records.
pub(crate) struct Reader {
    consumer: BaseConsumer<ErrorReporter>,
    interrupt: Interrupt,
    out: Out,
    /// Reading ends when no record has come for this long.
    pub(crate) silence_max: Option<Duration>,
    /// Whether a missing topic is awaited instead of being an error.
    pub(crate) awaits_topics: bool,
    /// Selects the topics of a group member that names none.
    pub(crate) pattern: Option<PatternSubscription>,
}

impl Reader {
    /// Ends after `count` records. Offsets of a group are committed.
    pub(crate) fn new(
        config: &ClientConfig,
        shape: RecordFormat,
        count: u64,
        is_group: bool,
    ) -> KafkaResult<Self> {
        let out = Out {
            shape,
            decoding: None,
            is_group,
            left: count,
            buffer: Vec::new(),
            written: Offsets::new(),
            stored: Offsets::new(),
            starts: Offsets::new(),
            stored_at: clock::timer_now(),
            access: None,
        };
        let consumer = config.create_with_context(ErrorReporter::default())?;
        Ok(Self {
            consumer,
            interrupt: Interrupt::listen(),
            out,
            silence_max: None,
            awaits_topics: false,
            pattern: None,
        })
    }

    /// Commits these offsets for assigned partitions that have none, as the Java client does.
    /// Otherwise the group's next run would start at a later end, and skip records.
    pub(crate) fn commit_starts(&mut self, starts: Offsets) {
        self.out.starts = starts;
    }

    /// Selects and decodes all records before it writes them.
    pub(crate) fn decode_with(&mut self, decoding: Decoding) {
        self.out.decoding = Some(decoding);
    }

    /// Reports what the filter has skipped, however reading has `ended`. Fails if any record that
    /// was written could not be decoded.
    pub(crate) fn finish(&self, ended: Result<(), Stop>) -> Result<(), Stop> {
        if let Some(selection) = self.out.selection() {
            selection.report();
        }

        ended?;
        self.out.decoding.as_ref().map_or(Ok(()), Decoding::finish)
    }

    /// Reads as a group member until interrupted.
    pub(crate) fn share(
        &mut self,
        topics: &[String],
        access: &ConnectionSettings,
    ) -> Result<(), Stop> {
        self.expect(None);
        self.out.access = Some(access.clone());
        let topics: Vec<&str> = topics.iter().map(String::as_str).collect();
        if !topics.is_empty() {
            self.consumer.subscribe(&topics).map_err(|error| plain(&error))?;
        }
        let done = self.until(None);
        let _ = self.out.commit_starts(&self.consumer);
        self.out.pass_markers(&self.consumer);
        // Having nothing to commit is not an error.
        let _ = self.consumer.commit_consumer_state(CommitMode::Sync);
        done
    }

    /// Reads `from` these offsets until interrupted.
    pub(crate) fn follow(&mut self, from: &Offsets) -> Result<(), Stop> {
        self.expect(None);
        self.assign(from)?;
        self.until(None)
    }

    /// Reads the records between these offsets, which must be stable: reading stops at an open
    /// transaction.
    pub(crate) fn read(&mut self, from: &Offsets, to: &Offsets) -> Result<(), Stop> {
        let mut topics: Vec<&str> = from.keys().map(|(topic, _)| topic.as_str()).collect();
        topics.dedup();
        // An end-of-partition event does not name its topic, so read one topic at a time.
        for name in topics {
            let mut from = from.clone();
            from.retain(|partition, begin| partition.0 == name && *begin < to[partition]);
            let ends = from.keys().map(|partition| (partition.1, to[partition])).collect();
            self.assign(&from)?;
            self.until(Some(ends))?;
        }
        Ok(())
    }

    /// Fails if records were deleted before they could be read.
    pub(crate) fn check_complete(&self) -> Result<(), Stop> {
        if self.consumer.context().has_skipped.load(Ordering::Relaxed) {
            return fail!("the output is incomplete, because records were deleted during the read");
        }
        Ok(())
    }

    /// Like `read`, but faster if few records match. It may leave a rest, and advances `from`.
    pub(crate) fn scan(
        &mut self,
        client: &mut Client,
        topics: &[MetadataResponseTopic],
        from: &mut Offsets,
        to: &Offsets,
    ) -> Result<(), Stop> {
        let Self { consumer, interrupt, out, .. } = self;
        if out.left == 0 {
            return Ok(());
        }

        let ended = scan::run(client, topics, from, to, &mut |record| {
            if interrupt.is_received() {
                return Err(Stop::Interrupted);
            }
            match record {
                Some(record) => out.take(record)?,
                None if is_reader_gone() => return Err(Stop::ReaderGone),
                None => {}
            }
            if !out.buffer.is_empty() && out.is_flush_due() {
                out.flush(consumer)?;
            }
            Ok(out.left > 0)
        });

        out.flush(consumer)?;
        ended
    }

    /// How many of the requested records have not been read.
    pub(crate) fn left(&self) -> u64 {
        self.out.left
    }

    /// Waits a moment, with nothing to read.
    pub(crate) fn pause(&mut self) -> Result<(), Stop> {
        if self.interrupt.is_received() {
            return Err(Stop::Interrupted);
        }
        if is_reader_gone() {
            return Err(Stop::ReaderGone);
        }
        self.consumer.unassign().map_err(|error| plain(&error))?;
        // The next read also reports whatever this poll returns.
        let _ = self.consumer.poll(POLL_TIMEOUT);
        Ok(())
    }

    /// Shows progress towards this count, unless the records are printed to the terminal.
    pub(crate) fn expect(&self, records: Option<u64>) {
        let has_count = self.out.left < u64::MAX && self.out.selection().is_none();
        let wanted = has_count.then_some(self.out.left);
        progress::count([records, wanted].into_iter().flatten().min());
        progress::give_way();
    }

    fn assign(&self, from: &Offsets) -> Result<()> {
        let list = partitions(from).map_err(|error| plain(&error))?;
        Ok(self.consumer.assign(&list).map_err(|error| plain(&error))?)
    }

    /// Writes records until the count is reached, or all partitions have reached their `ends`.
    fn until(&mut self, mut ends: Option<BTreeMap<i32, i64>>) -> Result<(), Stop> {
        let Self { consumer, interrupt, out, silence_max, awaits_topics, pattern } = self;
        let mut silent_since = None;
        let (mut outage, since) = (Outage::default(), clock::timer_now());
        let mut checks = JOIN_CHECKS.into_iter().peekable();
        while out.left > 0 && ends.as_ref().is_none_or(|ends| !ends.is_empty()) {
            if interrupt.is_received() {
                out.flush(consumer)?;
                return Err(Stop::Interrupted);
            }
            if let Some(pattern) = pattern {
                pattern.refresh(consumer)?;
            }
            let mut next = consumer.poll(Duration::ZERO);
            if next.is_none() {
                out.flush(consumer)?;
                // The next idle moment tries again.
                let _ = out.commit_starts(consumer);
                if out.stored_at.elapsed() > IDLE_TIMEOUT {
                    out.pass_markers(consumer);
                }
                if let Some(access) = &out.access
                    && checks.next_if(|after| since.elapsed().as_secs() >= *after).is_some()
                    && consumer.assignment().is_ok_and(|assigned| assigned.count() == 0)
                {
                    quorum_loss::report(access);
                }
                if is_reader_gone() {
                    return Err(Stop::ReaderGone);
                }
                let silence = silent_since.get_or_insert_with(clock::timer_now).elapsed();
                if silence_max.is_some_and(|limit| silence > limit) {
                    break;
                }
                next = consumer.poll(POLL_TIMEOUT);
            }
            match next {
                None => {}
                Some(Ok(record)) => {
                    outage.since = None;
                    silent_since = None;
                    if is_inside(&record, ends.as_mut()) {
                        progress::advance();
                        if let Err(stop) = out.take(&Consumed::of(&record)) {
                            out.flush(consumer)?;
                            return Err(stop);
                        }
                    }
                    if out.is_flush_due() {
                        out.flush(consumer)?;
                    }
                }
                Some(Err(KafkaError::PartitionEOF(partition))) => {
                    ends.as_mut().map(|ends| ends.remove(&partition));
                }
                Some(Err(error)) if passes(&error) || outage.may_end(&error) => {}
                Some(Err(error)) if *awaits_topics && is_topic_missing(&error) => {}
                // librdkafka still looks up a group, for which the user may lack permission.
                Some(Err(error)) if out.access.is_none() && is_group_denied(&error) => {}
                Some(Err(error)) => {
                    out.flush(consumer)?;
                    return fail!("stopped consuming: {}", plain(&error));
                }
            }
        }
        out.flush(consumer)
    }
}

/// Whether stdout is a closed pipe. This ends `gofka consume t | head` even while no records
/// arrive.
fn is_reader_gone() -> bool {
    crate::platform::is_broken_pipe(&io::stdout())
}

/// Whether the record lies before the end of its partition; the end is dropped when it is reached.
fn is_inside(record: &BorrowedMessage<'_>, ends: Option<&mut BTreeMap<i32, i64>>) -> bool {
    let Some(ends) = ends else { return true };
    let Some(end) = ends.get(&record.partition()).copied() else { return false };
    // Offsets have gaps: the last record before the end may not be the one just before it.
    if record.offset() + 1 >= end {
        ends.remove(&record.partition());
    }
    record.offset() < end
}

/// Converts offsets to a librdkafka partition list.
fn partitions(offsets: &Offsets) -> KafkaResult<TopicPartitionList> {
    let mut list = TopicPartitionList::with_capacity(offsets.len());
    for ((topic, partition), offset) in offsets {
        list.add_partition_offset(topic, *partition, Offset::Offset(*offset))?;
    }
    Ok(list)
}

/// Records on their way to stdout.
struct Out {
    shape: RecordFormat,
    decoding: Option<Decoding>,
    is_group: bool,
    /// How many records may still come.
    left: u64,
    buffer: Vec<u8>,
    /// The offset after the last record that is in `buffer` or did not match, by partition.
    written: Offsets,
    /// Offsets stored for commit that have not yet been checked for trailing transaction markers.
    stored: Offsets,
    stored_at: Instant,
    /// See [`Reader::commit_starts`]. A partition is removed once it has an offset.
    starts: Offsets,
    /// The connection settings for that check; only set for a group.
    access: Option<ConnectionSettings>,
}

impl Out {
    fn is_flush_due(&self) -> bool {
        let bytes_max = if self.is_group { GROUP_BUFFER_BYTES } else { BUFFER_BYTES };
        self.buffer.len() > bytes_max
            || (self.selection().is_some() && self.stored_at.elapsed() > MATCH_DELAY_MAX)
    }

    fn selection(&self) -> Option<&Selection> {
        self.decoding.as_ref()?.selection.as_ref()
    }

    fn take(&mut self, record: &Consumed<'_>) -> Result<(), Stop> {
        if self.decoding.as_mut().map_or(Ok(true), |decoding| decoding.matches(record))? {
            match &mut self.decoding {
                Some(decoding) => decoding.write(&self.shape, &mut self.buffer, record)?,
                None => self.shape.write(&mut self.buffer, record, b"")?,
            }
            self.left -= 1;
        }

        if self.is_group {
            self.written.insert((record.topic.to_owned(), record.partition), record.offset + 1);
        }
        Ok(())
    }

    fn flush(&mut self, consumer: &BaseConsumer<ErrorReporter>) -> Result<(), Stop> {
        if self.buffer.is_empty() && self.written.is_empty() {
            return Ok(());
        }
        let mut stdout = io::stdout().lock();
        stdout.write_all(&self.buffer)?;
        stdout.flush()?;
        self.buffer.clear();
        let written = std::mem::take(&mut self.written);
        store(consumer, &written);
        for partition in written.keys() {
            self.starts.remove(partition);
        }
        self.stored.extend(written);
        self.stored_at = clock::timer_now();
        Ok(())
    }

    fn commit_starts(&mut self, consumer: &BaseConsumer<ErrorReporter>) -> KafkaResult<()> {
        if self.starts.is_empty()
            || consumer
                .assignment()?
                .to_topic_map()
                .keys()
                .all(|key| !self.starts.contains_key(key))
        {
            return Ok(());
        }
        let mut missing = Offsets::new();
        for (partition, committed) in consumer.committed(IDLE_TIMEOUT)?.to_topic_map() {
            missing.extend(
                self.starts.remove_entry(&partition).filter(|_| committed == Offset::Invalid),
            );
        }
        store(consumer, &missing);
        Ok(())
    }

    /// Moves the group's offsets past trailing transaction markers, as the Java client does;
    /// otherwise its lag would never reach zero. librdkafka does not report its position.
    fn pass_markers(&mut self, consumer: &BaseConsumer<ErrorReporter>) {
        let stored = std::mem::take(&mut self.stored);
        let Some(access) = self.access.as_ref().filter(|_| !stored.is_empty()) else { return };
        let next =
            access.connect().ok().and_then(|mut it| unread::next_records(&mut it, &stored).ok());
        // Without a response, the offsets stay just after the last record.
        let mut next = next.unwrap_or_default();
        next.retain(|partition, offset| *offset > stored[partition]);
        store(consumer, &next);
    }
}

/// Stores these offsets for the group's next commit.
fn store(consumer: &BaseConsumer<ErrorReporter>, offsets: &Offsets) {
    if let Ok(list) = partitions(offsets) {
        // Fails for partitions that another member has taken over: it commits their offsets itself.
        let _ = consumer.store_offsets(&list);
    }
}

/// Tells the user that records are skipped, and once that no broker responds.
#[derive(Default)]
struct ErrorReporter {
    has_reported_outage: AtomicBool,
    has_skipped: AtomicBool,
}

impl ClientContext for ErrorReporter {
    /// librdkafka reports only in its log that it has applied `auto.offset.reset` after an error.
    fn log(&self, level: RDKafkaLogLevel, facility: &str, message: &str) {
        if matches!(level, RDKafkaLogLevel::Warning) && facility == "OFFSET" {
            self.has_skipped.store(true, Ordering::Relaxed);
            let detail = message.split_once("]: ").map_or(message, |(_, detail)| detail);
            say(&format!(
                "gofka: warning: the next offset does not exist any more, for example because of \
                 retention, so records may be skipped: {detail}"
            ));
        }
    }

    /// Called for every error that a poll then returns.
    fn error(&self, error: KafkaError, reason: &str) {
        let is_alone = error.rdkafka_error_code() == Some(RDKafkaErrorCode::AllBrokersDown);
        if is_alone && !self.has_reported_outage.swap(true, Ordering::Relaxed) {
            say(&format!("gofka: {reason}; still trying. Run gofka doctor to find the cause"));
        }
    }
}

impl ConsumerContext for ErrorReporter {}
