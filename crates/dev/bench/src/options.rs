//! The options of `cargo xtask bench` and `cargo xtask compare`: which benchmarks run, and how much
//! each of them does.

use clap::{Args, Command, value_parser};

#[derive(Args)]
pub(crate) struct Options {
    /// Benchmarks to run, by name (`--only list` prints the names)
    #[arg(long, value_delimiter = ',')]
    pub(super) only: Vec<String>,
    /// Rounds, each with a run of each broker [default: 5 for one node and a cluster, else 6]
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
    /// as long, unless its nodes have run one before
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
    /// To try a change: one round, without the run before it and without touching all memory
    #[arg(long, conflicts_with = "write")]
    pub(super) quick: bool,
    /// Put the rows of each benchmark into the documents, too; not for `bench`
    #[arg(long)]
    pub(super) write: bool,
}

impl Options {
    /// The arguments that say how much is done, where that is not the default.
    pub(super) fn changed(&self) -> String {
        let numbers = [
            ("megabytes", self.megabytes),
            ("warm-megabytes", self.warm_megabytes),
            ("kills", u64::from(self.kills)),
            ("connections", self.connections),
            ("seconds", self.seconds),
            ("warm-seconds", self.warm_seconds),
            ("idle-seconds", self.idle_seconds),
            ("tail-rate", self.tail_rate),
            ("partitions", self.partitions),
            ("cluster-partitions", self.cluster_partitions),
            ("killed-megabytes", self.killed_megabytes),
            ("cold-megabytes", self.cold_megabytes),
            ("first-read-megabytes", self.first_read_megabytes),
            ("compact-megabytes", self.compact_megabytes),
        ];
        let command = Self::augment_args(Command::new("compare"));
        let is_default = |name: &str, value: u64| {
            let argument = command.get_arguments().find(|it| it.get_long() == Some(name));
            argument.is_some_and(|it| it.get_default_values() == [value.to_string().as_str()])
        };
        let changed = numbers.into_iter().filter(|(name, value)| !is_default(name, *value));
        let numbers =
            self.rounds.map(|rounds| ("rounds", rounds.into())).into_iter().chain(changed);
        let flags = [(" --alone", self.alone), (" --quick", self.quick)];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag.into());
        numbers.map(|(name, value)| format!(" --{name} {value}")).chain(flags).collect()
    }
}
