//! The positions of the pages before and after a page of records.
//!
//! A position has an offset for each partition, as in `0:17,1:40`.

use std::collections::BTreeMap;
use std::ops::Range;

use gofka_admin::Result;
use serde_json::Value;

use super::request::invalid;
use super::scan::Ranges;

type Position = BTreeMap<i32, i64>;

pub(super) fn parse(text: &str) -> Result<Position> {
    let pair = |pair: &str| {
        let (partition, offset) = pair.split_once(':')?;
        Some((partition.parse().ok()?, offset.parse().ok()?))
    };
    let position = text.split(',').map(pair).collect::<Option<_>>();
    position.ok_or_else(|| invalid("the position of a page must have the form 0:17,1:40"))
}

/// Narrows the `whole` ranges of a topic to the `count` offsets before `position`.
pub(super) fn before(whole: &mut Ranges, position: &Position, count: usize) {
    for (partition, range) in whole {
        range.end =
            position.get(partition).map_or(range.start, |at| range.end.min(*at).max(range.start));
        range.start = range.start.max(range.end - count as i64);
    }
}

/// Narrows them to the offsets from `position` on.
pub(super) fn after(whole: &mut Ranges, position: &Position) {
    for (partition, range) in whole {
        range.start =
            position.get(partition).map_or(range.start, |at| range.start.max(*at).min(range.end));
    }
}

/// What a page has read.
pub(super) struct Shown<'a> {
    /// The ranges of the topic.
    pub(super) whole: &'a Ranges,
    /// Those that were read for the page.
    pub(super) window: &'a Ranges,
    /// The partitions whose window has no record, because of compaction or transaction markers.
    pub(super) empty: &'a [i32],
    /// Whether the page has the last records of the window, and not the first.
    pub(super) is_last: bool,
}

impl Shown<'_> {
    /// The positions at which the page with `records` begins and ends. Each is `None` if the topic
    /// has nothing beyond it.
    pub(super) fn neighbours(&self, records: &[Value]) -> [Option<String>; 2] {
        let mut covered = Ranges::new();
        for (partition, window) in self.window {
            let own = records.iter().filter(|record| record["partition"] == *partition);
            let offsets: Vec<i64> = own.filter_map(|record| record["offset"].as_i64()).collect();
            let range = match (self.empty.contains(partition), self.is_last) {
                (true, _) => window.clone(),
                (_, true) => offsets.iter().min().map_or(window.end, |first| *first)..window.end,
                (_, false) => {
                    window.start..offsets.iter().max().map_or(window.start, |last| last + 1)
                }
            };
            covered.insert(*partition, range);
        }
        let edges: [fn(&Range<i64>) -> i64; 2] = [|range| range.start, |range| range.end];
        edges.map(|edge| {
            let has_more =
                covered.iter().any(|(it, range)| self.whole.get(it).map(edge) != Some(edge(range)));
            let pairs =
                covered.iter().map(|(partition, range)| format!("{partition}:{}", edge(range)));
            has_more.then(|| pairs.collect::<Vec<_>>().join(","))
        })
    }
}
