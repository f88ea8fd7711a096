//! The entries of `quotas`.

use std::collections::BTreeMap;

use gofka_core::quota::{CLIENT_ID, IP, QuotaKey, USER};

use crate::Result;
use crate::apply::Line;
use crate::apply::document::Node;
use crate::quotas::{self, Entity};

/// Each field that selects clients, and Kafka's entity type.
pub(in crate::apply) const ENTITY_FIELDS: [(&str, &str); 3] =
    [("user", USER), ("client_id", CLIENT_ID), ("ip", IP)];
/// The name of a default entity, as Kafka's tools show it.
pub(in crate::apply) const DEFAULT_ENTITY: &str = "<default>";

pub(in crate::apply) struct Quota {
    pub(in crate::apply) line: Line,
    pub(in crate::apply) entity: Entity,
    pub(in crate::apply) limits: BTreeMap<String, f64>,
}

impl Quota {
    pub(super) fn parse(node: &Node, warnings: &mut Vec<String>) -> Result<Self> {
        let mut known = ENTITY_FIELDS.map(|(field, _)| field).to_vec();
        known.extend(QuotaKey::ALL.map(QuotaKey::name));
        let fields = node.fields("a quota", &known)?;
        let mut entity = Entity::new();
        for (field, kind) in ENTITY_FIELDS {
            if fields.is_null(field) {
                warnings.push(node.line.before(format_args!(
                    "{field} has no value, so the quota applies whatever the {field} is; give it a \
                     name or {DEFAULT_ENTITY}, or remove it"
                )));
            }
            if let Some(name) = fields.text(field)? {
                let name = name.strip_prefix("User:").filter(|_| kind == USER).unwrap_or(&name);
                entity.insert(kind.to_owned(), (name != DEFAULT_ENTITY).then(|| name.to_owned()));
            }
        }
        if entity.is_empty() || (entity.contains_key(IP) && entity.len() > 1) {
            return Err(node.error("a quota requires user, client_id or both, or else ip"));
        }
        let mut limits = BTreeMap::new();
        for key in QuotaKey::ALL {
            if let Some(value) = fields.get(key.name()) {
                let limit = quotas::limit(key, &value.text(key.name())?);
                limits.insert(key.name().to_owned(), limit.map_err(|error| value.error(error))?);
            }
        }
        Ok(Self { line: node.line, entity, limits })
    }

    pub(in crate::apply) fn name(&self) -> String {
        entity_name(&self.entity)
    }
}

/// The clients, such as `user ann`.
pub(in crate::apply) fn entity_name(entity: &Entity) -> String {
    let parts = entity.iter().rev();
    let parts =
        parts.map(|(kind, name)| format!("{kind} {}", name.as_deref().unwrap_or(DEFAULT_ENTITY)));
    parts.collect::<Vec<_>>().join(", ")
}
