//! `meta.properties` of a directory and `partition.metadata` of a log, as Kafka writes them.
//!
//! Ids are 22 characters of URL-safe base64 without padding.

use crate::journal::marker;
use gofka_core::ids::{NodeId, TopicId, Uuid};
use std::fmt::Write as _;

const VERSION: &str = "1";
/// The advice for a `meta.properties` that is damaged or missing.
pub(super) const RESTORE_META: &str = "restore that file from a backup, or give it the lines \
    version=1, node.id=ID and cluster.id=ID, and keep any other lines. Both IDs are in \
    __cluster_metadata-0/quorum-state. If directory.id is lost too, the next start names it";

/// Whose directory it is.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(clippy::struct_field_names)] // as the properties are called
pub(super) struct MetaProperties {
    pub(super) cluster_id: String,
    pub(super) node_id: NodeId,
    pub(super) directory_id: Uuid,
}

impl MetaProperties {
    pub(super) fn to_text(&self) -> String {
        let mut text = String::from("#\n");
        let _ = writeln!(text, "cluster.id={}", self.cluster_id);
        let _ = writeln!(text, "directory.id={}", encode_id(self.directory_id));
        let _ = writeln!(text, "node.id={}", self.node_id);
        let _ = writeln!(text, "version={VERSION}");
        text
    }

    /// The file `found` with this directory's id, unless it has a valid one. Other lines stay.
    pub(super) fn add_directory_id(&self, found: &[u8]) -> Option<Vec<u8>> {
        if directory_id(&String::from_utf8_lossy(found)).is_some() {
            return None;
        }

        let mut text = format!("directory.id={}\n", encode_id(self.directory_id)).into_bytes();
        let lines = found.split_inclusive(|byte| *byte == b'\n');
        text.extend(lines.filter(|line| !line.trim_ascii().starts_with(b"directory.id")).flatten());
        Some(text)
    }

    /// Reads the file; the error says what is wrong with it, to follow the directory's name.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let need = |key: &str| {
            property(text, key).ok_or_else(|| format!("has no {key} in meta.properties"))
        };
        let version = need("version")?;
        if version != VERSION {
            return Err(format!(
                "has the unsupported version {version} in meta.properties (expected {VERSION})"
            ));
        }
        let node_id = need("node.id")?;
        let node_id = node_id
            .parse()
            .map_err(|_| format!("has the invalid node id {node_id:?} in meta.properties"))?;
        Ok(Self {
            cluster_id: need("cluster.id")?.to_owned(),
            node_id: NodeId(node_id),
            directory_id: directory_id(text).unwrap_or_else(new_id),
        })
    }
}

fn property<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let lines = text.lines().filter(|line| !line.starts_with(marker::PREFIX));
    let pairs = lines.filter_map(|line| line.split_once('='));
    pairs.filter(|(name, _)| name.trim() == key).map(|(_, value)| value.trim()).next_back()
}

fn directory_id(text: &str) -> Option<Uuid> {
    property(text, "directory.id").and_then(decode_id)
}

/// The text of `partition.metadata`.
pub(super) fn partition_metadata(id: TopicId) -> String {
    format!("version: 0\ntopic_id: {}\n", encode_id(id.0))
}

/// The topic's id in `partition.metadata`.
pub(super) fn parse_partition_metadata(text: &str) -> Option<TopicId> {
    let mut lines = text.lines();
    if lines.next()? != "version: 0" {
        return None;
    }
    decode_id(lines.next()?.strip_prefix("topic_id: ")?).map(TopicId)
}

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const ID_CHARACTERS: usize = 22;

/// A random id. As in Kafka, none is printed with a dash first: its tools take that for a flag.
#[must_use]
pub fn new_id() -> Uuid {
    loop {
        let id = Uuid::new_v4();
        if !encode_id(id).starts_with('-') {
            return id;
        }
    }
}

/// An id as Kafka prints it.
pub fn encode_id(id: Uuid) -> String {
    // 128 bits are 21 groups of six and one of two, filled up with zeros.
    let bits = id.as_u128();
    let group = |at: usize| match 122usize.checked_sub(6 * at) {
        Some(shift) => bits >> shift,
        None => bits << 4,
    };
    (0..ID_CHARACTERS).map(|at| ALPHABET[(group(at) & 63) as usize] as char).collect()
}

/// An id from what Kafka prints.
pub(super) fn decode_id(text: &str) -> Option<Uuid> {
    if text.len() != ID_CHARACTERS {
        return None;
    }
    let mut bits = 0u128;
    for (at, character) in text.bytes().enumerate() {
        let value = ALPHABET.iter().position(|known| *known == character)? as u128;
        bits = if at + 1 < ID_CHARACTERS { bits << 6 | value } else { bits << 2 | value >> 4 };
    }
    Some(Uuid::from_u128(bits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_kafkas() {
        assert_eq!(encode_id(Uuid::nil()), "AAAAAAAAAAAAAAAAAAAAAA");
        assert_eq!(encode_id(Uuid::from_u128(1)), "AAAAAAAAAAAAAAAAAAAAAQ");
        assert_eq!(encode_id(Uuid::from_u128(u128::MAX)), "_____________________w");
        for id in (0..2000).map(|_| new_id()) {
            assert!(!encode_id(id).starts_with('-'), "{id}");
            assert_eq!(decode_id(&encode_id(id)), Some(id));
        }
        for wrong in ["", "AAAAAAAAAAAAAAAAAAAAA", "AAAAAAAAAAAAAAAAAAAA+/"] {
            assert_eq!(decode_id(wrong), None);
        }
    }

    #[test]
    fn properties_come_back_and_others_are_refused() {
        let meta = MetaProperties {
            cluster_id: "abc".into(),
            node_id: NodeId(0),
            directory_id: Uuid::from_u128(7),
        };
        assert_eq!(MetaProperties::parse(&meta.to_text()), Ok(meta));
        let old = "#\n#Mon\nversion=0\nbroker.id=1\ncluster.id=x\n";
        assert!(MetaProperties::parse(old).unwrap_err().contains("version 0"));
        assert!(MetaProperties::parse("").is_err());
    }

    #[test]
    fn partition_metadata_is_kafkas() {
        let id = TopicId(Uuid::from_u128(1));
        let text = partition_metadata(id);
        assert_eq!(text, "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\n");
        assert_eq!(parse_partition_metadata(&text), Some(id));
        for broken in ["", "version: 1\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\n", "version: 0\n"] {
            assert_eq!(parse_partition_metadata(broken), None);
        }
    }
}
