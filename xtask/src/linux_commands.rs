//! The commands that need Linux, which are all but `dist`: their flags, and what each one calls.

use std::process::ExitCode;

use clap::Subcommand;

use crate::test::selections;
use crate::{
    check, code_size, dist, faults, fuzz, guard, newcomer, root, sim, site, step, test, tidy,
    upgrade,
};

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Check formatting, lints, dependencies, the shape of the tree and the generated pages
    Check,
    /// Install what the tests need, then run the first tier of tests, or another one
    Test(test::Options),
    /// Run scenarios, raw requests and commands on Apache Kafka, and keep what they see there
    Kafka,
    /// Run the test suites of other projects' clients
    Suites,
    /// Run the smoke test of Kafka Streams in a streams group, through kills
    Streams,
    /// Build with Kerberos, and have clients log in by MIT's KDC and by Keycloak
    Logins,
    /// Run every scenario of every client against three nodes, one of which is killed
    ThreeNodes,
    /// Run every scenario of every client over TLS, after a login
    Secured,
    /// Benchmark: hold stops, recovery, syncs and upgrades to their time limits (as root)
    TimeLimits,
    /// Check the shape of the tree: layers, sizes, headers, marks, links
    Tidy,
    /// Format the code and rewrite the generated documents
    Fix,
    /// Build the docs as a site, and check their links
    Docs(site::Options),
    /// Hold the instructions of the micro-benchmarks to the recorded ones, as the CI tier does
    Guard(guard::Options),
    /// Compare each crate's amount of machine code with the recorded one, as the CI tier does
    CodeSize(code_size::Options),
    /// Take the power from brokers, kill them, fill their disks, judge what is left (as root)
    Faults(faults::Options),
    /// Have clusters go from an earlier release to today's program under load
    Upgrade(upgrade::Options),
    /// Simulate operators who restore, take over, copy and move clusters
    Sim(sim::Options),
    /// Run the shipped binary as a cluster on simulated time, with the faults of each seed
    NodeSim(sim::Options),
    /// Do what README.md tells a new user, on a bare Debian, and time it (as root)
    Newcomer,
    /// Build a Debian package
    Package,
    /// Fuzz everything that reads bytes from clients or from disk (needs a nightly toolchain)
    Fuzz(fuzz::Options),
}

pub(crate) fn run(command: Command) -> ExitCode {
    let done = match command {
        Command::Check => check::run(),
        Command::Test(options) => return test::run(&options),
        Command::Kafka => test::kafka::record(),
        Command::Suites => return selections::SUITES.command(),
        Command::Streams => return selections::STREAMS.command(),
        Command::Logins => return selections::LOGINS.command(),
        Command::ThreeNodes => selections::three_nodes(),
        Command::Secured => return selections::SECURED.command(),
        Command::TimeLimits => return selections::TIME_LIMITS.command(),
        Command::Tidy => tidy::run(&root()),
        Command::Fix => check::fix(),
        Command::Docs(options) => site::run(&options),
        Command::Guard(options) => guard::run(&options),
        Command::CodeSize(options) => code_size::run(&options),
        Command::Faults(options) => faults::run(&options),
        Command::Upgrade(options) => upgrade::run(&options),
        Command::Sim(options) => sim::run(&options),
        Command::NodeSim(options) => sim::run_nodes(&options),
        Command::Newcomer => newcomer::run(),
        Command::Package => dist::debian::run(),
        Command::Fuzz(options) => fuzz::run(&options),
    };
    step::exit_code(done)
}
