//! The errors of the object store, grouped by what the caller does about them.

/// A request that has failed, or an object that is not what was written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The object does not exist.
    #[error("the object {0} is missing from the object store")]
    NotFound(String),
    /// A conditional write has lost against another write.
    #[error("the object {0} was changed by another write, or by a retry of this one")]
    Conflict(String),
    /// The store has returned other bytes than were written.
    #[error("the object {key} is corrupt: {why}")]
    Corrupt {
        /// The object.
        key: String,
        /// What is wrong with it.
        why: String,
    },
    /// The store responds, but does not return the object. It may be archived, or its encryption
    /// key may be disabled. The text names the object.
    #[error("the object store refuses a download: {0}")]
    Refused(String),
    /// The store cannot be reached, is too slow, or rejects the request.
    #[error("a request to the object store failed: {0}")]
    Failed(String),
}

impl StoreError {
    /// Whether the store has responded, and the object is missing or corrupt.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::NotFound(_) | Self::Corrupt { .. })
    }

    /// Whether the store has refused to return an object, which may still be intact.
    pub fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused(_))
    }

    /// The object `key` is corrupt.
    pub fn corrupt(key: &str, why: impl Into<String>) -> Self {
        Self::Corrupt { key: key.to_owned(), why: why.into() }
    }
}
