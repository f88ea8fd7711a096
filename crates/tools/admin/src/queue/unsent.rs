//! Lists the dead letters of a share group that no redrive has sent back yet.

use std::time::{Duration, Instant};

use gofka_client::PartitionName;
use gofka_client::blocking::Client;
use gofka_core::record::Record;
use gofka_core::time::TimestampMs;

use super::dead_letter::DeadLetter;
use super::partition_io::{self, Fetched};
use super::redrive::progress_group;
use super::settings::{DEAD_LETTERS, GroupSettings};
use crate::groups::shares;
use crate::{OffsetSpec, Result, clock, offsets};

/// The topic may hold any number of other groups' dead letters.
const TIME_MAX: Duration = Duration::from_secs(5);

/// One failed job.
pub struct Letter {
    /// The job's topic and partition.
    pub source: PartitionName,
    /// The job's offset.
    pub offset: i64,
    /// The partition and the offset of the dead letter itself.
    pub place: (i32, i64),
    /// When the dead letter was written.
    pub time: TimestampMs,
    pub reason: Option<String>,
    pub deliveries: Option<i32>,
    /// `None` if the dead letter has no copy, and the job cannot be read from its topic.
    pub job: Option<Record>,
}

/// The reading of one group's dead letters.
pub struct Unsent<'a> {
    client: &'a mut Client,
    group: &'a str,
    /// The dead letter topic.
    pub topic: String,
    deadline: Instant,
    /// What was last read from a job's topic.
    originals: (PartitionName, Fetched),
}

impl<'a> Unsent<'a> {
    /// `None` if the group has no dead letter topic.
    pub fn new(client: &'a mut Client, group: &'a str) -> Result<Option<Self>> {
        let settings = GroupSettings::read(client, group)?;
        let Some(topic) = settings.own(DEAD_LETTERS).map(str::to_owned) else { return Ok(None) };

        let deadline = clock::timer_now() + TIME_MAX;
        Ok(Some(Self { client, group, topic, deadline, originals: Default::default() }))
    }

    /// Passes the oldest `count_max` to `take`, and returns whether those were all.
    pub fn read(&mut self, count_max: usize, take: &mut dyn FnMut(Letter)) -> Result<bool> {
        let topics = self.client.topics(Some(std::slice::from_ref(&self.topic)))?;
        let starts = offsets::resolve(self.client, &topics, OffsetSpec::Beginning)?;
        let sent = shares::starts(self.client, &progress_group(self.group))?.offsets;

        let mut count = 0;
        for (partition, end) in offsets::resolve(self.client, &topics, OffsetSpec::End)? {
            let mut next = starts.get(&partition).max(sent.get(&partition)).copied().unwrap_or(0);

            while next < end {
                if clock::timer_now() > self.deadline {
                    return Ok(false);
                }
                let fetched = partition_io::read(self.client, &partition, next)?;
                next = fetched.offsets.end.max(next + 1);

                for record in fetched.records {
                    let place = (partition.1, record.offset.0);
                    let time = record.timestamp;
                    let Some(letter) = DeadLetter::parse(record, self.group) else { continue };
                    if count == count_max {
                        return Ok(false);
                    }

                    count += 1;
                    take(Letter {
                        source: letter.source.clone(),
                        offset: letter.offset,
                        place,
                        time,
                        reason: letter.reason.clone(),
                        deliveries: letter.deliveries,
                        job: self.job_of(letter),
                    });
                }
            }
        }
        Ok(true)
    }

    fn job_of(&mut self, letter: DeadLetter) -> Option<Record> {
        if letter.has_copy() || clock::timer_now() > self.deadline {
            return letter.into_job(None);
        }

        let offset = letter.offset;
        if self.originals.0 != letter.source || !self.originals.1.offsets.contains(&offset) {
            // The dead letter is worth showing without its job, too.
            let fetched = partition_io::read(self.client, &letter.source, offset).ok()?;
            self.originals = (letter.source.clone(), fetched);
        }
        letter.into_job(self.originals.1.records.iter().find(|record| record.offset.0 == offset))
    }
}
