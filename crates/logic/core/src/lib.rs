//! The core of Gofka, without IO: identifiers, error codes, the record format, leader leases, and
//! the state machines of transactions, fetch sessions, replicas and quotas.
//!
//! **Invariant:** nothing in this crate reads a clock, a file, a socket or a random source; these
//! come in as arguments, so that tables, tests and a simulator run the production code.

pub mod config;
pub mod containment;
pub mod coordinator;
pub mod disk_stall;
pub mod error;
pub mod exported;
pub mod fetch_session;
pub mod handover;
pub mod ids;
pub mod java_pattern;
pub mod leader_lease;
pub mod partitioner;
pub mod quota;
pub mod rate;
pub mod record;
pub mod replica;
pub mod rollback_files;
pub mod schema_id_search;
pub mod secrets;
pub mod security;
pub mod share_job;
pub mod tagged_fields;
pub mod telemetry;
pub mod text_search;
pub mod tiered;
pub mod time;
pub mod topic_name;
pub mod trace;
pub mod txn;
pub mod user_messages;
