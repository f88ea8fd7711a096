//! Checks whether any readable record follows an offset. Transaction markers and aborted records
//! also occupy offsets. Clients never receive them, and most commit the offset after the last
//! record received, so a group that has read everything would otherwise always show lag.

use std::collections::BTreeMap;

use gofka_client::blocking::Client;
use gofka_client::fetch::FetchOptions;
use gofka_client::{Offsets, PartitionName};
use gofka_core::time::TimestampMs;

use crate::Result;
use crate::range_reader::{Event, OPEN_END, RangeReader};

/// The maximum number of fetches per partition.
const ROUNDS: usize = 10;
const OPTIONS: FetchOptions = FetchOptions {
    is_committed: true,
    round_bytes: 16 << 20,
    partition_bytes: (4 << 10)..=(4 << 10),
    not_retried: &[],
};

type Times = BTreeMap<PartitionName, TimestampMs>;

/// The offset of the next record that consumers receive from each of these offsets on; if there is
/// none, the end of the committed data.
pub fn next_records(client: &mut Client, from: &Offsets) -> Result<Offsets> {
    Ok(look(client, from, ROUNDS)?.0)
}

/// The first timestamp of the batch with the next record from each of these offsets on, if there is
/// such a record and this user may read it.
pub(crate) fn next_timestamps(client: &mut Client, from: &Offsets) -> Result<Times> {
    // A round may return only one partition's large batch.
    Ok(look(client, from, ROUNDS + from.len())?.1)
}

fn look(client: &mut Client, from: &Offsets, mut rounds: usize) -> Result<(Offsets, Times)> {
    let mut names: Vec<String> = from.keys().map(|(name, _)| name.clone()).collect();
    names.dedup();
    let ranges = from.iter().map(|(name, offset)| (name.clone(), *offset..OPEN_END)).collect();
    let mut reader = RangeReader::new(client.topics(Some(&names))?, ranges, OPTIONS);
    let mut times = Times::new();
    reader.run(client, &mut |event| {
        match event {
            Event::Batch(name, batch, range) => {
                times.insert(name.clone(), batch.header.first_timestamp());
                range.end = range.start;
            }
            Event::RoundEnded(_) => rounds -= 1,
        }
        Ok(rounds > 0)
    })?;
    Ok((reader.ranges.into_iter().map(|(name, range)| (name, range.start)).collect(), times))
}
