//! Finds what only the records of both clusters can show: old records that are deleted only here,
//! and transactions that a forced cut-over has aborted while the source has committed them.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

use gofka_client::Client;
use gofka_core::ids::{Offset, PartitionIndex};
use gofka_mirror::State;
use gofka_mirror::local_state::{AbortedTransaction, Differences};
use gofka_mirror::source_state::{SourceState, Unread};
use gofka_raft::image::PartitionId;

use super::peers::{self, Ask};
use super::problem::Problem;
use super::reports::LogReport;
use super::run::Run;
use super::source::{EARLIEST, STABLE, list_offsets};

/// Remembers how the source has ended transactions, so that their records are fetched only once.
#[derive(Default)]
pub(super) struct LogComparer {
    /// Whether the transaction that begins at this offset was committed.
    outcomes: HashMap<(PartitionId, Offset), bool>,
}

impl LogComparer {
    pub(super) async fn compare(
        &mut self,
        run: &Run,
        client: &mut Client,
        source: &SourceState,
    ) -> Result<Differences, Problem> {
        let image = run.image();
        let mut topics = Vec::new();
        for (topic, copy) in image.mirrored_topics(&run.name) {
            let Some(found) = source.topic(topic.name.as_str()) else { continue };
            let Ok(offsets) = &found.offsets else { continue };
            let is_of_interest = match &copy.state {
                State::Stopped(ends) => {
                    found.is_readable
                        && offsets.iter().zip(ends).any(|(theirs, end)| theirs.end > *end)
                }
                State::Sealing(_) | State::Failed(_) => false,
                _ => true,
            };
            if is_of_interest && copy.is_replaced_by(found.id) != Some(true) {
                topics.push((topic, copy, offsets));
            }
        }
        let names: Vec<_> = topics.iter().map(|(topic, ..)| topic.name.to_string()).collect();
        let mut leaders = BTreeSet::new();
        for (topic, ..) in &topics {
            leaders.extend(topic.partitions.iter().filter_map(|partition| partition.leader));
        }
        let mut logs = HashMap::new();
        for leader in leaders {
            let reply = peers::call::<Vec<LogReport>>(run, leader, Ask::Logs(names.clone())).await;
            logs.extend(reply.into_iter().flatten().map(|log| (log.partition, log)));
        }
        let mut differences = Differences::default();
        for ((topic, copy, offsets), name) in topics.into_iter().zip(names) {
            for (index, offsets) in offsets.iter().enumerate().take(topic.partitions.len()) {
                let log = logs.get(&(topic.id, PartitionIndex(index as i32)));
                let deleted = match (&copy.state, log) {
                    (State::Stopped(ends), Some(log)) if !log.aborted.is_empty() => {
                        let copied = offsets.start..ends[index];
                        let ended = self.ended(run, client, &name, log, copied).await?;
                        differences.aborted.entry(name.clone()).or_default().extend(ended);
                        None
                    }
                    (State::Stopped(_), _) => None,
                    (_, Some(log)) if log.start <= offsets.start => None,
                    (_, Some(log)) => deleted(run, client, &name, log).await?.map(Ok),
                    (_, None) => Some(Err(Unread::temporary(format!(
                        "partition {index} has no leader here"
                    )))),
                };
                if let Some(deleted) = deleted {
                    differences.deleted.insert(name, deleted);
                    break;
                }
            }
        }
        Ok(differences)
    }

    /// Those of the transactions that the cut-over has aborted in `log` which the source has ended.
    /// The source still has the offsets `copied`.
    async fn ended(
        &mut self,
        run: &Run,
        client: &mut Client,
        topic: &str,
        log: &LogReport,
        copied: Range<Offset>,
    ) -> Result<Vec<AbortedTransaction>, Problem> {
        let partition = log.partition.1.0;
        let mut ended = Vec::new();
        for (producer, first) in log.aborted.iter().copied() {
            let key = (log.partition, first);
            let from = first.max(copied.start);
            if !self.outcomes.contains_key(&key) && from < copied.end {
                let (leader, stable) = offset_at(run, client, topic, partition, STABLE).await?;
                if stable > from {
                    let name = (topic.to_owned(), partition);
                    let fetched = client.node(leader).await?.fetch_one(&name, from.0, true).await?;
                    let aborted = fetched.aborted.unwrap_or_default();
                    if !fetched.records.is_empty() {
                        let is_aborted =
                            aborted.iter().any(|(id, start)| *id == producer && *start <= from);
                        self.outcomes.insert(key, !is_aborted);
                    }
                }
            }
            if let Some(&is_committed_at_source) = self.outcomes.get(&key) {
                let offsets = first..copied.end;
                ended.push(AbortedTransaction {
                    partition,
                    producer,
                    offsets,
                    is_committed_at_source,
                });
            }
        }
        Ok(ended)
    }
}

/// The offsets below the start of `log` that the source has, and that have not expired. Each
/// cluster deletes expired records at its own time.
async fn deleted(
    run: &Run,
    client: &mut Client,
    topic: &str,
    log: &LogReport,
) -> Result<Option<(i32, Range<Offset>)>, Problem> {
    if log.is_full {
        return Ok(None);
    }
    let index = log.partition.1.0;
    let kept_since =
        log.retention_ms.map(|retention| run.now().0.saturating_sub_unsigned(retention));
    let time = kept_since.filter(|time| *time >= 0).unwrap_or(EARLIEST);
    let (_, first) = offset_at(run, client, topic, index, time).await?;
    Ok((Offset::ZERO..log.start).contains(&first).then_some((index, first..log.start)))
}

/// The leader of a partition at the source, and its offset at `timestamp`.
async fn offset_at(
    run: &Run,
    client: &mut Client,
    topic: &str,
    index: i32,
    timestamp: i64,
) -> Result<(i32, Offset), Problem> {
    let unknown = || Problem(format!("the source does not report the offsets of {topic}-{index}"));
    let topics = run.metadata(client, Some(vec![topic.to_owned()])).await?.topics;
    let partition = topics.first().and_then(|topic| topic.partitions.get(index as usize));
    let leader = partition.ok_or_else(unknown)?.leader_id.0;
    let offsets =
        list_offsets(client.node(leader).await?, &[(topic.to_owned(), index)], timestamp).await?;
    Ok((leader, offsets.into_values().next().ok_or_else(unknown)?))
}
