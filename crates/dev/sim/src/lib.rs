//! A cluster in one thread, derived from one seed: the production state machines on a network,
//! disks and clocks that fail, with clients that use it and invariants that see every event.
//!
//! Production code runs the partitions' logs with their recovery and files (`gofka-storage`), the
//! leaders, followers and coordinators (`gofka-core`), the schema registry (`gofka-registry`), the
//! uploads, reads and sweeps of tiered storage (`gofka-tiered`), and the controller's decisions and
//! metadata (`gofka-raft`). The simulator has its own runtime for their decisions, its own power
//! losses, and its own metadata log: a small Raft (`quorum.rs` says why).
//!
//! **Invariant:** the same seed gives the same world, event by event: no clock, thread or hash map
//! decides the order.

mod absence;
mod checker;
mod clients;
mod converge;
mod fact;
mod history;
mod inspector;
mod invariants;
mod machine;
mod messages;
mod migration;
mod mirror;
mod mutation;
mod nemesis;
mod network;
mod node;
mod operators;
mod outage;
mod plan;
mod quorum;
mod random;
mod schemas;
mod store_fact;
mod tiering;
mod time;
mod world;

pub use absence::Absence;
pub use checker::Failure;
pub use migration::{MigrationShortcut, run_migration};
pub use mirror::{MirrorShortcut, Mirrored, run_mirror};
pub use mutation::Mutation;
pub use operators::{Operated, Shortcut, run_operators};
pub use time::Moment;
pub use world::Summary;

use std::panic::{self, AssertUnwindSafe};

use checker::Checker;
use plan::Plan;
use world::World;

/// How a world is run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// A deliberate fault.
    pub mutation: Option<Mutation>,
    /// This outage in place of random faults.
    pub absence: Option<Absence>,
    /// Everything that happens is printed.
    pub prints: bool,
}

/// Runs the world of `seed` to its end.
pub fn run(seed: u64, options: Options) -> Result<Summary, Failure> {
    raise_open_files_limit();
    let dir = disk().expect("the simulator needs a place for its disks");
    let plan = Plan::new(seed, dir.path().to_owned(), options.mutation, options.absence);
    let mut world = World::new(plan, Checker::new(seed, options.prints));
    // Production code asserts what it knows: that is a finding like any other.
    let run = panic::catch_unwind(AssertUnwindSafe(|| world.run()));
    run.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
        Err(world.checker.fail(world.now, format!("a panic: {}", text.unwrap_or("without words"))))
    })
}

/// All nodes share this process. Together they can need more than the usual limit of 1,024 files.
fn raise_open_files_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let maximum = getrlimit(Resource::Nofile).maximum;
    // If the limit stays too low, the run fails and names the file that it could not open.
    let _unchanged = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
}

/// The directory of the machines' disks: in memory if possible, since they sync all the time.
fn disk() -> std::io::Result<tempfile::TempDir> {
    let prefix = "gofka-sim-";
    let memory = tempfile::Builder::new().prefix(prefix).tempdir_in("/dev/shm");
    memory.or_else(|_| tempfile::Builder::new().prefix(prefix).tempdir())
}
