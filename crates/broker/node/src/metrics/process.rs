//! The process's own metrics, under the names that every Prometheus client uses: read from
//! `/proc` at each scrape, so that they cost nothing in between. Elsewhere they are left out.

use std::fmt;
use std::fs;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

/// Collects the process metrics.
#[derive(Debug)]
pub(super) struct ProcessCollector;

/// What `/proc/self` says, in base units.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct ProcessMetrics {
    /// User and system time.
    cpu_seconds: f64,
    /// Resident set.
    resident_bytes: u64,
    /// Address space.
    virtual_bytes: u64,
    /// Since 1970.
    start_seconds: f64,
    /// Open file descriptors.
    open_fds: u64,
    /// Their limit.
    max_fds: u64,
    /// Threads.
    threads: u64,
}

impl ProcessMetrics {
    /// The metrics of this process; none where there is no `/proc`.
    fn read() -> Option<Self> {
        let stat = fs::read_to_string("/proc/self/stat").ok()?;
        let limits = rustix::process::getrlimit(rustix::process::Resource::Nofile);
        let mut metrics = Self::parse(&stat)?;
        metrics.start_seconds += boot_seconds().unwrap_or_default();
        metrics.open_fds = crate::platform::open_files().unwrap_or_default();
        metrics.max_fds = limits.current.unwrap_or(u64::MAX);
        Some(metrics)
    }

    /// Reads the fields behind the command, which may itself hold spaces and brackets.
    fn parse(stat: &str) -> Option<Self> {
        let fields: Vec<&str> = stat.get(stat.rfind(')')? + 1..)?.split_whitespace().collect();
        // `proc(5)` counts from 1 and the first field behind the command is its third.
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        let ticks = rustix::param::clock_ticks_per_second() as f64;
        Some(Self {
            cpu_seconds: (field(14)? + field(15)?) as f64 / ticks,
            threads: field(20)?,
            start_seconds: field(22)? as f64 / ticks,
            virtual_bytes: field(23)?,
            resident_bytes: field(24)? * rustix::param::page_size() as u64,
            ..Self::default()
        })
    }
}

fn boot_seconds() -> Option<f64> {
    let stat = fs::read_to_string("/proc/stat").ok()?;
    stat.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()
}

impl Collector for ProcessCollector {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        let Some(metrics) = ProcessMetrics::read() else { return Ok(()) };
        let cpu = ConstCounter::new(metrics.cpu_seconds);
        let help = "User and system CPU time in seconds";
        let metric =
            encoder.encode_descriptor("process_cpu_seconds", help, None, cpu.metric_type())?;
        cpu.encode(metric)?;
        let gauges = [
            (
                "process_resident_memory_bytes",
                "Resident memory size in bytes",
                metrics.resident_bytes as f64,
            ),
            (
                "process_virtual_memory_bytes",
                "Virtual memory size in bytes",
                metrics.virtual_bytes as f64,
            ),
            (
                "process_start_time_seconds",
                "Start time of the process in seconds since the Unix epoch",
                metrics.start_seconds,
            ),
            ("process_open_fds", "Open file descriptors", metrics.open_fds as f64),
            ("process_max_fds", "Maximum number of open file descriptors", metrics.max_fds as f64),
            ("process_threads", "Threads", metrics.threads as f64),
        ];
        for (name, help, value) in gauges {
            let gauge = ConstGauge::new(value);
            gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_counted_behind_a_command_with_spaces_and_brackets() {
        let behind = (3..=52).map(|n| n.to_string()).collect::<Vec<_>>().join(" ");
        let metrics = ProcessMetrics::parse(&format!("7 (a ) b) {behind}")).unwrap();
        assert_eq!(metrics.threads, 20);
        assert_eq!(metrics.virtual_bytes, 23);
        assert_eq!(metrics.resident_bytes, 24 * rustix::param::page_size() as u64);
    }

    #[test]
    fn this_process_has_metrics() {
        let metrics = ProcessMetrics::read().unwrap();
        assert!(metrics.resident_bytes > 0 && metrics.open_fds > 2 && metrics.threads > 0);
        assert!(metrics.start_seconds > 1.6e9);
    }
}
