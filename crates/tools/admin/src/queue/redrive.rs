//! Sends the dead letters of a share group back to their topics.
//!
//! Progress is stored as the start offsets of a second share group, because those never expire.
//!
//! **Invariant:** the stored offset passes a dead letter only after its job has been written.

use std::collections::{BTreeMap, HashSet};

use gofka_client::Offsets;
use gofka_client::blocking::Client;
use gofka_client::produce::Producer;
use gofka_core::error::ErrorCode;
use gofka_core::record::Record;

use super::dead_letter::DeadLetter;
use super::partition_io::{self, Fetched};
use super::settings::{DEAD_LETTERS, GroupSettings};
use crate::groups::shares;
use crate::{List, OffsetSpec, Result, fail, offsets};

/// The limits of one batch, which is the most that a killed command sends twice.
const BATCH_JOBS_MAX: usize = 500;
const BATCH_BYTES_MAX: usize = 64 << 10;
/// The most dead letters that are remembered to recognize duplicates.
const REMEMBERED_MAX: usize = 1_000_000;

/// Which dead letters are sent. `gofka queue redrive --help` explains the fields.
#[derive(Default)]
pub struct Redrive {
    pub group: String,
    pub from: Option<String>,
    pub skip_missing: bool,
    pub skip_too_large: bool,
    pub dry_run: bool,
}

/// What a redrive would send.
pub struct Plan {
    pub list: List,
    /// What the user has to confirm; `None` if nothing is to be sent.
    pub question: Option<String>,
    begins: Offsets,
    ends: Offsets,
}

/// The numbers of dead letters about one partition.
#[derive(Clone, Copy, Default)]
struct Counts {
    jobs: u64,
    duplicates: u64,
    missing: u64,
}

/// The producer of a pass, and whether the user wants it to stop.
type Sending<'a> = (Producer, &'a dyn Fn() -> bool);
type Totals = BTreeMap<(String, i32), Counts>;

impl Redrive {
    pub(super) fn dead_letter_topic(&self, client: &mut Client) -> Result<String> {
        let group = &self.group;
        match &self.from {
            Some(topic) => Ok(topic.clone()),
            None => match GroupSettings::read(client, group)?.own(DEAD_LETTERS) {
                Some(topic) => Ok(topic.to_owned()),
                None => fail!("group {group} has no {DEAD_LETTERS}; name the topic with --from"),
            },
        }
    }

    pub fn plan(&self, client: &mut Client) -> Result<Plan> {
        let topic = self.dead_letter_topic(client)?;
        let topics = client.topics(Some(&[topic]))?;
        let begins = offsets::resolve(client, &topics, OffsetSpec::Beginning)?;
        let ends = offsets::resolve(client, &topics, OffsetSpec::End)?;
        let plan = Pass::new(self, client, None).run(&begins, &ends)?;
        let sum = |count: fn(&Counts) -> u64| plan.values().map(count).sum::<u64>();
        if self.dry_run || plan.is_empty() {
            return Ok(Plan { list: list(&plan), question: None, begins, ends });
        }
        if let missing @ 1.. = sum(|it| it.missing)
            && !self.skip_missing
        {
            return fail!(
                "nothing was sent, because {missing} of the dead letters have no copy of a record \
                 that is no longer in its topic, or their topic is deleted; pass --skip-missing \
                 to send the others"
            );
        }
        let mut names: Vec<String> = plan.keys().map(|(topic, _)| topic.clone()).collect();
        names.dedup();
        let (jobs, names) = (sum(|it| it.jobs), names.join(", "));
        let question =
            format!("Send {jobs} jobs to {names}? Every group that reads them gets them.");
        Ok(Plan { list: list(&plan), question: Some(question), begins, ends })
    }

    /// Carries out `plan`. Ends early, between two batches, once `is_stopped` returns true.
    pub fn send(
        &self,
        client: &mut Client,
        plan: &Plan,
        is_stopped: &dyn Fn() -> bool,
    ) -> Result<List> {
        let sending = (partition_io::producer(client, "the jobs' topics")?, is_stopped);
        Ok(list(&Pass::new(self, client, Some(sending)).run(&plan.begins, &plan.ends)?))
    }
}

