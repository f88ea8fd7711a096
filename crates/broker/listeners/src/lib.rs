//! The listeners for Kafka clients (`net`) and for other nodes (`internal_listener`).

pub mod internal_listener;
pub mod net;
