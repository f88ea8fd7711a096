//! The settings of the registry, of a context or of a subject: the configuration and the mode.

use gofka_schema::Direction;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Which earlier versions a new version must be compatible with, and in which direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Level {
    None,
    #[default]
    Backward,
    BackwardTransitive,
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

impl Level {
    pub(crate) const fn directions(self) -> &'static [Direction] {
        match self {
            Self::None => &[],
            Self::Backward | Self::BackwardTransitive => &[Direction::Backward],
            Self::Forward | Self::ForwardTransitive => &[Direction::Forward],
            Self::Full | Self::FullTransitive => &[Direction::Backward, Direction::Forward],
        }
    }

    pub(crate) const fn is_transitive(self) -> bool {
        matches!(self, Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive)
    }
}

/// Which changes are allowed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Mode {
    #[default]
    #[serde(rename = "READWRITE")]
    ReadWrite,
    #[serde(rename = "READONLY")]
    ReadOnly,
    /// Read-only, whatever the modes of the subjects are.
    #[serde(rename = "READONLY_OVERRIDE")]
    ReadOnlyOverride,
    /// Schemas are registered with their ids, and without compatibility checks.
    #[serde(rename = "IMPORT")]
    Import,
}

/// The name of a level or a mode in JSON.
pub(crate) fn name_of(value: impl Serialize) -> String {
    let name = serde_json::to_value(value).unwrap_or_default();
    name.as_str().unwrap_or_default().to_owned()
}

/// The level or mode with this name, in any letter case.
pub(crate) fn from_name<T: for<'de> Deserialize<'de>>(name: &str) -> Option<T> {
    serde_json::from_value(name.trim().to_ascii_uppercase().into()).ok()
}

/// A configuration, as JSON with the field names of a `GET /config` response. Fields that this
/// registry does not use are kept, because they may come from another registry's records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Config(pub(crate) Map<String, Value>);

/// The field with the compatibility level. A `PUT` calls it `compatibility`.
pub(crate) const LEVEL: &str = "compatibilityLevel";

impl Config {
    pub(crate) fn level(&self) -> Level {
        self.text(LEVEL).and_then(from_name).unwrap_or_default()
    }

    pub(crate) fn normalizes(&self) -> bool {
        self.0.get("normalize") == Some(&Value::Bool(true))
    }

    /// The subject that requests for this subject go to.
    pub(crate) fn alias(&self) -> Option<&str> {
        self.text("alias")
    }

    /// The metadata property whose value divides the versions into groups. Only versions of the
    /// same group must be compatible.
    pub(crate) fn group(&self) -> Option<&str> {
        self.text("compatibilityGroup")
    }

    /// Whether JSON schemas are compared by the lenient rules.
    pub(crate) fn is_lenient(&self) -> bool {
        self.text("compatibilityPolicy") == Some("LENIENT")
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str().filter(|text| !text.is_empty())
    }
}
