//! The options of `cargo xtask bench` and `cargo xtask compare`: which benchmarks run, and how much
//! each of them does.

use clap::{Args, value_parser};

#[derive(Args)]
pub(crate) struct Options {
    /// Benchmarks to run, by name (`--only list` prints the names)
    #[arg(long, value_delimiter = ',')]
    pub(super) only: Vec<String>,
    /// Rounds of A B B A, for benchmarks that take less than a minute [default: 3, or 5 for
    /// compare, or 1 for a cluster]
    #[arg(long)]
    pub(super) rounds: Option<u32>,
    /// Megabytes that each round produces and consumes
    #[arg(long, default_value_t = 1000)]
    pub(super) megabytes: u64,
    /// Megabytes that Apache Kafka has taken and given before it is measured; Gofka a tenth
    #[arg(long, default_value_t = 2000)]
    pub(super) warm_megabytes: u64,
    /// Seconds of a load that is measured over time
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..))]
    pub(super) seconds: u64,
    /// Seconds that a load at a fixed rate runs before it is measured; on Apache Kafka three times
    /// as long
    #[arg(long, default_value_t = 10)]
    pub(super) warm_seconds: u64,
    /// Seconds in which nothing is asked of idle nodes
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..))]
    pub(super) idle_seconds: u64,
    /// Records a second in OpenMessaging's works for the tail
    #[arg(long, default_value_t = 50_000, value_parser = value_parser!(u64).range(1..))]
    pub(super) tail_rate: u64,
    /// Connections to open
    #[arg(long, default_value_t = 5000)]
    pub(super) connections: u64,
    /// Partitions of each of five topics
    #[arg(long, default_value_t = 1000)]
    pub(super) partitions: u64,
    /// Partitions of three nodes in `wide` and `wide-idle`
    #[arg(long, default_value_t = 30_000, value_parser = value_parser!(u64).range(3..))]
    pub(super) cluster_partitions: u64,
    /// Megabytes of log that a killed broker finds
    #[arg(long, default_value_t = 10000)]
    pub(super) killed_megabytes: u64,
    /// Megabytes that a consumer reads from disk
    #[arg(long, default_value_t = 5000)]
    pub(super) cold_megabytes: u64,
    /// Megabytes that a consumer reads, of which the older half is on disk only
    #[arg(long, default_value_t = 3000)]
    pub(super) first_read_megabytes: u64,
    /// Megabytes of log to compact
    #[arg(long, default_value_t = 2000)]
    pub(super) compact_megabytes: u64,
    /// How often a node of Gofka's is killed, or cut off, in a cluster; Kafka's a tenth of it
    #[arg(long, default_value_t = 30)]
    pub(super) kills: u32,
    /// Leave Apache Kafka out
    #[arg(long)]
    pub(super) alone: bool,
    /// To try a change: one round of A B, without the run before it and without touching all memory
    #[arg(long, conflicts_with = "write")]
    pub(super) quick: bool,
    /// Put the result into docs/performance.md, too; `bench` measures less than that has
    #[arg(long)]
    pub(super) write: bool,
}
