//! The queries and changes that the commands and the web console share.
//!
//! Everything here blocks, works with any Kafka cluster unless it says otherwise, and prints
//! nothing.

pub mod acl_effect;
pub mod acls;
pub mod apply;
pub mod balancer;
pub mod clock;
pub mod cluster_status;
pub mod configs;
pub mod connection;
pub mod delegation_tokens;
pub mod elections;
mod error;
pub mod groups;
pub mod list;
pub mod log_dirs;
pub mod mirror_copies;
pub mod mirrors;
pub mod moves;
pub mod node_facts;
pub mod offset_spec;
pub mod offsets;
pub mod queue;
pub mod quotas;
pub mod range_reader;
pub mod record_json;
mod record_loss;
pub mod registry;
pub mod retention_change;
pub mod security;
mod setting_values;
pub mod shortage_notes;
pub mod slow_requests;
pub mod storage;
pub mod topics;
pub mod trace;
pub mod trim;
pub mod users;
pub mod written_time;

pub use connection::ConnectionSettings;
pub use error::{Error, Result, all_done, check, check_operation, first_errors};
pub use list::List;
pub use offset_spec::OffsetSpec;

#[cfg(test)]
#[path = "../../../../fuzz/mutation.rs"]
mod mutation;
