//! An error in the settings, with the setting that the user has to correct.

use std::fmt::Display;

/// Why settings cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SettingError {
    /// The setting whose file and line the caller adds. `None` if the message names its source, or
    /// if no single setting is the cause.
    pub setting: Option<String>,
    pub message: String,
}

impl SettingError {
    /// An error in the value of `setting`.
    pub fn new(setting: impl Display, message: impl Into<String>) -> Self {
        Self { setting: Some(setting.to_string()), message: message.into() }
    }

    /// The same, with the message `SETTING: WHY`.
    pub fn prefixed(setting: impl Display, why: impl Display) -> Self {
        Self::new(&setting, format!("{setting}: {why}"))
    }
}

impl From<String> for SettingError {
    fn from(message: String) -> Self {
        Self { setting: None, message }
    }
}
