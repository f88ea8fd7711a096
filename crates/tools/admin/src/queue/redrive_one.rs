//! Sends the dead letter of one job back to its topic.
//!
//! The progress of redrives is one offset, so it can pass only the first dead letter that is left.

use std::str::FromStr;

use gofka_client::Offsets;
use gofka_client::blocking::Client;
use gofka_core::record::Record;

use super::dead_letter::DeadLetter;
use super::partition_io;
use super::redrive::{Redrive, progress_group};
use crate::groups::shares;
use crate::{List, OffsetSpec, Result, fail, offsets};

/// Where a job was in its topic, written as in `mails-0:17`.
#[derive(Clone, Debug)]
pub struct JobId {
    source: (String, i32),
    offset: i64,
}

#[derive(Debug, thiserror::Error)]
#[error("write the topic, the partition and the offset of the job, as in mails-0:17")]
pub struct InvalidJobId;

impl FromStr for JobId {
    type Err = InvalidJobId;

    fn from_str(text: &str) -> Result<Self, InvalidJobId> {
        let (partition, offset) = text.trim().rsplit_once(':').ok_or(InvalidJobId)?;
        let (topic, index) = partition.rsplit_once('-').ok_or(InvalidJobId)?;

        let source = (topic.to_owned(), index.parse().map_err(|_| InvalidJobId)?);
        Ok(Self { source, offset: offset.parse().map_err(|_| InvalidJobId)? })
    }
}

/// One job that can be sent again.
pub struct Plan {
    id: JobId,
    job: Record,
    group: String,
    /// The partition and the offset of its dead letter.
    letter: ((String, i32), i64),
    place: Place,
}

/// Where a dead letter is among those of its group.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Sent,
    Next,
    Later,
}

impl Plan {
    /// Finds the first dead letter of the job that was not sent yet, or else its last one.
    pub fn new(redrive: &Redrive, client: &mut Client, id: JobId) -> Result<Self> {
        let (group, name) = (redrive.group.clone(), redrive.dead_letter_topic(client)?);
        let topics = client.topics(Some(std::slice::from_ref(&name)))?;
        let begins = offsets::resolve(client, &topics, OffsetSpec::Beginning)?;
        let sent = shares::starts(client, &progress_group(&group))?.offsets;

        // Those that were sent are read last, because they are usually most of the topic.
        let mut ranges = Vec::new();
        let mut sent_ranges = Vec::new();
        for (partition, end) in offsets::resolve(client, &topics, OffsetSpec::End)? {
            let begin = begins.get(&partition).copied().unwrap_or(0);
            let sent_end = sent.get(&partition).map_or(begin, |sent| begin.max(*sent));
            ranges.push((partition.clone(), sent_end, end));
            sent_ranges.push((partition, begin, sent_end.min(end)));
        }
        ranges.append(&mut sent_ranges);

        let mut found: Option<(DeadLetter, _, Place)> = None;
        for (partition, mut next, end) in ranges {
            let sent_end = sent.get(&partition).copied().unwrap_or(0);
            let mut unsent = Place::Next;

            while next < end && found.as_ref().is_none_or(|(.., place)| *place == Place::Sent) {
                let fetched = partition_io::read(client, &partition, next)?;
                next = fetched.offsets.end.max(next + 1);

                for record in fetched.records {
                    let at = record.offset.0;
                    let Some(letter) = DeadLetter::parse(record, &group) else { continue };
                    let place = if at < sent_end {
                        Place::Sent
                    } else {
                        std::mem::replace(&mut unsent, Place::Later)
                    };

                    let is_better = found.as_ref().is_none_or(|(.., place)| *place == Place::Sent);
                    if is_better && (&letter.source, letter.offset) == (&id.source, id.offset) {
                        found = Some((letter, (partition.clone(), at), place));
                    }
                }
            }
        }

        let JobId { source: (topic, index), offset } = &id;
        let Some((letter, at, place)) = found else {
            return fail!(
                "{name} has no dead letter of group {group} for offset {offset} of {topic}-{index}"
            );
        };
        let in_log = partition_io::read(client, &id.source, *offset)?.records;
        let Some(job) = letter.into_job(in_log.iter().find(|it| it.offset.0 == *offset)) else {
            return fail!("the dead letter has no copy of the job, which is no longer in {topic}");
        };
        Ok(Self { id, job, group, letter: at, place })
    }

    /// The row of `gofka queue redrive`.
    pub fn list(&self) -> List {
        let (topic, index) = &self.id.source;
        let mut list = List::new(&["topic", "partition", "jobs", "duplicates", "missing"]);
        list.push([topic.as_str().into(), (*index).into(), 1.into(), 0.into(), 0.into()]);
        list
    }

    pub fn question(&self) -> String {
        format!("Send 1 job to {}? Every group that reads it gets the job.", self.id.source.0)
    }

    /// Why the job may run twice.
    pub fn warning(&self) -> Option<&'static str> {
        match self.place {
            Place::Sent => Some("an earlier redrive has already sent this job"),
            Place::Next => None,
            Place::Later => Some(
                "older dead letters are not sent yet, so a redrive of all dead letters will send \
                 this job again",
            ),
        }
    }

    pub fn send(self, client: &mut Client) -> Result<()> {
        let (topic, index) = &self.id.source;
        let mut producer = partition_io::producer(client, topic)?;
        partition_io::write(client, &mut producer, (topic, *index), &[self.job])?;

        if self.place != Place::Next {
            return Ok(());
        }
        let (partition, offset) = self.letter;
        let next = Offsets::from([(partition, offset + 1)]);
        shares::start_at(client, &progress_group(&self.group), &next).map_err(|why| {
            why.after("the job was sent, and the next run repeats it: cannot record that in ")
        })
    }
}
