//! The error of a start or a shutdown.

/// Why a node cannot run, as one line for the operator.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct RunError(pub String);

impl RunError {
    pub fn new(why: impl std::fmt::Display) -> Self {
        Self(why.to_string())
    }
}
