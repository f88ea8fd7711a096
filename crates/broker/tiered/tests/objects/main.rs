//! Tests of uploads, reads, retention and sweeps, with real logs and a store in memory.

mod compacted;
mod leader;
mod model;
mod model_checks;
mod owner_and_backup;
mod random;
mod reader;
mod transactions;
