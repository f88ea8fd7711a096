//! How a request identifies a member, and the protocols that a classic member supports.

use std::sync::Arc;

use bytes::Bytes;

use super::ids::{Generation, GroupId, InstanceId, MemberId};

/// The member and generation that a request claims.
#[derive(Clone, Debug)]
pub struct MemberOf {
    /// The group.
    pub group: GroupId,
    /// The member.
    pub member: MemberId,
    /// Its instance ID, if it is static.
    pub instance: Option<InstanceId>,
    /// The generation that the member sent.
    pub generation: Generation,
}

/// A protocol (assignor) that a member supports, with its metadata for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protocol {
    /// Name of the protocol.
    pub name: Arc<str>,
    /// The member's subscription under it.
    pub metadata: Bytes,
}
