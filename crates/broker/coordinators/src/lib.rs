//! The coordinators of groups, transactions, share state and schemas (`coordinator`), share
//! partitions at their leader (`share`), and a broker's membership in its cluster (`cluster`).

pub mod cluster;
pub mod coordinator;
pub mod share;
