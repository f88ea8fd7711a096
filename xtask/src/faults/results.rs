//! What a whole run of faults came to: its lines, and for the documents what was acknowledged and
//! lost in each mode of durability.

use std::fmt::Write;

use compat_tests::faults::power::Durability;
use compat_tests::faults::report::Report;

use super::Fault;
use crate::document::{self, Place};

/// The columns of the table, in its order.
const FAULTS: [Fault; 3] = [Fault::Kill, Fault::Power, Fault::Full];

/// The runs so far.
#[derive(Default)]
pub(super) struct Results {
    /// Includes the runs that ended without a report.
    pub(super) runs: usize,
    reports: Vec<(Fault, Durability, Report)>,
}

impl Results {
    /// Prints a report and keeps it; whether the run was passed. What is found in Apache Kafka is
    /// not ours to fix.
    pub(super) fn passed(
        &mut self,
        fault: Fault,
        durability: Durability,
        report: Result<Report, String>,
    ) -> bool {
        self.runs += 1;
        match report {
            Ok(report) => {
                println!("{report}");
                let passed = durability == Durability::AsShipped || report.complaints.is_empty();
                self.reports.push((fault, durability, report));
                passed
            }
            Err(error) => {
                println!("{error}");
                false
            }
        }
    }

    /// Whether Apache Kafka has lost something: else the judge has not shown that it can find it.
    pub(super) fn are_calibrated(&self) -> bool {
        self.reports
            .iter()
            .any(|(_, durability, report)| *durability == Durability::AsShipped && report.lost > 0)
    }

    /// Stores the lines of all runs under `name`.
    pub(super) fn keep(&self, name: &str, heading: &str) -> Result<(), String> {
        let lines: Vec<String> =
            self.reports.iter().map(|(.., report)| report.to_string()).collect();
        document::keep(name, &format!("{heading}\n\n```text\n{}\n```\n", lines.join("\n")))
    }

    /// Puts what they came to into the documents.
    pub(super) fn write(&self, heading: &str) -> Result<(), String> {
        document::write(Place::Faults, &format!("{heading}\n\n{}", self.table()))
    }

    fn table(&self) -> String {
        let rows: [(&str, &[Durability]); 3] = [
            ("`auto`, `fsync`", &[Durability::Auto, Durability::Fsync]),
            ("`page-cache`", &[Durability::PageCache]),
            ("Apache Kafka as it is shipped", &[Durability::AsShipped]),
        ];
        let mut table = "| records acknowledged | kill -9 | power loss | full disk |\n".to_owned();
        table.push_str("|---|---|---|---|\n");
        for (name, modes) in rows {
            let cells = FAULTS.map(|fault| self.cell(fault, modes));
            let _ = writeln!(table, "| {name} | {} |", cells.join(" | "));
        }
        table
    }

    fn cell(&self, fault: Fault, modes: &[Durability]) -> String {
        let seen = self.reports.iter().filter(|(of, mode, _)| *of == fault && modes.contains(mode));
        let reports: Vec<&Report> = seen.map(|(.., report)| report).collect();
        if reports.is_empty() {
            return "-".to_owned();
        }
        let acknowledged: usize = reports.iter().map(|report| report.acknowledged).sum();
        let lost: usize = reports.iter().map(|report| report.lost).sum();
        let oldest = reports.iter().filter_map(|report| report.oldest_lost).max();
        match (lost, oldest) {
            (0, _) => format!("{acknowledged}, none lost"),
            (_, Some(oldest)) => {
                let age = oldest.as_millis();
                format!("{acknowledged}, {lost} lost, the oldest after {age} ms")
            }
            (_, None) => format!("{acknowledged}, {lost} lost"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use compat_tests::broker::Kind;
    use std::time::Duration;

    fn report(kind: Kind, lost: usize, oldest_lost: Option<Duration>) -> Report {
        Report {
            kind,
            title: "power kept 1".to_owned(),
            fault: "power lost".to_owned(),
            back_after: Duration::ZERO,
            gaps: Vec::new(),
            acknowledged: 100,
            lost,
            oldest_lost,
            complaints: vec!["a complaint".to_owned()],
        }
    }

    #[test]
    fn modes_are_summed_up_and_losses_told_with_their_age() {
        let mut results = Results::default();
        let lost = |ms| Some(Duration::from_millis(ms));
        let clean = Report { complaints: Vec::new(), ..report(Kind::Gofka, 0, None) };
        assert!(results.passed(Fault::Power, Durability::Auto, Ok(clean.clone())));
        assert!(results.passed(Fault::Power, Durability::Fsync, Ok(clean)));
        let gofka = report(Kind::Gofka, 2, lost(7));
        assert!(!results.passed(Fault::Power, Durability::PageCache, Ok(gofka)));
        assert!(!results.are_calibrated());
        let kafka = report(Kind::Kafka, 5, lost(900));
        assert!(results.passed(Fault::Power, Durability::AsShipped, Ok(kafka)));
        assert!(results.are_calibrated());
        assert!(!results.passed(Fault::Kill, Durability::Fsync, Err("no broker".to_owned())));
        let table = results.table();
        let rows: Vec<&str> = table.lines().skip(2).collect();
        assert_eq!(rows[0], "| `auto`, `fsync` | - | 200, none lost | - |");
        assert_eq!(rows[1], "| `page-cache` | - | 100, 2 lost, the oldest after 7 ms | - |");
        assert!(rows[2].ends_with("| - | 100, 5 lost, the oldest after 900 ms | - |"));
    }
}
