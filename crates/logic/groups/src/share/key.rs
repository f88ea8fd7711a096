//! The name of a share partition: one partition, as one share group reads it.

use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{PartitionIndex, TopicId};

use crate::group::{GroupId, TopicIdPartition};

/// The longest group ID that fits into a record key.
const GROUP_BYTES_MAX: usize = 32_000;

/// A share partition. It is displayed as the key by which Kafka finds its coordinator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShareKey {
    /// The share group.
    pub group: GroupId,
    /// The partition that the group reads.
    pub partition: TopicIdPartition,
}

impl ShareKey {
    /// Rejects a group ID that is too long to be stored.
    pub fn check_group(group: &str) -> Result<(), ApiError> {
        if group.len() <= GROUP_BYTES_MAX {
            return Ok(());
        }
        Err(ApiError::new(ErrorCode::InvalidGroupId, "The group ID is too long."))
    }

    /// Parses `group:topic id:partition`. The group ID may itself contain colons.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (rest, index) = text.rsplit_once(':')?;
        let (group, topic) = rest.rsplit_once(':')?;
        let topic = BASE64_URL_SAFE_NO_PAD.decode(topic).ok()?.try_into().ok()?;
        let partition = TopicIdPartition {
            topic: TopicId(uuid::Uuid::from_bytes(topic)),
            index: PartitionIndex(index.parse().ok()?),
        };
        (!group.trim().is_empty()).then(|| Self { group: GroupId::new(group), partition })
    }
}

impl fmt::Display for ShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let topic = BASE64_URL_SAFE_NO_PAD.encode(self.partition.topic.0.as_bytes());
        write!(f, "{}:{topic}:{}", self.group, self.partition.index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_as_it_is_displayed() {
        let text = "a:b:AAAAAAAAAAAAAAAAAAAAAQ:7";
        let key = ShareKey::parse(text).expect("it is a key");
        assert_eq!((key.group.as_str(), key.partition.topic.0.as_u128()), ("a:b", 1));
        assert_eq!(key.to_string(), text);
        for text in ["g", "g:7", ":AAAAAAAAAAAAAAAAAAAAAQ:7", "g:AA:7", "g:AAAAAAAAAAAAAAAAAAAAAQ:"]
        {
            assert_eq!(ShareKey::parse(text), None, "{text}");
        }
    }
}
