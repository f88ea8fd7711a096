//! Faults of a real kernel, and what must hold after them: power that is lost, processes that are
//! killed, disks that fill up, while clients write. Driven by `cargo xtask faults`, and a bounded
//! part by `tests/storage/power_loss.rs`.
//!
//! In a run, `load` starts clients (`clients/go/faults`) that record what they see, `power`, `kill`
//! or `full` injects the faults, `history` reads the lines, and `checks` checks them. The same run
//! on Apache Kafka shows what the checks can find.

pub mod background_sync;
pub(crate) mod bucket;
pub mod checks;
pub mod disk;
pub mod full;
pub mod history;
pub mod kill;
mod lines;
pub mod load;
pub mod namespace;
pub mod power;
pub mod report;
pub mod seed;
pub(crate) mod test_bed;
pub mod topic;
pub mod verdict;
