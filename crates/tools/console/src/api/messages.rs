//! One page of a topic's records: the first ones from a position, or the newest ones.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use gofka_admin::{OffsetSpec, Result};
use gofka_filter::Decoder;
use serde::Deserialize;
use serde_json::{Value, json};

use super::decoding::{Decoders, Decoding, Schemas};
use super::paging::{self, Shown};
use super::request::{ClientSettings, invalid};
use super::scan::{Flow, Scan, Scanned, Sink};

/// The number of records returned if the request gives no count.
const RECORDS_DEFAULT: usize = 50;
/// The maximum number of records in a response.
pub(super) const RECORDS_MAX: usize = 1_000;
/// The maximum size of the records in a response. A single record may be larger.
pub(super) const RESPONSE_BYTES_MAX: usize = 8 << 20;
/// The timeout for reading all records of a page.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// The records that a page asks for.
#[derive(Deserialize)]
pub(crate) struct PageQuery {
    topic: String,
    /// `None` for all partitions.
    partition: Option<i32>,
    /// A position as `gofka consume --from` takes it; by default the newest records.
    from: Option<String>,
    /// The maximum number of records.
    count: Option<usize>,
    /// The `older` of another page, which replaces `from`.
    before: Option<String>,
    /// The `newer` of another page, which replaces `from`.
    after: Option<String>,
    key_as: Option<Decoder>,
    value_as: Option<Decoder>,
}

/// Parses the `from` of a request.
pub(super) fn position(from: &str) -> Result<OffsetSpec> {
    from.trim().parse().map_err(|why| invalid(format!("from: {why}")))
}

/// The number of records that a request gets if it asks for `count`.
pub(super) fn limited(count: Option<usize>) -> usize {
    count.unwrap_or(RECORDS_DEFAULT).clamp(1, RECORDS_MAX)
}

/// Records in timestamp order: the first ones from an offset, or the last ones of a topic.
pub(crate) fn page(
    settings: &ClientSettings,
    schemas: Schemas,
    query: &PageQuery,
) -> Result<Value> {
    let count = limited(query.count);
    let from = match query.from.as_deref().map(position).transpose()? {
        None => OffsetSpec::Last(count as i64),
        Some(OffsetSpec::Last(last)) => OffsetSpec::Last(last.min(count as i64)),
        Some(other) => other,
    };
    let decoders = Decoders { key: query.key_as, value: query.value_as };
    let decoding = Decoding::new(schemas, &query.topic, decoders);
    let mut scan = Scan::new(settings, decoding, &query.topic, query.partition)?;
    scan.start_at(OffsetSpec::Beginning)?;
    let whole = scan.ranges.clone();
    match (&query.before, &query.after) {
        (Some(position), _) => paging::before(&mut scan.ranges, &paging::parse(position)?, count),
        (_, Some(position)) => paging::after(&mut scan.ranges, &paging::parse(position)?),
        (None, None) => {
            scan.open.clear();
            scan.start_at(from)?;
        }
    }
    let is_last =
        query.before.is_some() || (query.after.is_none() && matches!(from, OffsetSpec::Last(_)));
    let window = scan.ranges.clone();
    let with_records = scan.ranges.values().filter(|range| !range.is_empty()).count();
    let partition_bytes_max = RESPONSE_BYTES_MAX / with_records.max(1);
    let ends = scan.ranges.iter().map(|(index, range)| (*index, range.end));
    let partitions =
        ends.map(|(index, end)| (index, PartitionRecords { end, ..Default::default() }));
    let partitions = partitions.collect();
    let mut page = Page { count, is_last, partition_bytes_max, partitions, ..Page::default() };
    let is_complete = scan.run(&mut page, READ_TIMEOUT)?;
    let is_empty = |it: &i32| {
        is_complete && page.partitions[it].read == 0 && !scan.unreadable.contains_key(it)
    };
    let empty: Vec<i32> = window.keys().copied().filter(is_empty).collect();
    let found = page.partitions.into_values().flat_map(|kept| kept.records);
    let mut found = by_time(found.map(|(record, _)| record).collect());
    if is_last {
        found.drain(..found.len().saturating_sub(count));
    }
    found.truncate(count);
    let [older, newer] =
        Shown { whole: &whole, window: &window, empty: &empty, is_last }.neighbours(&found);
    Ok(json!({
        "records": found,
        "older": older,
        "newer": newer,
        "cut": page.is_cut || !is_complete,
        "open": scan.open,
        "unreadable": scan.unreadable,
    }))
}

