//! Transactions of both versions, each with a record in every partition and a group's offset.
//!
//! **Invariant:** a consumer sees all of a committed transaction, nothing of an aborted one, and
//! all or nothing of any other. The same holds after a restore from a consistent backup.

mod producer;

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use gofka_client::name_of;

use super::cluster::{Cluster, committed_offset, create_topic, settle};
use super::reader::{follow, read, read_in};
use super::waiting::{LoadTime, pause_up_to, retry};
use crate::files::output;
use crate::links::RESTORED;
use producer::Producer;

pub(crate) const PAYMENTS: &str = "payments";
const PARTITIONS: i32 = 3;
const GROUP: &str = "billing";
const SETTINGS: [(&str, &str); 2] = [("internal.segment.bytes", "2000"), ("retention.ms", "-1")];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Committed,
    Aborted,
    /// The commit was sent, and not confirmed.
    Unknown,
}

pub(super) async fn run(time: LoadTime, has_backups: bool) -> Result<usize> {
    create_topic(PAYMENTS, PARTITIONS, &SETTINGS).await;
    let (outcomes, seen) = tokio::join!(transact(time), follow(PAYMENTS, 0, time));
    let outcomes = outcomes?;
    settle(time).await;

    check(Cluster::Original, &outcomes).await?;
    read(PAYMENTS, 0).await.check_seen(&seen)?;
    if has_backups {
        check_backup(&outcomes).await.context("in the restored cluster")?;
    }
    Ok(outcomes.len())
}

async fn transact(time: LoadTime) -> Result<Vec<Outcome>> {
    let is_version_2 = fastrand::bool();
    let mut producer = Producer::start(is_version_2).await;
    let mut outcomes = Vec::new();

    while !time.is_over() {
        let number = outcomes.len() as u64;
        let commits = fastrand::bool();
        let is_written = producer.write(number).await.is_ok();
        pause_up_to(if fastrand::u8(..12) == 0 { 10_000 } else { 600 }).await;

        // A few transactions end only because their producer starts again.
        let is_ended = is_written && fastrand::u8(..20) > 0;
        let is_confirmed = is_ended && producer.end(commits).await.is_ok();
        outcomes.push(match (is_ended && commits, is_confirmed) {
            (true, true) => Outcome::Committed,
            (true, false) => Outcome::Unknown,
            (false, _) => Outcome::Aborted,
        });

        if is_confirmed && fastrand::u8(..20) == 0 {
            producer.write_outside_a_transaction().await?;
        }
        if !is_confirmed || producer.needs_new_epoch {
            producer = Producer::start(is_version_2).await;
        }
    }
    Ok(outcomes)
}

async fn check(cluster: Cluster, outcomes: &[Outcome]) -> Result<()> {
    let mut visible = Vec::new();
    for index in 0..PARTITIONS {
        visible.push(read_in(cluster, PAYMENTS, index).await.numbers()?.into_values().collect());
    }
    compare(outcomes, &visible, committed_offset(cluster, GROUP, PAYMENTS, 0).await)
}

/// A backup has the transactions up to some time, which can be before the topic's creation.
async fn check_backup(outcomes: &[Outcome]) -> Result<()> {
    let list = async || Ok(Cluster::Restored.connect().await?.topics(None).await?);
    let topics = retry("reach the restored node", list).await;
    if !topics.iter().any(|topic| name_of(topic) == PAYMENTS) {
        return Ok(());
    }

    let restored = read_in(Cluster::Restored, PAYMENTS, 0).await;
    let (restored, original) = (restored.numbers()?, read(PAYMENTS, 0).await.numbers()?);
    ensure!(
        restored.iter().eq(original.iter().take(restored.len())),
        "partition 0 has {restored:?} of {original:?}"
    );

    if output(RESTORED).contains("NOT a consistent cut") {
        return Ok(());
    }
    let count = restored.values().last().map_or(0, |last| *last as usize + 1);
    check(Cluster::Restored, &outcomes[..count]).await
}

/// `visible` has the numbers of the transactions in each partition.
fn compare(outcomes: &[Outcome], visible: &[Vec<u64>], group_offset: i64) -> Result<()> {
    let anywhere: BTreeSet<u64> = visible.iter().flatten().copied().collect();
    for (number, outcome) in (0..).zip(outcomes) {
        let wrong = if anywhere.contains(&number) { Outcome::Aborted } else { Outcome::Committed };
        ensure!(*outcome != wrong, "a consumer does not see transaction {number} as {outcome:?}");
    }

    for (index, numbers) in visible.iter().enumerate() {
        ensure!(numbers.iter().eq(&anywhere), "partition {index} has {numbers:?} of {anywhere:?}");
    }

    let last = anywhere.last().map_or(-1, |number| *number as i64);
    ensure!(
        group_offset == last,
        "the group has the offset of transaction {group_offset}, not {last}"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_torn_lost_or_aborted_transaction_is_found() {
        let outcomes = [Outcome::Committed, Outcome::Aborted, Outcome::Unknown];
        assert!(compare(&outcomes, &[vec![0], vec![0]], 0).is_ok());
        assert!(compare(&outcomes, &[vec![0, 2], vec![0, 2]], 2).is_ok());

        assert!(compare(&outcomes, &[vec![0, 2], vec![0]], 2).is_err());
        assert!(compare(&outcomes, &[vec![2], vec![2]], 2).is_err());
        assert!(compare(&outcomes, &[vec![0, 1], vec![0, 1]], 1).is_err());
        assert!(compare(&outcomes, &[vec![0], vec![0]], 2).is_err());
    }
}
