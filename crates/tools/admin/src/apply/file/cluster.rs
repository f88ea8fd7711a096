//! The table `cluster`: the settings of all brokers, and who needs credentials and ACLs.

use gofka_core::security::PlainAccess;

use super::Settings;
use crate::Result;
use crate::apply::Line;
use crate::apply::document::Node;

/// The values of `anonymous_access`.
const ANONYMOUS_ACCESS: [(&str, PlainAccess); 3] =
    [("all", PlainAccess::Open), ("local", PlainAccess::Local), ("none", PlainAccess::Closed)];

pub(in crate::apply) struct ClusterEntry {
    pub(in crate::apply) line: Line,
    pub(in crate::apply) settings: Settings,
    pub(in crate::apply) enforces_acls: Option<bool>,
    pub(in crate::apply) anonymous_access: Option<PlainAccess>,
}

impl ClusterEntry {
    pub(super) fn parse(node: &Node) -> Result<Self> {
        let fields = node.fields("cluster", &["config", "enforce_acls", "anonymous_access"])?;
        let enforces_acls = fields.get("enforce_acls").map(|_| fields.flag("enforce_acls"));

        Ok(Self {
            line: node.line,
            settings: Settings::parse(fields.get("config"))?,
            enforces_acls: enforces_acls.transpose()?,
            anonymous_access: fields.parsed("anonymous_access", parse_access)?,
        })
    }

    pub(in crate::apply) fn has_access_rules(&self) -> bool {
        self.enforces_acls.is_some() || self.anonymous_access.is_some()
    }
}

fn parse_access(text: &str) -> Result<PlainAccess> {
    let found = ANONYMOUS_ACCESS.iter().find(|(name, _)| name.eq_ignore_ascii_case(text));
    Ok(found.ok_or("expected all, local or none")?.1)
}

pub(in crate::apply) fn access_name(access: PlainAccess) -> &'static str {
    ANONYMOUS_ACCESS.iter().find(|(_, known)| *known == access).map_or("", |(name, _)| name)
}
