//! `gofka topic trim`: deletes the oldest records of a topic (KIP-107).

use clap::Args;
use gofka_admin::offset_spec::past_offset;
use gofka_admin::{List, OffsetSpec, Result, clock, fail, offsets, trim};
use gofka_client::Offsets;
use gofka_client::blocking::Client;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use crate::{Output, Stop, confirm};

#[derive(Args, Debug)]
pub(crate) struct Trim {
    /// The topic name
    name: String,
    /// The first record to keep in each partition
    ///
    /// An offset, a time (2026-01-31, 2026-01-31T12:00:00Z or @SECONDS), an age (7d), -N to keep
    /// the last N records, or end to delete all records.
    #[arg(long, value_name = "OFFSET|TIME", allow_negative_numbers = true)]
    #[arg(value_parser = past_offset)]
    before: OffsetSpec,
    /// Only these partitions
    #[arg(short, long = "partition", value_name = "N,...", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Only show how many records would be deleted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation; required when there is no terminal
    #[arg(short, long)]
    yes: bool,
}

impl Trim {
    pub(crate) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let name = &self.name;
        let mut topics = client.topics(Some(std::slice::from_ref(name)))?;
        if topics.iter().any(|topic| topic.is_internal) {
            return fail!("{name} is an internal topic and cannot be trimmed");
        }
        offsets::choose(&mut topics, &self.partitions)?;
        let old_starts = offsets::resolve(client, &topics, OffsetSpec::Beginning)?;
        let new_starts = self.new_starts(client, &topics)?;
        let mut list =
            List::new(&["topic", "partition", "old_start_offset", "new_start_offset", "records"]);
        let mut total = 0;
        for (partition, old) in &old_starts {
            let new = new_starts.get(partition).map_or(*old, |new| *new.max(old));
            total += new - old;
            let (topic, index) = (name.as_str().into(), partition.1.into());
            list.push([topic, index, (*old).into(), new.into(), (new - old).into()]);
        }
        if !self.dry_run && total > 0 {
            confirm::deletion(self.yes, || {
                Ok(format!("Permanently delete {total} records from {name}?"))
            })?;
            trim::delete_before(client, &topics, &new_starts)?;
        }
        output.print(&list)
    }

    /// Resolves `--before`. A position after the end is probably a typing error, and would delete
    /// everything.
    fn new_starts(&self, client: &mut Client, topics: &[MetadataResponseTopic]) -> Result<Offsets> {
        const ALL: &str = "use --before end to delete all records";
        let now = clock::now();
        let starts = offsets::resolve(client, topics, self.before.at(now))?;
        match self.before {
            OffsetSpec::At(offset) if starts.values().all(|start| *start < offset) => {
                fail!("offset {offset} is past the end of every selected partition; {ALL}")
            }
            OffsetSpec::Since(time_ms) if time_ms > now.0 => {
                fail!("the time of --before is in the future; {ALL}")
            }
            _ => Ok(starts),
        }
    }
}
