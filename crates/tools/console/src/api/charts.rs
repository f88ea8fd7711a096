//! Combines the last hour of samples from several nodes into the web console's charts.
//!
//! Rates are summed, and the p99 is the maximum over the nodes.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_core::trace::{SAMPLE_MS, SAMPLES_MAX, Sample, Stage};
use serde::Serialize;

/// The maximum number of groups in a chart: as many as colours can distinguish.
const GROUPS_MAX: usize = 7;

/// A value for each step, where one is known.
type Values<T> = Vec<Option<T>>;

/// A group and its lag values, each with a flag for whether partitions are missing from it.
type Lags = (Arc<str>, Values<(i64, bool)>);

/// All time series. They share the same steps, oldest first.
#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Charts {
    /// When the last step ends, in ms since 1970.
    end_ms: i64,
    step_ms: i64,
    /// This and the next two fields are rates per second.
    bytes_in: Values<f64>,
    bytes_out: Values<f64>,
    requests: Values<f64>,
    /// The p99 of each stage, in stage order.
    p99_us: Vec<(&'static str, Values<u32>)>,
    /// The groups that were furthest behind.
    lags: Vec<Lags>,
}

impl Charts {
    /// Builds the charts from each node's samples, which are ordered oldest first.
    pub(super) fn of(nodes: &[Vec<Sample>], now_ms: i64) -> Self {
        let end_ms = end(nodes).unwrap_or(now_ms);
        let mut steps = vec![Vec::new(); SAMPLES_MAX];
        for sample in nodes.iter().flatten().filter(|sample| sample.time_ms <= end_ms) {
            let age = end_ms.abs_diff(sample.time_ms) / SAMPLE_MS as u64;
            if let Some(step) = steps.iter_mut().nth_back(age as usize) {
                step.push(sample);
            }
        }
        let rate = |count: fn(&Sample) -> u64| {
            let of_node = |it: &&Sample| count(it) as f64 * 1_000.0 / it.span_ms.max(1) as f64;
            let sums = steps.iter().map(|step| step.iter().map(of_node).reduce(|a, b| a + b));
            sums.map(|sum| sum.map(|sum| (sum * 100.0).round() / 100.0)).collect()
        };
        let p99 = |stage: Stage| {
            let of_node = |it: &&Sample| it.p99_us.get(stage.name()).copied();
            (stage.name(), steps.iter().map(|step| step.iter().filter_map(of_node).max()).collect())
        };
        Self {
            end_ms,
            step_ms: SAMPLE_MS,
            bytes_in: rate(|sample| sample.bytes_in),
            bytes_out: rate(|sample| sample.bytes_out),
            requests: rate(|sample| sample.requests),
            p99_us: Stage::ALL.map(p99).into(),
            lags: lags(&steps),
        }
    }
}

/// The last step, ignoring one that some nodes have not started: its sums would be too low.
fn end(nodes: &[Vec<Sample>]) -> Option<i64> {
    let ends = || nodes.iter().filter_map(|samples| Some(samples.last()?.time_ms));
    Some(ends().min()?.max(ends().max()?.saturating_sub(SAMPLE_MS)))
}

fn lags(steps: &[Vec<&Sample>]) -> Vec<Lags> {
    let mut most = BTreeMap::<&Arc<str>, i64>::new();
    for found in steps.iter().flatten().flat_map(|sample| &sample.lags) {
        let most = most.entry(&found.group).or_default();
        *most = found.lag.max(*most);
    }
    let mut groups: Vec<_> = most.into_iter().collect();
    groups.sort_by_key(|(_, most)| Reverse(*most));
    groups.truncate(GROUPS_MAX);
    // By name, so that a line keeps its colour.
    groups.sort();
    let line = |group: &Arc<str>| {
        // Two nodes may both report a group that has just changed coordinator.
        let at = |step: &Vec<&Sample>| {
            let its = step.iter().flat_map(|it| &it.lags).filter(|it| it.group == *group);
            its.map(|it| (it.lag, it.is_partial)).max()
        };
        (group.clone(), steps.iter().map(at).collect())
    };
    groups.into_iter().map(|(group, _)| line(group)).collect()
}

#[cfg(test)]
mod tests {
    use gofka_core::trace::GroupLag;

    use super::*;

    fn sample(step: i64, span_ms: u64, bytes_in: u64, sync_us: u32) -> Sample {
        let p99_us = [("sync".to_owned(), sync_us)].into();
        Sample { time_ms: step * SAMPLE_MS, span_ms, bytes_in, p99_us, ..Sample::default() }
    }

    fn last<T>(values: &[T]) -> &[T] {
        assert_eq!(values.len(), SAMPLES_MAX);
        &values[SAMPLES_MAX - 3..]
    }

    #[test]
    fn rates_are_added_and_the_highest_p99_is_taken() {
        let one =
            vec![sample(1, 10_000, 9, 9), sample(998, 10_000, 50, 7), sample(1_000, 2_000, 6, 1)];
        let two = vec![sample(1_000, 4_000, 40, 8), sample(1_001, 1_000, 99, 99)];
        let charts = Charts::of(&[one, two, Vec::new()], 0);
        assert_eq!(charts.end_ms, 1_000 * SAMPLE_MS, "the last that both have");
        assert_eq!(last(&charts.bytes_in), [Some(5.0), None, Some(13.0)]);
        assert_eq!(charts.bytes_in.iter().flatten().count(), 2, "the first is too old");
        let (stage, p99) = &charts.p99_us[Stage::Sync as usize];
        assert_eq!((*stage, last(p99)), ("sync", &[Some(7), None, Some(8)][..]));
    }

    #[test]
    fn a_node_whose_clock_is_behind_hides_no_other() {
        let nodes = [vec![sample(i64::MIN / SAMPLE_MS, 0, 1, 1)], vec![sample(1_000, 1, 1, 1)]];
        assert_eq!(Charts::of(&nodes, 0).end_ms, 999 * SAMPLE_MS);
        assert_eq!(Charts::of(&[], 77).end_ms, 77);
    }

    #[test]
    fn the_groups_that_were_furthest_behind_have_lines() {
        let lag =
            |lag: i64| GroupLag { group: format!("g{lag}").into(), lag, is_partial: lag == 9 };
        let early = Sample { lags: vec![lag(9)], ..sample(1, 1, 0, 0) };
        let late = Sample { lags: (0..9).map(lag).collect(), ..sample(2, 1, 0, 0) };
        let lags = Charts::of(&[vec![early, late]], 0).lags;
        let groups: Vec<&str> = lags.iter().map(|(group, _)| &**group).collect();
        assert_eq!(groups, ["g3", "g4", "g5", "g6", "g7", "g8", "g9"]);
        assert_eq!(last(&lags[6].1), [None, Some((9, true)), None]);
    }
}
