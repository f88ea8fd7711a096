//! Share groups that are used as job queues.

pub mod checks;
pub mod create;
mod dead_letter;
pub mod delete;
pub mod jobs;
pub mod order;
pub mod overview;
pub mod partition_io;
pub mod redrive;
pub mod redrive_one;
pub mod session;
pub mod settings;
pub mod unsent;
