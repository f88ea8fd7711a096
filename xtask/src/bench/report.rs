//! The table that a benchmark prints: median, smallest and largest of each measurement, the
//! ratio between the two brokers and the ratio between equal runs, the floor, the goal and whether
//! it was reached. Further rows show the steal time, and the runs that fell behind their rate or
//! were left out. `docs/design/performance/results.md` explains the columns.

use compat_tests::broker::Kind;

use super::benchmark::{Benchmark, Goal, Row};
use super::run::Outcome;

/// Every value seen.
#[derive(Default)]
pub(super) struct Report {
    /// The arguments before and after `--only NAME` that repeat a benchmark.
    arguments: (&'static str, String),
    values: Vec<(Kind, Id, f64)>,
    floors: Vec<(Id, f64)>,
    /// For each run that fell behind, by the name of its benchmark, the share of the rate it kept.
    behind: Vec<(Kind, &'static str, f64)>,
    left_out: Vec<(Kind, &'static str, String)>,
}

/// A row: the name of its benchmark, its key.
type Id = (&'static str, &'static str);

/// If this text changes, `--write` drops all rows that were stored under the old text.
const HEAD: &str = "\
| arguments | | mode | Gofka | Apache Kafka 4.4.0 | Gofka : Kafka | Gofka : Gofka | floor \
| to reach | reached |
|---|---|---|---|---|---|---|---|---|---|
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
        self.behind.extend(outcome.behind.map(|kept| (kind, name, kept)));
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
            for line in rows.chain(self.remarks(benchmark.name)) {
                text.extend([first.take().unwrap_or_else(|| "| ".to_owned()), line]);
            }
        }
        text
    }

