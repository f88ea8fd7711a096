//! The coordinators of groups, transactions, share state and schemas (`coordinator`), and share
//! partitions at their leader (`share`).

pub mod coordinator;
pub mod share;
