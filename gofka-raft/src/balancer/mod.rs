//! Decides the balancer's next step from the metadata, without IO (ADR 22).
//!
//! One broker runs a [`Driver`]: it collects the disk reports, plans, and asks the controller to
//! start a few moves at a time. Everything that has to outlast that broker is in the metadata.

mod driver;
mod settings;
mod survey;
#[cfg(test)]
mod tests;

pub use driver::{Driver, Step};
pub use settings::{Absences, Mode, Settings};
pub use survey::{DiskReport, Goal, Situation, Survey};
