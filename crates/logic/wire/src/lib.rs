//! The parts of Kafka's protocol that the codec lacks: the names of all APIs, the grammars of
//! requests and responses (ADR 2), and newer messages (ADR 16). Used by the broker and the client.

pub mod grammar;
mod key;
pub mod messages;
mod part;
pub mod response;
pub mod storage;
pub mod topic_restore;

pub use key::ApiKey;
pub use part::{FileRange, Part};
