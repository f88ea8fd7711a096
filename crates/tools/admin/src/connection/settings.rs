//! The `--command-config` file, in Java's properties format. Each module removes the settings that
//! it uses; the remaining ones are reported to the user.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use gofka_core::config::properties;
use gofka_core::config::providers::{self, Providers, Sources};

/// Names that mean the same; the second is librdkafka's.
const SYNONYMS: [(&str, &str); 2] =
    [("sasl.mechanism", "sasl.mechanisms"), ("bootstrap.servers", "metadata.broker.list")];

/// The line number of a setting that is not from the file.
const NO_LINE: usize = 0;

/// The settings of a file that no module has taken yet.
#[derive(Clone)]
pub struct Settings {
    file: String,
    left: BTreeMap<String, (usize, String)>,
    /// Settings to which a later line gives another value.
    overridden: Vec<(String, (usize, String))>,
}

/// A setting and where it is defined.
pub struct Setting {
    place: String,
    pub value: String,
}

impl Setting {
    /// An error message about this setting. It omits the value, which may be secret.
    pub fn wrong(&self, why: impl std::fmt::Display) -> String {
        format!("{} {why}", self.place)
    }
}

impl Settings {
    pub fn of(file: &str, text: &str) -> Result<Self, String> {
        let (mut left, mut overridden) = (BTreeMap::new(), Vec::new());
        let setting = properties::numbered(text).map_err(|why| format!("{file}, {why}"))?;
        for (line, key, value) in setting {
            if key.starts_with("-----") {
                return Err(format!(
                    "{file}, line {line}: expected a setting but found PEM data; in a PEM value, \
                     end every line except the last with a backslash"
                ));
            }
            let same = SYNONYMS.iter().find(|(_, other)| *other == key);
            let key = same.map_or(key, |(name, _)| (*name).to_owned());
            let earlier = left.insert(key.clone(), (line, value.clone()));
            overridden.extend(earlier.filter(|(_, it)| *it != value).map(|it| (key, it)));
        }
        Ok(Self { file: file.to_owned(), left, overridden })
    }

    /// Replaces the references to config providers. Returns the settings that had one, as they were
    /// written, and the providers' own settings.
    pub fn resolve_providers(&mut self) -> crate::Result<BTreeMap<String, String>> {
        let mut written = self.remaining();
        let sources = Sources {
            file: &|path| std::fs::read(path),
            real_path: &|path| std::fs::canonicalize(path),
            variable: &|name| std::env::var(name).ok(),
        };
        let declared = Providers::new(&written, sources);
        self.left.retain(|key, _| !format!("{key}.").starts_with(providers::PREFIX));
        for (key, (line, value)) in &mut self.left {
            let resolved = declared.resolve(value);
            *value = resolved.map_err(|why| format!("{}, line {line}: {key}: {why}", self.file))?;
        }
        written.retain(|key, value| self.left.get(key).is_none_or(|(_, now)| now != value));
        Ok(written)
    }

    /// Settings that were built in code rather than read from a file.
    pub fn of_pairs(pairs: &[(&str, String)]) -> Self {
        let left =
            pairs.iter().zip(1..).map(|((key, value), at)| ((*key).into(), (at, value.clone())));
        Self {
            file: "the console's settings".to_owned(),
            left: left.collect(),
            overridden: Vec::new(),
        }
    }

    /// If the trust store does not exist, uses the file of that name next to `file`. This keeps
    /// the directory written by `gofka user add --settings` usable wherever it is copied.
    pub fn find_trust_store_beside(&mut self, file: &Path) {
        let is_trust_store =
            |key: &str| key.ends_with("ssl.ca.location") || key.ends_with("truststore.location");
        for (_, (_, named)) in self.left.iter_mut().filter(|(key, _)| is_trust_store(key)) {
            let beside = Path::new(named).file_name().map(|name| file.with_file_name(name));
            if let Some(beside) = beside.filter(|it| it.is_file() && !Path::new(named).exists()) {
                *named = beside.display().to_string();
            }
        }
    }

    /// Makes the paths of existing certificate and key files independent of the working directory.
    pub fn make_paths_absolute(&mut self) {
        for (key, (_, value)) in &mut self.left {
            if key.ends_with(".location")
                && Path::new(value).exists()
                && let Ok(path) = std::path::absolute(&*value)
            {
                *value = path.display().to_string();
            }
        }
    }

    /// The settings that no module has taken yet.
    pub fn remaining(&self) -> BTreeMap<String, String> {
        self.left.iter().map(|(key, (_, value))| (key.clone(), value.clone())).collect()
    }

    /// Removes the settings for which `rename` returns a name, and returns them under that name.
    pub fn split_off(&mut self, rename: impl Fn(&str) -> Option<&str>) -> Self {
        let mut left = BTreeMap::new();
        self.left.retain(|key, setting| {
            let name = rename(key);
            left.extend(name.map(|name| (name.to_owned(), setting.clone())));
            name.is_none()
        });
        Self { file: self.file.clone(), left, overridden: Vec::new() }
    }

    /// Overrides a setting with a value from the command line.
    pub fn set(&mut self, key: &str, value: &str) {
        self.left.insert(key.to_owned(), (NO_LINE, value.to_owned()));
    }

    /// The value of `key`, if it has one.
    pub fn take(&mut self, key: &str) -> Option<Setting> {
        let (line, value) = self.left.remove(key)?;
        if line == NO_LINE {
            return Some(Setting { place: key.to_owned(), value });
        }
        Some(Setting { place: format!("{}, line {line}: {key}", self.file), value })
    }

    /// Like `take`, for a required setting.
    pub(crate) fn need(&mut self, key: &str, what: &str) -> Result<Setting, String> {
        self.take(key).ok_or_else(|| format!("{}: {key} is missing; {what}", self.file))
    }

    /// Like `take`, but returns only the value.
    pub fn text(&mut self, key: &str) -> Option<String> {
        self.take(key).map(|setting| setting.value)
    }

    /// The PEM file with the brokers' CA certificates, if one is set. Does not remove the setting.
    pub fn ca_file(&self) -> Option<PathBuf> {
        let look = |key: &str| self.left.get(key).map(|(_, value)| value.as_str());
        let is_pem = look("ssl.truststore.type").is_some_and(|it| it.eq_ignore_ascii_case("PEM"));
        let of_java = look("ssl.truststore.location").filter(|_| is_pem);
        look("ssl.ca.location").or(of_java).map(PathBuf::from).filter(|path| path.is_file())
    }

    /// A message about unused settings. Text that does not look like a name may be part of a
    /// secret.
    pub fn unused(&self) -> Option<String> {
        let all =
            self.left.iter().chain(self.overridden.iter().map(|(key, setting)| (key, setting)));
        let mut left: Vec<_> = all.map(|(key, setting)| (setting, key)).collect();
        left.sort();
        let is_name =
            |key: &str| key.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '.' | '_' | '-'));
        let left = left.into_iter().map(|((line, value), key)| {
            let is_setting = is_name(key) && !value.is_empty();
            if is_setting { format!("{key} (line {line})") } else { format!("line {line}") }
        });
        let left: Vec<String> = left.collect();
        (!left.is_empty())
            .then(|| format!("{}: these settings are ignored: {}", self.file, left.join(", ")))
    }
}