/// Merges the records of all partitions by time. The records of one partition keep their order,
/// since producers may give any times.
pub(super) fn by_time(mut records: Vec<Value>) -> Vec<Value> {
    records.sort_by_key(|record| record["offset"].as_i64());
    let mut latest = BTreeMap::new();
    let timed = records.into_iter().map(|record| {
        let latest = latest.entry(record["partition"].as_i64()).or_insert(i64::MIN);
        *latest = record["timestamp"].as_i64().unwrap_or(i64::MIN).max(*latest);
        (*latest, record)
    });
    let mut timed: Vec<(i64, Value)> = timed.collect();
    timed.sort_by_key(|(time, _)| *time);
    timed.into_iter().map(|(_, record)| record).collect()
}

/// Collects the records of a page.
#[derive(Default)]
struct Page {
    /// The maximum number of records per partition.
    count: usize,
    /// Whether to keep the newest records rather than the oldest if not all fit.
    is_last: bool,
    partition_bytes_max: usize,
    partitions: BTreeMap<i32, PartitionRecords>,
    /// The number of records in `partitions`.
    len: usize,
    /// The size of the records in `partitions`.
    bytes: usize,
    /// Whether some records did not fit.
    is_cut: bool,
}

/// The records of one partition that go into the response.
#[derive(Default)]
struct PartitionRecords {
    /// The offset at which reading ends.
    end: i64,
    /// Each record with its size.
    records: VecDeque<(Value, usize)>,
    bytes: usize,
    read: usize,
    /// Whether the last record was dropped, so that a later one would leave a gap.
    is_closed: bool,
}

impl Page {
    /// Drops records until all partitions together fit into a response: the oldest ones from a page
    /// of the newest records, and otherwise the newest ones.
    fn trim(&mut self) {
        let time = |entry: Option<&(Value, usize)>| entry.and_then(|it| it.0["timestamp"].as_i64());
        while self.bytes > RESPONSE_BYTES_MAX && self.len > 1 {
            let all = self.partitions.values_mut().filter(|it| !it.records.is_empty());
            let kept = if self.is_last {
                all.min_by_key(|it| time(it.records.front()))
            } else {
                all.max_by_key(|it| time(it.records.back()))
            };
            let Some(kept) = kept else { return };
            let dropped =
                if self.is_last { kept.records.pop_front() } else { kept.records.pop_back() };
            let bytes = dropped.map_or(0, |(_, bytes)| bytes);
            kept.bytes -= bytes;
            kept.is_closed = !self.is_last;
            self.bytes -= bytes;
            self.len -= 1;
            self.is_cut = true;
        }
    }
}

impl Sink for Page {
    fn take(&mut self, scanned: &Scanned<'_>, decoding: &mut Decoding) -> Flow {
        let kept = self.partitions.entry(scanned.partition).or_default();
        if kept.is_closed {
            return Flow::SkipPartition;
        }
        let (record, bytes) = scanned.to_json(decoding);
        kept.read += 1;
        let is_done = kept.read == self.count || record["offset"] == kept.end - 1;
        kept.records.push_back((record, bytes));
        kept.bytes += bytes;
        self.bytes += bytes;
        self.len += 1;
        while self.is_last && kept.bytes > self.partition_bytes_max && kept.records.len() > 1 {
            let dropped = kept.records.pop_front().map_or(0, |(_, bytes)| bytes);
            kept.bytes -= dropped;
            self.bytes -= dropped;
            self.len -= 1;
            self.is_cut = true;
        }
        let is_full = !self.is_last && kept.bytes >= self.partition_bytes_max;
        self.is_cut |= is_full && !is_done;
        self.trim();
        if is_full || is_done { Flow::SkipPartition } else { Flow::Continue }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_limit_applies_to_all_partitions_together() {
        let bytes = RESPONSE_BYTES_MAX / 2;
        for (is_last, expected) in [(false, [0, 1]), (true, [3, 4])] {
            let partition = |index: i32| {
                let records = VecDeque::from([(json!({ "timestamp": index }), bytes)]);
                (index, PartitionRecords { records, bytes, ..PartitionRecords::default() })
            };
            let partitions = (0..5).map(partition).collect();
            let mut page =
                Page { is_last, partitions, len: 5, bytes: 5 * bytes, ..Page::default() };
            page.trim();
            assert!(page.is_cut);
            page.partitions.retain(|_, kept| !kept.records.is_empty());
            assert_eq!(page.partitions.into_keys().collect::<Vec<_>>(), expected);
        }
    }
}
