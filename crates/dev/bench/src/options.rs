//! The options of `cargo xtask compare`: which benchmarks run, and how much each of them does.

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
    /// Seconds in which nothing is asked of idle nodes
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..))]
    pub(super) idle_seconds: u64,
    /// Connections to open
    #[arg(long, default_value_t = 5000)]
    pub(super) connections: u64,
    /// How often a node of Gofka's is killed, or cut off, in a cluster; Kafka's a tenth of it
    #[arg(long, default_value_t = 30)]
    pub(super) kills: u32,
    /// Leave Apache Kafka out
    #[arg(long)]
    pub(super) alone: bool,
    /// To try a change: one round, without the run before it and without touching all memory
    #[arg(long, conflicts_with = "write")]
    pub(super) quick: bool,
    /// Put the rows of each benchmark into the documents, too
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
            ("idle-seconds", self.idle_seconds),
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
