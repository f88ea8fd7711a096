//! A client's identity, in Kafka's notation (`KafkaPrincipal`).
//!
//! Every connection has one. `authorizer/` decides its permissions, and `quota/` in `gofka-core`
//! its quotas.

use std::borrow::Cow;
use std::fmt;

use gofka_core::ids::NodeId;

/// A user by name, a member of the cluster by id, or the owner of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Principal {
    name: Cow<'static, str>,
    kind: Kind,
}

/// A name, claim, certificate or mapping rule can only produce a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Kind {
    User,
    /// A user who authenticated with a delegation token.
    Delegated,
    /// A cluster member, whose name is its node id.
    Node,
    Owner,
}

static ANONYMOUS: Principal = Principal { name: Cow::Borrowed("ANONYMOUS"), kind: Kind::User };

impl Principal {
    /// The principal type of every client.
    pub const KIND: &str = "User";

    /// A client that authenticated as this user.
    #[must_use]
    pub fn user(name: String) -> Self {
        Self { name: Cow::Owned(name), kind: Kind::User }
    }

    /// A client that authenticated with a delegation token of this user.
    #[must_use]
    pub fn delegated(name: String) -> Self {
        Self { kind: Kind::Delegated, ..Self::user(name) }
    }

    /// A cluster member that authenticated with its key on the internal listener.
    #[must_use]
    pub fn node(id: NodeId) -> Self {
        Self { name: Cow::Owned(id.to_string()), kind: Kind::Node }
    }

    /// The system user with this id, at the Unix socket of a node that it owns.
    #[must_use]
    pub fn owner(uid: u32) -> Self {
        Self { name: Cow::Owned(format!("uid={uid}")), kind: Kind::Owner }
    }

    /// Whether the client authenticated with a delegation token.
    #[must_use]
    pub fn is_delegated(&self) -> bool {
        self.kind == Kind::Delegated
    }

    /// The node id, if this is a cluster member.
    #[must_use]
    pub fn node_id(&self) -> Option<NodeId> {
        if self.kind == Kind::Node { self.name.parse().ok().map(NodeId) } else { None }
    }

    /// A client that has not authenticated.
    #[must_use]
    pub fn anonymous() -> &'static Self {
        &ANONYMOUS
    }

    /// The name, without the principal type.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            Kind::User | Kind::Delegated => Self::KIND,
            Kind::Node => "Node",
            Kind::Owner => "Owner",
        };
        write!(f, "{kind}:{}", self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_principal_is_written_with_its_type() {
        assert_eq!(Principal::user("ann".to_owned()).to_string(), "User:ann");
        assert_eq!(Principal::anonymous().to_string(), "User:ANONYMOUS");
        assert_eq!(Principal::node(NodeId(2)).to_string(), "Node:2");
        assert_eq!(Principal::owner(0).to_string(), "Owner:uid=0");
    }

    #[test]
    fn no_name_makes_a_node() {
        assert_eq!(Principal::node(NodeId(2)).node_id(), Some(NodeId(2)));
        for name in ["2", "Node:2"] {
            let user = Principal::user(name.to_owned());
            assert_eq!((user.node_id(), user.to_string()), (None, format!("User:{name}")));
        }
    }
}
