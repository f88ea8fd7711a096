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

/// The benchmark of a work at its rate, which `$on` measures.
macro_rules! tail {
    ($name:literal, $on:path, $partitions:literal, $size:literal) => {
        Benchmark {
            name: $name,
            workload: concat!("OpenMessaging at a fixed rate, ", $partitions, " x ", $size, " B"),
            short: false,
            repeat: InSeries("tail"),
            mode: PageCache,
            measure: |run| $on(run, crate::open_messaging::at_its_rate($partitions, $size)),
            rows: &[
                row("rate", "thousand records per second"),
                row("p50", "p50 write latency, ms"),
                row("p99", "p99 write latency, ms"),
                row("p999", "p99.9 write latency, ms"),
                row("late_p99", "p99 delay of the load generator itself, ms"),
                row("read_p99", "p99 end-to-end latency, ms"),
                row("cpu", "CPU of all nodes, s per GB"),
                row("client", "client CPU, s per GB"),
                row("memory", "peak resident memory of a node, MB"),
            ],
        }
    };
}

/// The benchmark of a work at the highest possible rate.
macro_rules! most {
    ($name:literal, $on:path, $partitions:literal, $size:literal) => {
        Benchmark {
            name: $name,
            workload: concat!("OpenMessaging at full speed, ", $partitions, " x ", $size, " B"),
            short: false,
            repeat: InSeries("most"),
            mode: PageCache,
            measure: |run| $on(run, crate::open_messaging::at_most($partitions, $size)),
            rows: &[
                row("rate", "thousand records per second"),
                row("cpu", "CPU of all nodes, s per GB"),
                row("client", "client CPU, s per GB"),
            ],
        }
    };
}

pub(super) use {most, tail};
