//! `gofka topic trim`: deletes the oldest records of a topic (KIP-107).

use std::collections::BTreeMap;

use clap::Args;
use gofka_admin::offset_spec::past_offset;
use gofka_admin::{List, OffsetSpec, Result, check_operation, clock, fail, first_errors, offsets};
use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, Offsets, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};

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
            self.delete(client, &topics, &new_starts)?;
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

    fn delete(
        &self,
        client: &mut Client,
        topics: &[MetadataResponseTopic],
        starts: &Offsets,
    ) -> Result<()> {
        let name = &self.name;
        let request = |led: BTreeMap<&str, Vec<i32>>| {
            let partitions = led.into_values().flatten().filter_map(|index| {
                let offset = *starts.get(&(name.clone(), index))?;
                Some(
                    DeleteRecordsPartition::default()
                        .with_partition_index(index)
                        .with_offset(offset),
                )
            });
            let topic = DeleteRecordsTopic::default().with_name(topic(name));
            let topics = vec![topic.with_partitions(partitions.collect())];
            DeleteRecordsRequest::default().with_topics(topics).with_timeout_ms(CHANGE_MS)
        };
        let codes = |response: &DeleteRecordsResponse| {
            response.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).collect()
        };
        let responses = client.send_to_leaders(topics, 2, request, codes)?;
        if responses.iter().flat_map(codes).any(|code| code == ErrorCode::PolicyViolation.code()) {
            return fail!(
                "topic {name} is only compacted and cannot be trimmed; first set \
                 cleanup.policy=compact,delete (POLICY_VIOLATION)"
            );
        }
        let results = responses.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions);
        first_errors(results.map(|result| {
            let what = format!("{name}-{}", result.partition_index);
            check_operation(Operation::Delete, &what, result.error_code, None)
        }))
    }
}
