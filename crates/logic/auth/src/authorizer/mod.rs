//! ACLs, and authorization by them, as in Kafka's `StandardAuthorizer`.
//!
//! Called by the server before it performs an operation or returns information, and by the
//! controller, which stores the ACLs. The behaviour is that of Apache Kafka 4.4.0 at metadata
//! version 4.3.

mod acl;
mod decide;
mod filter;
mod index;
#[cfg(test)]
mod tests;

pub use acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
pub use decide::{AuthorizerRules, Client, Verdict, network};
pub use filter::{AclFilter, PatternFilter};
pub use index::Acls;
