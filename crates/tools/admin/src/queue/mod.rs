//! Share groups that are used as job queues.

mod dead_letter;
pub mod jobs;
pub mod partition_io;
pub mod redrive;
pub mod settings;
