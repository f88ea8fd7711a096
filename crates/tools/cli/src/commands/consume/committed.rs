//! Reads up to end offsets that open transactions may block.
//!
//! Consumers get no records from the first offset of an open transaction on, not even those of
//! other producers, because the transaction may still be aborted. So the range is read in rounds:
//! up to the first open transaction, and further once it has ended.

use std::time::Duration;

use gofka_admin::{ConnectionSettings, Result, clock, fail, offsets};
use gofka_client::blocking::{Client, wait};
use gofka_client::{Offsets, name_of};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use super::blocker::Blocker;
use super::reader::Reader;
use crate::{Stop, say};

/// Shorter waits are not reported: Kafka Streams transactions end within 100 ms.
const UNREPORTED: Duration = Duration::from_secs(1);
/// How often a transaction that stays open is checked, since its producer may be gone.
const LOOK: Duration = Duration::from_secs(10);

/// Which partitions are read, and how.
pub(crate) struct Committed<'a> {
    pub(crate) access: &'a ConnectionSettings,
    pub(crate) topics: &'a [MetadataResponseTopic],
    /// How long a transaction may block reading.
    pub(crate) wait_max: Duration,
    /// Whether [`Reader::scan`] reads as much as it can.
    pub(crate) scans: bool,
}

impl Committed<'_> {
    /// Reads all committed records between these offsets. Fails if a transaction stays open.
    pub(crate) fn read(
        &self,
        client: &mut Client,
        reader: &mut Reader,
        mut from: Offsets,
        to: &Offsets,
    ) -> Result<(), Stop> {
        let mut stable = offsets::stable(client, self.topics)?;
        loop {
            let mut until = from.clone();
            for (partition, end) in &mut until {
                *end = stable.get(partition).map_or(*end, |stable| *stable.min(&to[partition]));
            }
            if self.scans {
                reader.scan(client, self.topics, &mut from, &until)?;
            }
            reader.read(&from, &until)?;
            for (partition, begin) in &mut from {
                *begin = until[partition].max(*begin);
            }
            from.retain(|partition, begin| *begin < to[partition]);
            if from.is_empty() || reader.left() == 0 {
                return Ok(());
            }
            stable = self.wait(reader, &from, to)?;
        }
    }

    /// Waits until a partition is readable beyond `from`; returns how far each one is readable.
    fn wait(&self, reader: &mut Reader, from: &Offsets, to: &Offsets) -> Result<Offsets, Stop> {
        // Reconnect: earlier reads may have taken hours, and idle connections get closed.
        let mut client = self.access.connect()?;
        let topics = self.topics_of(&mut client, from)?;
        let since = clock::timer_now();
        let (mut look, mut is_received) = (UNREPORTED, false);
        loop {
            let stable = offsets::stable(&mut client, &topics)?;
            if from.iter().any(|(partition, begin)| stable.get(partition) > Some(begin)) {
                return Ok(stable);
            }
            let waited = since.elapsed();
            if waited >= look.min(self.wait_max) {
                look = waited + LOOK;
                // Finds nothing if the transaction has just ended.
                if let Some(held) = Held::find(&mut client, &topics, &stable, to) {
                    if held.hangs() || waited >= self.wait_max {
                        return Err(Stop::from(held.given_up()));
                    }
                    if !is_received {
                        say(&format!("gofka: {held}; waiting for the transaction to end"));
                        is_received = true;
                    }
                } else if waited >= self.wait_max {
                    let gone = "the topic was recreated or has lost its newest records";
                    return fail!("the end offset no longer exists: {gone}");
                }
            }
            reader.pause()?;
        }
    }

    /// Fresh metadata for the same topics, limited to these partitions.
    fn topics_of(
        &self,
        client: &mut Client,
        partitions: &Offsets,
    ) -> Result<Vec<MetadataResponseTopic>> {
        let mut topics = wait(client.refresh(self.topics))?;
        for topic in &mut topics {
            let name = name_of(topic).to_owned();
            let is_one = |index| partitions.contains_key(&(name.clone(), index));
            topic.partitions.retain(|partition| is_one(partition.partition_index));
        }
        topics.retain(|topic| !topic.partitions.is_empty());
        Ok(topics)
    }
}

/// A partition that an open transaction blocks.
struct Held {
    topic: String,
    partition: i32,
    offset: i64,
    end: i64,
    /// The blocking transaction, or why the brokers did not report it.
    blocker: Result<Blocker>,
}

impl Held {
    /// Describes the first of these partitions; `None` if it is no longer blocked.
    fn find(
        client: &mut Client,
        topics: &[MetadataResponseTopic],
        stable: &Offsets,
        to: &Offsets,
    ) -> Option<Self> {
        let mut topic = topics.first()?.clone();
        topic.partitions.truncate(1);
        let key = (name_of(&topic).to_owned(), topic.partitions.first()?.partition_index);
        let (offset, end) = (stable[&key], to[&key]);
        let blocker = Blocker::find(client, &topic, offset).transpose()?;
        Some(Self { topic: key.0, partition: key.1, offset, end, blocker })
    }

    fn hangs(&self) -> bool {
        self.blocker.as_ref().is_ok_and(Blocker::hangs)
    }

    /// The error message: what was not read, and what to do.
    fn given_up(&self) -> String {
        let Self { topic, partition, offset, .. } = self;
        let helps = if self.hangs() {
            format!(
                "to abort the transaction, run gofka transaction abort {topic} -p {partition} \
                 --start-offset {offset}"
            )
        } else {
            "try again after the transaction has ended, or use a longer --wait".to_owned()
        };
        let all = "-X isolation.level=read_uncommitted reads past the transaction, but includes \
                   records that may be aborted";
        format!("{self}; {helps}; {all}")
    }
}

impl std::fmt::Display for Held {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { topic, partition, offset, end, blocker } = self;
        write!(f, "{topic}-{partition} can be read only up to offset {offset} of {end}: ")?;
        match blocker {
            Ok(blocker) => write!(f, "{blocker}"),
            Err(why) => write!(f, "a transaction is open in this partition ({why})"),
        }
    }
}
