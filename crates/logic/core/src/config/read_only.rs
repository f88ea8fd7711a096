//! Why a topic accepts no writes.

use std::collections::BTreeMap;

use super::constants::{MIRROR_STATE, RESTORE_SOURCE};
use crate::error::ErrorCode;

/// What fills a topic in place of its producers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOnly {
    /// `gofka topic restore`
    Restoring,
    /// A mirror.
    Mirroring,
    /// A mirror during its cut-over.
    Stopping,
}

impl ReadOnly {
    /// The value of `MIRROR_STATE` for [`Self::Mirroring`].
    pub const MIRRORING: &str = "mirroring";
    /// The value of `MIRROR_STATE` for [`Self::Stopping`].
    pub const STOPPING: &str = "stopping";

    /// From the settings of a topic itself.
    pub(super) fn of(own: &BTreeMap<String, String>) -> Option<Self> {
        match own.get(MIRROR_STATE).map(String::as_str) {
            Some(Self::STOPPING) => Some(Self::Stopping),
            Some(_) => Some(Self::Mirroring),
            None => own.contains_key(RESTORE_SOURCE).then_some(Self::Restoring),
        }
    }

    /// Whether a mirror is the cause.
    pub fn is_mirror(self) -> bool {
        self != Self::Restoring
    }

    /// The error for a write. Producers retry after `NOT_ENOUGH_REPLICAS`.
    pub fn refusal(self) -> (ErrorCode, &'static str) {
        match self {
            Self::Restoring => {
                (ErrorCode::NotEnoughReplicas, "gofka topic restore is still filling this topic")
            }
            Self::Mirroring => (
                ErrorCode::PolicyViolation,
                "this topic is a read-only mirror of another cluster. Write to that cluster, or \
                 cut over with gofka mirror stop",
            ),
            Self::Stopping => {
                (ErrorCode::NotEnoughReplicas, "the cut-over of this topic has not finished yet")
            }
        }
    }
}
