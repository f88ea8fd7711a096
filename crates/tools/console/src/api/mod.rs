//! The web console's API: the commands' queries and changes, with JSON as input and output.
//!
//! Called by `visit.rs` on blocking threads, with the requesting user's settings. The console is an
//! ordinary client, so the brokers authorize everything that it does.

pub(crate) mod acls;
mod charts;
pub(crate) mod cluster;
pub(crate) mod decoding;
pub(crate) mod groups;
mod matcher;
pub(crate) mod messages;
mod paging;
pub(crate) mod permissions;
pub(crate) mod produce;
pub(crate) mod queues;
pub(crate) mod request;
mod scan;
pub(crate) mod schema_changes;
pub(crate) mod schemas;
pub(crate) mod search;
pub(crate) mod settings;
pub(crate) mod topics;
mod unavailable;
pub(crate) mod users;
