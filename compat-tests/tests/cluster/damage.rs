//! Damaged files: a cluster repairs them, and a single node names what it has lost.
//!
//! `repairs`, `unverified`, `losses` and `summaries` have single cases, which kcat reads. `matrix`
//! applies each `harm` to each kind of `files` in a copy of the `data`, and compares the `view` of
//! a client with that of an undamaged start.

mod data;
mod files;
mod harm;
mod losses;
mod matrix;
mod nodes;
mod orders;
mod repairs;
mod round;
mod summaries;
mod unverified;
mod view;
