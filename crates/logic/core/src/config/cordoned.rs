//! `cordoned.log.dirs`: the log directories of a broker that get no new partitions (KIP-1066).
//!
//! Read by the broker, for its directories, and by the controller, for brokers that have no others.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::constants::broker_setting;

/// A value of the setting.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CordonedDirs(BTreeSet<PathBuf>);

impl CordonedDirs {
    /// The setting's name.
    pub const SETTING: &str = broker_setting::CORDONED_LOG_DIRS.name();
    /// Its value for all of them, which is the only one that tells the controller anything.
    pub const ALL: &str = "*";

    /// Reads paths that are separated by commas, or `*` for all.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        Self(text.split(',').map(str::trim).filter(|it| !it.is_empty()).map(Into::into).collect())
    }

    /// Whether it is [`Self::ALL`].
    #[must_use]
    pub fn is_all(&self) -> bool {
        self.0.contains(Path::new(Self::ALL))
    }

    /// Whether the directory that `log.dirs` names so is among them.
    #[must_use]
    pub fn contains(&self, dir: &Path) -> bool {
        self.is_all() || self.0.contains(dir)
    }

    /// A sentence where it is not a value for a broker with these directories.
    #[must_use]
    pub fn misfit(&self, dirs: &[PathBuf]) -> Option<String> {
        let setting = Self::SETTING;
        if self.is_all() {
            return (self.0.len() > 1)
                .then(|| format!("{setting}: * cannot be combined with other entries"));
        }
        let unknown = self.0.iter().find(|dir| !dirs.contains(dir))?;
        Some(format!(
            "{setting}: {} is not one of the directories in log.dirs ({dirs:?})",
            unknown.display()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_setting_names_some_directories_of_the_broker_or_all() {
        let dirs = ["/a", "/b"].map(PathBuf::from);
        for (text, has_first, covers, fits) in [
            ("", false, false, true),
            (" /a/ ,/a,", true, false, true),
            ("/b,/a", true, true, true),
            ("*", true, true, true),
            ("*,/a", true, true, false),
            ("/c", false, false, false),
        ] {
            let it = CordonedDirs::parse(text);
            let found = (
                it.contains(&dirs[0]),
                dirs.iter().all(|dir| it.contains(dir)),
                it.misfit(&dirs).is_none(),
            );
            assert_eq!(found, (has_first, covers, fits), "{text}");
        }
    }
}