    fn line(&self, benchmark: &Benchmark, row: &Row) -> String {
        let id = (benchmark.name, row.key);
        let (gofka, kafka) = (self.of(Kind::Gofka, id), self.of(Kind::Kafka, id));
        let ratio = ratio(median(&gofka), median(&kafka));
        let is_behind = |kind| !self.kept(kind, benchmark.name).is_empty();
        let marked = |kind, values: &[f64]| match cell(values, 2) {
            cell if is_behind(kind) => format!("{cell} behind"),
            cell => cell,
        };
        let reached = match row.goal.reached(&gofka, &kafka) {
            // A broker that is behind gets larger requests, which cost less.
            Some(is_reached) if !is_reached || is_behind(Kind::Gofka) => "**no**",
            // Kafka has not done the same work, often because its warm-up was too short.
            Some(_) if row.goal.is_a_ratio() && is_behind(Kind::Kafka) => "in doubt",
            Some(_) => "yes",
            None => "",
        };
        let cells = [
            row.name.to_owned(),
            benchmark.mode.name().to_owned(),
            marked(Kind::Gofka, &gofka),
            marked(Kind::Kafka, &kafka),
            ratio.map_or_else(|| "-".to_owned(), |ratio| format!("{ratio:.2}")),
            if row.goal.is_about_the_worst() { "-".to_owned() } else { self.noise(id) },
            self.floor(id),
            row.goal.text(),
            reached.to_owned(),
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

    /// The shares of their rate that the runs which fell behind have kept, smallest first.
    fn kept(&self, kind: Kind, name: &str) -> Vec<f64> {
        let mine = self.behind.iter().filter(|(k, n, _)| *k == kind && *n == name);
        sorted(mine.map(|(_, _, kept)| *kept))
    }

    /// Rows about the runs themselves, where there is something to say of either broker.
    fn remarks(&self, name: &'static str) -> impl Iterator<Item = String> {
        let row = |what: &str, of: &dyn Fn(Kind) -> Option<String>| {
            let [gofka, kafka] = [Kind::Gofka, Kind::Kafka].map(of);
            (gofka.is_some() || kafka.is_some()).then(|| {
                let (gofka, kafka) = (gofka.unwrap_or_default(), kafka.unwrap_or_default());
                format!("| *{what}* | | {gofka} | {kafka} | | | | | |\n")
            })
        };
        let stolen = |kind| {
            let shares = self.of(kind, (name, STOLEN));
            (!shares.is_empty()).then(|| cell(&shares, 1))
        };
        let behind = |kind| {
            let kept = self.kept(kind, name);
            let least = kept.first()? * 100.0;
            Some(format!("{}, the slowest at {least:.0} % of the rate", kept.len()))
        };
        let left_out = |kind| {
            let found = self.left_out.iter().find(|(k, n, _)| *k == kind && *n == name);
            found.map(|(_, _, why)| why.clone())
        };
        let rows = [
            row("steal time, %", &stolen),
            row("runs that fell behind", &behind),
            row("left out", &left_out),
        ];
        rows.into_iter().flatten()
    }

    /// The largest ratio between Gofka's runs in two consecutive rounds. A ratio to Kafka that is
    /// closer to 1 than this is noise.
    fn noise(&self, id: Id) -> String {
        let mine = self.values.iter().filter(|(k, i, _)| *k == Kind::Gofka && *i == id);
        let values: Vec<f64> = mine.map(|(_, _, value)| *value).collect();
        let ratios = values
            .chunks_exact(2)
            .filter(|pair| pair.iter().all(|value| *value > 0.0))
            .map(|p| p[0] / p[1]);
        let furthest = ratios.max_by(|a, b| a.ln().abs().total_cmp(&b.ln().abs()));
        furthest.map_or_else(|| "-".to_owned(), |ratio| format!("{ratio:.2}"))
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

impl Goal {
    pub(super) fn text(self) -> String {
        match self {
            Self::None => String::new(),
            Self::Most(limit) => format!("<= {limit}"),
            Self::Least(limit) => format!(">= {limit}"),
            Self::Between(least, most) => format!("{least} to {most}"),
            Self::RatioMost(limit) => format!("ratio <= {limit}"),
            Self::RatioLeast(limit) => format!("ratio >= {limit}"),
            Self::WorstMost(limit) => format!("worst <= {limit}"),
            Self::WorstMostAndRatio(limit, ratio) => {
                format!("worst <= {limit}, ratio of the worst <= {ratio}")
            }
        }
    }

    fn is_a_ratio(self) -> bool {
        matches!(self, Self::RatioMost(_) | Self::RatioLeast(_) | Self::WorstMostAndRatio(..))
    }

    /// Where one run gives many values, pairs of them are not runs.
    fn is_about_the_worst(self) -> bool {
        matches!(self, Self::WorstMost(_) | Self::WorstMostAndRatio(..))
    }

    /// Whether Gofka's values, or their ratio to Kafka's, reach the goal. The values are sorted,
    /// smallest first. Returns `None` if there is no goal or no value.
    pub(super) fn reached(self, gofka: &[f64], kafka: &[f64]) -> Option<bool> {
        let (value, worst) = (median(gofka), gofka.last().copied());
        let ratio = ratio(value, median(kafka));
        match self {
            Self::None => None,
            Self::Most(limit) => value.map(|value| value <= limit),
            Self::Least(limit) => value.map(|value| value >= limit),
            Self::Between(least, most) => value.map(|value| (least..=most).contains(&value)),
            Self::RatioMost(limit) => ratio.map(|ratio| ratio <= limit),
            Self::RatioLeast(limit) => ratio.map(|ratio| ratio >= limit),
            Self::WorstMost(limit) => worst.map(|worst| worst <= limit),
            Self::WorstMostAndRatio(limit, most) => {
                let ratio = self::ratio(worst, kafka.last().copied())?;
                worst.map(|worst| worst <= limit && ratio <= most)
            }
        }
    }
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
    use crate::bench::benchmark::{Mode, Repeat, row};

    const PACED: Benchmark = Benchmark {
        name: "paced",
        short: false,
        repeat: Repeat::Twice,
        mode: Mode::PageCache,
        measure: |_| Ok(()),
        rows: &[row("p99", "p99", Goal::Most(2.0))],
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
            table[2].starts_with("| `--cluster --only paced --seconds 5` | p99 |"),
            "{table:?}"
        );
        assert!(table[2].ends_with("| 0.25 | - | 0.025 (0.025-0.025) | <= 2 | yes |"), "{table:?}");
        assert!(table[3].starts_with("| | *steal time, %* | | 3.0 (3.0-3.0) |  |"), "{table:?}");
        assert!(table.iter().all(|line| line.matches('|').count() == 11), "{table:?}");
    }

    #[test]
    fn a_run_that_fell_behind_is_marked_and_reaches_nothing() {
        let behind = |value| Outcome { behind: Some(0.7), ..p99(value) };
        let table = lines(behind(1.0), p99(4.0));
        assert!(table[2].contains("1.00) behind | 4.00 (4.00-4.00) |"), "{table:?}");
        assert!(table[2].ends_with("| **no** |"), "{table:?}");
        assert!(table[3].contains("fell behind* | | 1, the slowest at 70 % of the rate |  |"));
        assert!(lines(p99(1.0), behind(4.0))[2].ends_with("| yes |"));
    }

    #[test]
    fn a_ratio_to_a_kafka_that_fell_behind_proves_nothing() {
        const RATIO: Benchmark =
            Benchmark { rows: &[row("p99", "p99", Goal::RatioMost(0.5))], ..PACED };
        let cases = [(1.0, None, "yes"), (1.0, Some(0.7), "in doubt"), (3.0, Some(0.7), "**no**")];
        for (ours, behind, verdict) in cases {
            let mut report = Report::default();
            report.add(Kind::Gofka, &RATIO, p99(ours));
            report.add(Kind::Kafka, &RATIO, Outcome { behind, ..p99(4.0) });
            let line = report.line(&RATIO, &RATIO.rows[0]);
            assert!(line.ends_with(&format!("| {verdict} |\n")), "{line}");
        }
    }

    #[test]
    fn a_broker_that_is_left_out_is_named_with_the_reason() {
        let table = lines(p99(1.0), Outcome { left_out: Some("why".into()), ..Outcome::default() });
        assert!(table[3].starts_with("| | *left out* | |  | why |"), "{table:?}");
    }

    #[test]
    fn the_noise_is_the_worst_pair_of_equal_runs() {
        let mut report = Report::default();
        for value in [1.0, 1.1, 2.0, 1.0, 1.0, 0.0] {
            report.values.push((Kind::Gofka, ("start", "cpu"), value));
            report.values.push((Kind::Kafka, ("start", "cpu"), 7.0));
        }
        assert_eq!(report.noise(("start", "cpu")), "2.00");
        assert_eq!(report.noise(("start", "memory")), "-");
    }

    #[test]
    fn the_median_of_an_even_count_lies_between_the_middle_two() {
        assert_eq!(median(&[1.0, 2.0, 4.0, 9.0]), Some(3.0));
        assert_eq!(median(&[1.0, 2.0, 9.0]), Some(2.0));
        assert_eq!(median(&[]), None);
    }

    #[test]
    fn a_goal_looks_at_the_values_or_at_the_ratio() {
        let check = |goal: Goal, gofka: &[f64], kafka: &[f64], expected| {
            assert_eq!(goal.reached(gofka, kafka), expected, "{goal:?}");
        };
        check(Goal::None, &[1.0], &[1.0], None);
        check(Goal::Most(2.0), &[1.0, 2.0, 3.0], &[], Some(true));
        check(Goal::Least(2.0), &[1.9], &[], Some(false));
        check(Goal::Between(0.9, 1.1), &[1.0], &[], Some(true));
        check(Goal::Between(0.9, 1.1), &[0.8], &[], Some(false));
        check(Goal::RatioMost(0.25), &[9.0], &[45.0], Some(true));
        check(Goal::RatioLeast(5.0), &[8.0], &[2.0], Some(false));
        check(Goal::RatioLeast(5.0), &[9.0], &[], None);
        check(Goal::WorstMost(2.0), &[1.0, 1.0, 3.0], &[9.0], Some(false));
        check(Goal::WorstMostAndRatio(2.0, 0.5), &[1.0, 2.0], &[1.0, 4.0], Some(true));
        check(Goal::WorstMostAndRatio(2.0, 0.5), &[1.0, 2.0], &[1.0, 3.0], Some(false));
        check(Goal::WorstMostAndRatio(2.0, 0.5), &[1.0, 2.0], &[], None);
    }
}
