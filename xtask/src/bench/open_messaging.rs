//! The works of OpenMessaging's benchmark (github.com/openmessaging/benchmark) with one topic, one
//! producer and one consumer of the Java client: 1 or 16 partitions, 100 or 1,024 bytes without a
//! key, `acks=all`, linger 1 ms. The lists of one node and of three have the same entries.

use super::fixed_rate::{Java, Rate};

/// Its `workloads/1-topic-*` with the settings of `driver-kafka/kafka-latency.yaml`.
pub(super) const fn at_its_rate(partitions: u64, size: u64) -> Java {
    Java {
        rate: Rate::OfTheTail,
        size,
        partitions,
        linger_ms: 1,
        batch_bytes: 128 << 10,
        groups: 1,
        commits_each_poll: true,
    }
}

/// Its `workloads/max-rate-1-topic-*` with those of `driver-kafka/kafka-throughput.yaml`.
pub(super) const fn at_most(partitions: u64, size: u64) -> Java {
    Java { rate: Rate::Most, batch_bytes: 1 << 20, ..at_its_rate(partitions, size) }
}

/// The benchmark of a work at its rate, which `$on` measures; with goals for p99 and memory.
macro_rules! tail {
    ($name:literal, $on:path, $partitions:literal, $size:literal) => {
        tail!($name, $on, $partitions, $size, Goal::None, Goal::None)
    };
    ($name:literal, $on:path, $partitions:literal, $size:literal, $p99:expr, $memory:expr) => {
        Benchmark {
            name: $name,
            short: false,
            repeat: InSeries("tail"),
            mode: PageCache,
            measure: |run| $on(run, crate::bench::open_messaging::at_its_rate($partitions, $size)),
            rows: &[
                row(
                    "rate",
                    concat!("OpenMessaging, ", $partitions, " x ", $size, " B: 1000 records/s"),
                    Goal::None,
                ),
                row("p50", "the same: p50, ms", Goal::None),
                row("p99", "the same: p99, ms", $p99),
                row("p999", "the same: p99.9, ms", Goal::None),
                row("late_p99", "the same: until the producer had it, p99, ms", Goal::None),
                row("read_p99", "the same: until the consumer had it, p99, ms", Goal::None),
                row("cpu", "the same: CPU-s/GB of all nodes", Goal::None),
                row("client", "the same: client CPU-s/GB", Goal::None),
                row("memory", "the same: most resident memory of a node, MB", $memory),
            ],
        }
    };
}

/// The same as fast as it goes.
macro_rules! most {
    ($name:literal, $on:path, $partitions:literal, $size:literal) => {
        Benchmark {
            name: $name,
            short: false,
            repeat: InSeries("most"),
            mode: PageCache,
            measure: |run| $on(run, crate::bench::open_messaging::at_most($partitions, $size)),
            rows: &[
                row(
                    "rate",
                    concat!(
                        "OpenMessaging, ",
                        $partitions,
                        " x ",
                        $size,
                        " B, as fast as it goes: 1000 records/s"
                    ),
                    Goal::None,
                ),
                row("cpu", "the same: CPU-s/GB of all nodes", Goal::None),
                row("client", "the same: client CPU-s/GB", Goal::None),
            ],
        }
    };
}

pub(super) use {most, tail};
