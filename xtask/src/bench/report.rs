//! The table that a benchmark prints: median, smallest and largest of each measurement, the
//! ratio between the two brokers and the ratio between equal runs, what was to be reached and
//! whether it was.

use compat_tests::broker::Kind;

use super::benchmark::{Benchmark, Goal, Row};

/// Every value seen.
pub(super) struct Report {
    benchmarks: Vec<&'static Benchmark>,
    values: Vec<(Kind, Id, f64)>,
}

/// A row: the name of its benchmark, its key.
type Id = (&'static str, &'static str);

impl Report {
    pub(super) fn new(benchmarks: &[&'static Benchmark]) -> Self {
        Self { benchmarks: benchmarks.to_vec(), values: Vec::new() }
    }

    /// What one run of `benchmark` has seen.
    pub(super) fn add(
        &mut self,
        kind: Kind,
        benchmark: &'static Benchmark,
        seen: Vec<(&'static str, f64)>,
    ) {
        for (key, value) in seen {
            assert!(
                benchmark.rows.iter().any(|row| row.key == key),
                "{}: no row {key}",
                benchmark.name
            );
            self.values.push((kind, (benchmark.name, key), value));
        }
    }

    /// The table in Markdown.
    pub(super) fn table(&self) -> String {
        let mut text = "| | mode | Gofka | Apache Kafka 4.4.0 | Gofka : Kafka | Gofka : Gofka | \
                        to reach | reached |\n|---|---|---|---|---|---|---|---|\n"
            .to_owned();
        for benchmark in &self.benchmarks {
            for row in benchmark.rows {
                text += &self.line(benchmark, row);
            }
        }
        text
    }

    fn line(&self, benchmark: &Benchmark, row: &Row) -> String {
        let id = (benchmark.name, row.key);
        let (gofka, kafka) = (self.of(Kind::Gofka, id), self.of(Kind::Kafka, id));
        let ratio = ratio(median(&gofka), median(&kafka));
        let reached = match row.goal.reached(&gofka, &kafka) {
            Some(true) => "yes",
            Some(false) => "**no**",
            None => "",
        };
        let cells = [
            row.name,
            benchmark.mode.name(),
            &cell(&gofka),
            &cell(&kafka),
            &ratio.map_or_else(|| "-".to_owned(), |ratio| format!("{ratio:.2}")),
            &if row.goal.is_about_the_worst() { "-".to_owned() } else { self.noise(id) },
            &row.goal.text(),
            reached,
        ];
        format!("| {} |\n", cells.join(" | "))
    }

    /// How far the first and the last run of a round, both Gofka's, were apart at most: a ratio
    /// nearer to 1 than this is no difference.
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
        let mut values: Vec<f64> = mine.map(|(_, _, value)| *value).collect();
        values.sort_by(f64::total_cmp);
        values
    }
}

impl Goal {
    fn text(self) -> String {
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

    /// Where one run gives many values, pairs of them are not runs.
    fn is_about_the_worst(self) -> bool {
        matches!(self, Self::WorstMost(_) | Self::WorstMostAndRatio(..))
    }

    /// Whether Gofka's values reach it, or their ratio to Kafka's, smallest first; nothing where
    /// there are none.
    fn reached(self, gofka: &[f64], kafka: &[f64]) -> Option<bool> {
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

fn cell(sorted: &[f64]) -> String {
    match (median(sorted), sorted.first(), sorted.last()) {
        (Some(median), Some(least), Some(most)) => format!("{median:.2} ({least:.2}-{most:.2})"),
        _ => "-".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_noise_is_the_worst_pair_of_equal_runs() {
        let mut report = Report::new(&[]);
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
