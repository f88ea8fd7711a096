//! The state machines of groups (classic, consumer, share and streams) and of share partitions.
//!
//! **Invariant:** nothing in this crate reads a clock, a file, a socket or a random source. These
//! are arguments, so that tests run the production code.

mod collect_tree;
pub mod group;
pub mod share;