/// The share group that records how far the dead letters of `group` were sent.
pub(super) fn progress_group(group: &str) -> String {
    format!("{group}.redrive")
}

fn list(totals: &Totals) -> List {
    let mut list = List::new(&["topic", "partition", "jobs", "duplicates", "missing"]);
    for ((topic, partition), Counts { jobs, duplicates, missing }) in totals.clone() {
        list.push([topic.into(), partition.into(), jobs.into(), duplicates.into(), missing.into()]);
    }
    list
}

/// One pass over the dead letters that were not sent yet, which counts them and may send them.
struct Pass<'a> {
    asked: &'a Redrive,
    client: &'a mut Client,
    /// The share group that records the progress.
    progress_group: String,
    /// `None` if the pass only counts.
    sending: Option<Sending<'a>>,
    totals: Totals,
    seen: HashSet<(i64, u64)>,
    /// Whether each topic that a dead letter has named still exists.
    exists: BTreeMap<String, bool>,
    /// What was last read from a job's topic.
    originals: ((String, i32), Fetched),
    /// The jobs of the next batch, with the offsets of their dead letters, and their partition.
    batch: ((String, i32), Vec<Record>),
    /// The offset that this pass last read from, or stored in, the progress group.
    stored: Option<i64>,
}

impl<'a> Pass<'a> {
    fn new(asked: &'a Redrive, client: &'a mut Client, sending: Option<Sending<'a>>) -> Self {
        let progress_group = progress_group(&asked.group);
        let (totals, seen, exists, originals, batch, stored) = Default::default();
        Self {
            asked,
            client,
            progress_group,
            sending,
            totals,
            seen,
            exists,
            originals,
            batch,
            stored,
        }
    }

    fn run(mut self, begins: &Offsets, ends: &Offsets) -> Result<Totals> {
        for (partition, &end) in ends {
            let begin = begins.get(partition).copied().unwrap_or(0);
            if begin < end {
                self.read_partition(partition, begin, end)?;
            }
        }
        Ok(self.totals)
    }

    fn read_partition(&mut self, letters: &(String, i32), begin: i64, end: i64) -> Result<()> {
        self.stored = self.progress(letters)?;
        let mut next = self.stored.unwrap_or(0).max(begin);
        if next >= end {
            return Ok(());
        }
        // Fails before anything is sent if the progress cannot be stored.
        self.send(letters, next)?;
        while next < end && !self.is_stopped() {
            let (topic, index) = letters;
            let fetched = partition_io::read(self.client, letters, next)?;
            if fetched.offsets.is_empty() {
                let why = format!("offset {next} of {topic}-{index} was just deleted; try again");
                return Err(why.into());
            }
            next = fetched.offsets.end;
            for record in fetched.records.into_iter().filter(|record| record.offset.0 < end) {
                let at = record.offset.0;
                let Some(letter) = DeadLetter::parse(record, &self.asked.group) else { continue };
                let source = letter.source.clone();
                let Some(mut job) = self.job_of(letter)? else { continue };
                job.offset.0 = at;
                let (target, jobs) = &self.batch;
                let bytes = jobs.iter().chain([&job]).map(size).sum::<usize>();
                let fits =
                    *target == source && jobs.len() < BATCH_JOBS_MAX && bytes <= BATCH_BYTES_MAX;
                if !fits && !jobs.is_empty() {
                    self.send(letters, at)?;
                }
                self.batch.0 = source;
                self.batch.1.push(job);
            }
        }
        self.send(letters, end)
    }

