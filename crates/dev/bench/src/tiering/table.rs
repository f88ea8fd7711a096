//! The table of results: medians with their ranges, the ratios within each round, and which side
//! was better.

use clap::ValueEnum;

use super::Benchmark;
use crate::report::{cell, sorted};

const HEAD: &str = "\
| Benchmark | Measurement | Rounds | Gofka | Compared with | Its value | Ratio | Result |
|---|---|---|---|---|---|---|---|
";

/// Which values are the better ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Better {
    Lower,
    Higher,
}

/// One measurement, with a value for each round.
pub(super) struct Row {
    measurement: String,
    values: Vec<f64>,
    comparison: Option<Comparison>,
}

struct Comparison {
    with: &'static str,
    values: Vec<f64>,
    better: Better,
}

impl Row {
    pub(super) fn new(measurement: &str, values: &[f64]) -> Self {
        let (measurement, values) = (measurement.to_owned(), values.to_vec());
        Self { measurement, values, comparison: None }
    }

    /// Compares each value with the one that `with` had in the same round.
    pub(super) fn beside(self, with: &'static str, values: &[f64], better: Better) -> Self {
        Self { comparison: Some(Comparison { with, values: values.to_vec(), better }), ..self }
    }

    fn cells(&self) -> [String; 7] {
        let values = sorted(self.values.iter().copied());
        let compared = self.comparison.as_ref().map(|other| {
            let ratios = sorted(self.values.iter().zip(&other.values).map(|(own, of)| own / of));
            let others = sorted(other.values.iter().copied());
            let result = outcome(&ratios, other.better).to_owned();
            [other.with.to_owned(), cell(&others, 2), cell(&ratios, 2), result]
        });
        let [with, other, ratio, result] = compared.unwrap_or_default();
        let (measurement, rounds) = (self.measurement.clone(), values.len().to_string());
        [measurement, rounds, cell(&values, 2), with, other, ratio, result]
    }
}

/// It is a tie unless the same side was better in every round.
fn outcome(ratios: &[f64], better: Better) -> &'static str {
    let is_always_lower = ratios.iter().all(|ratio| *ratio < 1.0);
    if !is_always_lower && !ratios.iter().all(|ratio| *ratio > 1.0) {
        "tie"
    } else if is_always_lower == (better == Better::Lower) {
        "win"
    } else {
        "loss"
    }
}

/// The lines of the benchmark `name`.
pub(super) fn lines(name: &str, rows: &[Row]) -> String {
    let lines = rows.iter().map(|row| format!("| `{name}` | {} |\n", row.cells().join(" | ")));
    lines.collect::<Vec<_>>().concat()
}

/// The table with the lines of `new`, and the lines of all other benchmarks from `old`.
pub(super) fn merged(old: &str, new: &str) -> String {
    let mut table = HEAD.to_owned();
    for benchmark in Benchmark::value_variants() {
        let start = format!("| `{}` |", benchmark.name());
        let source = if new.contains(&start) { new } else { old };
        table.extend(source.split_inclusive('\n').filter(|line| line.starts_with(&start)));
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comparison_is_judged_by_the_ratios_within_each_round() {
        for (values, better, expected) in [
            ([2.0, 12.0, 130.0], Better::Lower, "loss"),
            ([2.0, 12.0, 130.0], Better::Higher, "win"),
            ([0.5, 12.0, 130.0], Better::Lower, "tie"),
            ([0.5, 9.0, 90.0], Better::Lower, "win"),
        ] {
            let row = Row::new("CPU", &values).beside("plain", &[1.0, 10.0, 100.0], better);
            let [.., result] = row.cells();
            assert_eq!(result, expected);
        }
    }

    #[test]
    fn new_lines_replace_only_those_of_their_benchmark() {
        let of = |name, value| lines(name, &[Row::new("time", &[value])]);
        let old = format!("heading\n\n{HEAD}{}{}", of("latency", 1.0), of("restore", 2.0));
        let table = merged(&merged(&old, &of("restore", 3.0)), &of("transfer", 4.0));
        let expected = [HEAD, &of("transfer", 4.0), &of("latency", 1.0), &of("restore", 3.0)];
        assert_eq!(table, expected.concat());
        assert!(table.lines().all(|line| line.matches('|').count() == 9), "{table}");
    }
}
