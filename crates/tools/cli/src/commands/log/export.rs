//! `gofka log export`: copies the partitions of a stopped broker for another cluster.
//!
//! The storage layer rewrites the data and ensures that nothing is lost or overwritten. This crate
//! does not depend on that layer, so it is passed in as [`Prepare`].

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::Args;
use gofka_admin::{List, fail};
use gofka_core::exported::Exported;
use gofka_core::ids::{Offset, TopicPartition};
use gofka_core::topic_name::is_internal;

use crate::{Output, Stop, progress, say};

/// Finds the `wanted` partitions in the directories `from`, and their destinations in `to`.
pub type Prepare = fn(
    from: &[PathBuf],
    to: &[PathBuf],
    wanted: &dyn Fn(&TopicPartition) -> bool,
) -> Result<Export, String>;

/// A prepared export.
pub struct Export {
    /// The partitions in the order in which they are to be copied.
    pub partitions: Vec<TopicPartition>,
    /// The log start offsets of those partitions that have records in tiered storage. `None` if the
    /// source has no metadata that tells.
    pub tiered_starts: Option<BTreeMap<TopicPartition, Offset>>,
    /// Whether a broker will find the exported partitions when it starts.
    pub is_in_place: bool,
    /// Copies the partition with this index.
    pub copy: Box<dyn Fn(usize) -> Result<Exported, String>>,
}

#[derive(Args, Debug)]
pub(crate) struct ExportArgs {
    /// Export only this topic; can be repeated [default: all topics except Kafka's internal topics]
    #[arg(long = "topic", value_name = "NAME", value_delimiter = ',')]
    topics: Vec<String>,
    /// Export only this partition of the topic; can be repeated
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',')]
    #[arg(requires = "topics")]
    partitions: Vec<i32>,
    /// The source: all log directories of the stopped broker
    #[arg(long = "log.dirs", alias = "log.dir", value_name = "DIR,...", value_delimiter = ',')]
    #[arg(default_value = "./gofka-data")]
    from: Vec<PathBuf>,
    /// The destination: a new directory, or all log directories of the target broker. The target
    /// broker must be stopped, and must already have the topics
    #[arg(long, value_name = "DIR,...", value_delimiter = ',', required = true)]
    to: Vec<PathBuf>,
    /// Export tiered topics too, without the records that are only in the object store
    #[arg(long)]
    local_only: bool,
}

impl Export {
    /// Fails if a partition has records in tiered storage, which the export does not read.
    fn check_not_tiered(&self) -> Result<(), String> {
        let tiered = self.tiered_starts.iter().flatten();
        let topics: BTreeSet<&str> = tiered.map(|(it, _)| it.topic.as_str()).collect();
        if topics.is_empty() {
            return Ok(());
        }
        fail!(
            "nothing was exported, because the export reads only the disk, and these topics have \
             records in the object store: {}; copy them with a consumer, or pass --local-only to \
             export the records that are on the disk",
            Vec::from_iter(topics).join(", ")
        )
    }

    /// Says which records the copy of `partition` lacks, or may lack, if it begins at `start`.
    fn report_missing(&self, partition: &TopicPartition, start: Offset) {
        match self.tiered_starts.as_ref().map(|starts| starts.get(partition)) {
            Some(Some(first)) if *first < start => say(&format!(
                "{partition}: offsets {first} to {} are only in the object store, and were not \
                 exported",
                start.plus(-1)
            )),
            None if start > Offset::ZERO => say(&format!(
                "{partition} begins at offset {start} on the disk; if the topic uses tiered \
                 storage, the earlier records were not exported"
            )),
            _ => {}
        }
    }
}

impl ExportArgs {
    pub(crate) fn run(&self, output: Output, prepare: Prepare) -> Result<(), Stop> {
        let export = prepare(&self.from, &self.to, &|it| self.wants(it))?;
        let partitions = &export.partitions;
        self.check_found(partitions)?;
        if !self.local_only {
            export.check_not_tiered()?;
        }
        let mut list = List::new(&[
            "topic",
            "partition",
            "log_start_offset",
            "log_end_offset",
            "bytes",
            "committed",
            "aborted",
            "folder",
        ]);
        let mut result = Ok(());
        for (index, partition) in progress::over("partitions", partitions.iter()).enumerate() {
            let Exported { folder, start, end, bytes, committed, aborted, was_there } =
                match (export.copy)(index) {
                    Ok(exported) => exported,
                    Err(why) => {
                        result = Err(why);
                        break;
                    }
                };
            export.report_missing(partition, start);
            if was_there {
                say(&format!("{} already contains the same data", folder.display()));
            }
            list.push([
                partition.topic.as_str().into(),
                partition.partition.0.into(),
                start.0.into(),
                end.0.into(),
                bytes.into(),
                committed.into(),
                aborted.into(),
                folder.display().to_string().into(),
            ]);
        }
        if !list.is_empty() {
            output.print(&list)?;
        }
        result?;
        say(if export.is_in_place {
            "export finished; restart the target broker"
        } else {
            "export finished; next, create the topics on the target broker and stop it. In its log \
             directory, replace each partition directory with the exported directory of the same \
             name, but keep the existing partition.metadata file"
        });
        Ok(())
    }

    fn wants(&self, partition: &TopicPartition) -> bool {
        let topic = partition.topic.as_str();
        if self.topics.is_empty() {
            return !is_internal(topic);
        }
        let is_chosen =
            self.partitions.is_empty() || self.partitions.contains(&partition.partition.0);
        is_chosen && self.topics.iter().any(|wanted| wanted == topic)
    }

    /// Fails if a requested topic or partition was not found.
    fn check_found(&self, found: &[TopicPartition]) -> Result<(), String> {
        let from: Vec<String> = self.from.iter().map(|dir| dir.display().to_string()).collect();
        let from = from.join(" or ");
        if let Some(topic) = self.topics.iter().find(|topic| is_internal(topic)) {
            return fail!(
                "{topic} is an internal topic and cannot be exported; move group offsets with \
                 gofka group export and gofka group import"
            );
        }
        let topics: BTreeSet<&str> = found.iter().map(|it| it.topic.as_str()).collect();
        let missing = self.topics.iter().find(|topic| !topics.contains(topic.as_str()));
        if let Some(topic) = missing {
            return fail!("found no matching partition of topic {topic} in {from}");
        }
        for wanted in &self.partitions {
            if !found.iter().any(|it| it.partition.0 == *wanted) {
                return fail!("partition {wanted} was not found in {from}");
            }
        }
        if found.is_empty() { fail!("found no partitions in {from}") } else { Ok(()) }
    }
}
