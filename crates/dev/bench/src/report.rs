//! The table that a benchmark prints: median, smallest and largest of each measurement, the
//! ratio between the two brokers, and the floor. Further rows
//! show the steal time, and the runs that were left out.
//! `docs/design/performance/benchmarks.md` explains the columns.

use compat_tests::broker::Kind;

use super::benchmark::{Benchmark, Row};
use super::run::Outcome;

/// Every value seen.
#[derive(Default)]
pub(super) struct Report {
    /// The arguments before and after `--only NAME` that repeat a benchmark.
    arguments: (&'static str, String),
    values: Vec<(Kind, Id, f64)>,
    floors: Vec<(Id, f64)>,
    left_out: Vec<(Kind, &'static str, String)>,
}

/// A row: the name of its benchmark, its key.
type Id = (&'static str, &'static str);

/// If this text changes, `--write` drops all rows that were stored under the old text.
const HEAD: &str = "\
| Arguments | Workload | Measurement | Mode | Gofka | Apache Kafka 4.4.0 | Gofka : Kafka | Floor |
|---|---|---|---|---|---|---|---|
";
/// The key of a row that each benchmark has.
const STOLEN: &str = "stolen";

impl Report {
    pub(super) fn new(before: &'static str, after: String) -> Self {
        Self { arguments: (before, after), ..Self::default() }
    }

    /// Adds the outcome of one run of `benchmark`.
    pub(super) fn add(&mut self, kind: Kind, benchmark: &'static Benchmark, outcome: Outcome) {
        let name = benchmark.name;
        let id = |key| {
            assert!(benchmark.rows.iter().any(|row| row.key == key), "{name}: no row {key}");
            (name, key)
        };
        self.values.extend(outcome.values.into_iter().map(|(key, value)| (kind, id(key), value)));
        self.floors.extend(outcome.floors.into_iter().map(|(key, value)| (id(key), value)));
        self.left_out.extend(outcome.left_out.map(|why| (kind, name, why)));
        self.values.extend(outcome.stolen.map(|share| (kind, (name, STOLEN), share * 100.0)));
    }

    /// The table in Markdown.
    pub(super) fn table_of(&self, benchmarks: &[&Benchmark]) -> String {
        let (before, after) = &self.arguments;
        let mut text = HEAD.to_owned();
        for benchmark in benchmarks {
            let mut first = Some(format!("| `{before}--only {}{after}` ", benchmark.name));
            let rows = benchmark.rows.iter().map(|row| self.line(benchmark, row));
            for line in rows.chain(self.remarks(benchmark)) {
                text.extend([first.take().unwrap_or_else(|| "| ".to_owned()), line]);
            }
        }
        text
    }

    fn line(&self, benchmark: &Benchmark, row: &Row) -> String {
        let id = (benchmark.name, row.key);
        let (gofka, kafka) = (self.of(Kind::Gofka, id), self.of(Kind::Kafka, id));
        let ratio = ratio(median(&gofka), median(&kafka));
        let cells = [
            benchmark.workload.to_owned(),
            row.name.to_owned(),
            benchmark.mode.name().to_owned(),
            cell(&gofka, 2),
            cell(&kafka, 2),
            ratio.map_or_else(|| "-".to_owned(), |ratio| format!("{ratio:.2}")),
            self.floor(id),
        ];
        format!("| {} |\n", cells.join(" | "))
    }

    fn floor(&self, id: Id) -> String {
        let floors = sorted(self.floors.iter().filter(|(i, _)| *i == id).map(|(_, value)| *value));
        match floors.first() {
            None => String::new(),
            // A round trip takes hundredths of a millisecond.
            Some(least) => cell(&floors, if *least < 0.1 { 3 } else { 2 }),
        }
    }

    /// Rows about the runs themselves, where there is something to say of either broker.
    fn remarks(&self, benchmark: &Benchmark) -> impl Iterator<Item = String> {
        let Benchmark { name, workload, .. } = *benchmark;
        let row = |what: &str, of: &dyn Fn(Kind) -> Option<String>| {
            let [gofka, kafka] = [Kind::Gofka, Kind::Kafka].map(of);
            (gofka.is_some() || kafka.is_some()).then(|| {
                let (gofka, kafka) = (gofka.unwrap_or_default(), kafka.unwrap_or_default());
                format!("| {workload} | *{what}* | | {gofka} | {kafka} | | |\n")
            })
        };
        let stolen = |kind| {
            let shares = self.of(kind, (name, STOLEN));
            (!shares.is_empty()).then(|| cell(&shares, 1))
        };
        let left_out = |kind| {
            let found = self.left_out.iter().find(|(k, n, _)| *k == kind && *n == name);
            found.map(|(_, _, why)| why.clone())
        };
        let rows = [row("steal time, %", &stolen), row("left out", &left_out)];
        rows.into_iter().flatten()
    }

    /// The values of one row, smallest first.
    fn of(&self, kind: Kind, id: Id) -> Vec<f64> {
        let mine = self.values.iter().filter(|(k, i, _)| *k == kind && *i == id);
        sorted(mine.map(|(_, _, value)| *value))
    }
}

pub(super) fn sorted(values: impl Iterator<Item = f64>) -> Vec<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values
}

fn ratio(ours: Option<f64>, theirs: Option<f64>) -> Option<f64> {
    let theirs = theirs.filter(|theirs| *theirs > 0.0)?;
    ours.map(|ours| ours / theirs)
}

pub(super) fn median(sorted: &[f64]) -> Option<f64> {
    let middle = sorted.len() / 2;
    let upper = sorted.get(middle)?;
    if sorted.len() % 2 == 1 {
        Some(*upper)
    } else {
        Some(f64::midpoint(sorted[middle - 1], *upper))
    }
}

pub(super) fn cell(sorted: &[f64], decimals: usize) -> String {
    match (median(sorted), sorted.first(), sorted.last()) {
        (Some(median), Some(least), Some(most)) => {
            format!("{median:.decimals$} ({least:.decimals$}-{most:.decimals$})")
        }
        _ => "-".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::benchmark::{Mode, Repeat, row};

    const PACED: Benchmark = Benchmark {
        name: "paced",
        workload: "load",
        repeat: Repeat::Twice,
        mode: Mode::PageCache,
        measure: |_| Ok(()),
        rows: &[row("p99", "p99")],
    };

    /// The lines of the table after a run of each broker.
    fn lines(gofka: Outcome, kafka: Outcome) -> Vec<String> {
        let mut report = Report::new("--cluster ", " --seconds 5".to_owned());
        report.add(Kind::Gofka, &PACED, gofka);
        report.add(Kind::Kafka, &PACED, kafka);
        report.table_of(&[&PACED]).lines().map(str::to_owned).collect()
    }

    fn p99(value: f64) -> Outcome {
        Outcome { values: vec![("p99", value)], ..Outcome::default() }
    }

    #[test]
    fn a_benchmark_has_its_arguments_its_floor_and_the_steal_time() {
        let gofka = Outcome { floors: vec![("p99", 0.025)], stolen: Some(0.03), ..p99(1.0) };
        let table = lines(gofka, p99(4.0));
        assert!(
            table[2].starts_with("| `--cluster --only paced --seconds 5` | load | p99 |"),
            "{table:?}"
        );
        assert!(table[2].ends_with("| 0.25 | 0.025 (0.025-0.025) |"), "{table:?}");
        assert!(
            table[3].starts_with("| | load | *steal time, %* | | 3.0 (3.0-3.0) |  |"),
            "{table:?}"
        );
        assert!(table.iter().all(|line| line.matches('|').count() == 9), "{table:?}");
    }

    #[test]
    fn a_broker_that_is_left_out_is_named_with_the_reason() {
        let table = lines(p99(1.0), Outcome { left_out: Some("why".into()), ..Outcome::default() });
        assert!(table[3].starts_with("| | load | *left out* | |  | why |"), "{table:?}");
    }

    #[test]
    fn the_median_of_an_even_count_lies_between_the_middle_two() {
        assert_eq!(median(&[1.0, 2.0, 4.0, 9.0]), Some(3.0));
        assert_eq!(median(&[1.0, 2.0, 9.0]), Some(2.0));
        assert_eq!(median(&[]), None);
    }
}