    /// Counts a dead letter, and returns its job unless that is a duplicate or is missing.
    fn job_of(&mut self, letter: DeadLetter) -> Result<Option<Record>> {
        let exists = self.topic_exists(&letter.source.0)?;
        let counts = self.totals.entry(letter.source.clone()).or_default();
        if self.seen.len() >= REMEMBERED_MAX {
            self.seen.clear();
        }
        if !self.seen.insert(letter.identity()) {
            counts.duplicates += 1;
            return Ok(None);
        }
        let ((topic, index), offset) = (letter.source.clone(), letter.offset);
        let is_enough =
            if self.sending.is_some() { letter.has_headers() } else { letter.has_copy() };
        let mut in_log = None;
        if exists && !is_enough {
            if self.originals.0 != letter.source || !self.originals.1.offsets.contains(&offset) {
                let fetched = partition_io::read(self.client, &letter.source, offset)?;
                self.originals = (letter.source.clone(), fetched);
            }
            in_log = self.originals.1.records.iter().find(|record| record.offset.0 == offset);
        }
        let job = letter.into_job(in_log).filter(|_| exists);
        if job.is_none() && self.sending.is_some() && !self.asked.skip_missing {
            return fail!(
                "offset {offset} of {topic}-{index} was just deleted, so its job is missing; \
                 pass --skip-missing to send the remaining dead letters"
            );
        }
        counts.jobs += u64::from(job.is_some());
        counts.missing += u64::from(job.is_none());
        Ok(job)
    }

    fn topic_exists(&mut self, topic: &str) -> Result<bool> {
        if let Some(exists) = self.exists.get(topic) {
            return Ok(*exists);
        }
        let exists = match self.client.topics(Some(&[topic.to_owned()])) {
            Ok(_) => true,
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => false,
            Err(error) => return Err(error.into()),
        };
        self.exists.insert(topic.to_owned(), exists);
        Ok(exists)
    }

    fn progress(&mut self, letters: &(String, i32)) -> Result<Option<i64>> {
        Ok(shares::starts(self.client, &self.progress_group)?.offsets.remove(letters))
    }

    /// Sends the batch, and records that the dead letters before `next` are done.
    fn send(&mut self, letters: &(String, i32), next: i64) -> Result<()> {
        let ((topic, index), mut jobs) = std::mem::take(&mut self.batch);
        if self.sending.is_some() && self.progress(letters)? != self.stored {
            let why = "another redrive of this group is running; try again when it has finished";
            return Err(why.into());
        }
        let is_stopped = self.is_stopped();
        let Some((producer, _)) = self.sending.as_mut().filter(|_| !is_stopped) else {
            return Ok(());
        };
        if !jobs.is_empty()
            && let Err(why) = partition_io::write(self.client, producer, (&topic, index), &jobs)
        {
            if !why.is(ErrorCode::MessageTooLarge) && !why.is(ErrorCode::RecordListTooLarge) {
                return fail!("{why}; the next run continues with this batch");
            }
            if jobs.len() > 1 {
                let rest = jobs.split_off(jobs.len() / 2);
                self.batch = ((topic.clone(), index), jobs);
                self.send(letters, rest[0].offset.0)?;
                self.batch = ((topic, index), rest);
                return self.send(letters, next);
            }
            if !self.asked.skip_too_large {
                return fail!(
                    "the job of the dead letter at offset {} of {}-{} is too large: {why}; raise \
                     the topic's max.message.bytes, or pass --skip-too-large",
                    jobs[0].offset.0,
                    letters.0,
                    letters.1
                );
            }
            jobs.clear();
            let counts = self.totals.entry((topic, index)).or_default();
            counts.jobs -= 1;
            counts.missing += 1;
        }
        let offsets = Offsets::from([(letters.clone(), next)]);
        shares::start_at(self.client, &self.progress_group, &offsets).map_err(|why| match jobs
            .len()
        {
            0 => why.after("cannot record the progress in "),
            sent => why
                .after(format!("the next run repeats {sent} jobs: cannot record the progress in ")),
        })?;
        self.stored = Some(next);
        Ok(())
    }

    fn is_stopped(&self) -> bool {
        self.sending.as_ref().is_some_and(|(_, is_stopped)| is_stopped())
    }
}

fn size(job: &Record) -> usize {
    let headers = job.headers.iter().flat_map(|(name, value)| value.iter().chain([name]));
    job.key.iter().chain(&job.value).chain(headers).map(bytes::Bytes::len).sum()
}
