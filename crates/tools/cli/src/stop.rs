//! Why a command ends early, which determines its message and exit code.

use std::io;

use gofka_admin::Error;
use gofka_admin::registry::RegistryError;
use gofka_core::user_messages;

/// The conventional exit code after Ctrl-C.
pub(crate) const INTERRUPTED: u8 = 130;

/// Why a command ended before it had done everything.
#[derive(Debug)]
pub(crate) enum Stop {
    /// An error message for the user.
    Failed(Error),
    /// The output pipe was closed, as in `gofka consume t | head`.
    ReaderGone,
    /// Ctrl-C.
    Interrupted,
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

impl From<gofka_client::Error> for Stop {
    fn from(error: gofka_client::Error) -> Self {
        Self::Failed(error.into())
    }
}

impl From<RegistryError> for Stop {
    fn from(error: RegistryError) -> Self {
        Self::Failed(error.into())
    }
}

impl From<String> for Stop {
    fn from(error: String) -> Self {
        Self::Failed(error.into())
    }
}

impl From<&str> for Stop {
    fn from(error: &str) -> Self {
        Self::Failed(error.into())
    }
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::ReaderGone,
            _ => format!("cannot write the output: {}", user_messages::plain(&error)).into(),
        }
    }
}
