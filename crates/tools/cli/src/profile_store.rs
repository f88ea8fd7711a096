//! The files that store profiles, and the rules that select one.
//!
//! A profile is `gofka/profiles/NAME.properties` in the user's configuration directory, in the
//! format of `--command-config`. The file `gofka/current-profile` names the default profile.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use gofka_core::user_messages;

/// The environment variable that selects a profile, by its name or by the absolute path of a file.
pub(crate) const VARIABLE: &str = "GOFKA_PROFILE";
const EXTENSION: &str = ".properties";
const NAME_LENGTH_MAX: usize = 64;

/// What selected a profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selector {
    Flag,
    Environment,
    Default,
}

impl Selector {
    /// The words that the user typed to select the profile.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Flag => "--profile",
            Self::Environment => VARIABLE,
            Self::Default => "gofka profile use",
        }
    }
}

/// The profile that commands use if no flag selects a cluster.
pub(crate) fn selected() -> Result<Option<(String, Selector)>, String> {
    if let Some(name) = std::env::var_os(VARIABLE) {
        // An empty variable turns the default profile off.
        let name = name.to_string_lossy().trim().to_owned();
        return Ok((!name.is_empty()).then_some((name, Selector::Environment)));
    }
    let Ok(store) = Store::locate() else { return Ok(None) };
    Ok(store.default_name()?.map(|name| (name, Selector::Default)))
}

/// The profiles of the current system user.
pub(crate) struct Store {
    dir: PathBuf,
}

impl Store {
    /// Follows the XDG Base Directory Specification, which ignores relative paths.
    pub(crate) fn locate() -> Result<Self, String> {
        let dir = |name| std::env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
        let base = dir("XDG_CONFIG_HOME").or_else(|| Some(dir("HOME")?.join(".config")));
        let why = "cannot locate the profiles; set HOME or XDG_CONFIG_HOME to an absolute path";
        Ok(Self { dir: base.ok_or(why)?.join("gofka") })
    }

    fn default_file(&self) -> PathBuf {
        self.dir.join("current-profile")
    }

    fn path(&self, name: &str) -> Result<PathBuf, String> {
        if !is_valid(name) {
            return Err(format!(
                "the profile name is invalid; use up to {NAME_LENGTH_MAX} letters, digits, '.', \
                 '_' and '-', and start with a letter or a digit"
            ));
        }
        Ok(self.dir.join("profiles").join(format!("{name}{EXTENSION}")))
    }

    /// The file of an existing profile.
    pub(crate) fn file(&self, name: &str) -> Result<PathBuf, String> {
        let path = self.path(name)?;
        match fs::metadata(&path) {
            Ok(_) => Ok(path),
            Err(error) if is_absent(&error) => {
                Err(format!("profile {name} does not exist; gofka profile list shows the profiles"))
            }
            Err(error) => Err(failed("read", &path, &error)),
        }
    }

    /// The names of all profiles, sorted.
    pub(crate) fn names(&self) -> Result<Vec<String>, String> {
        let dir = self.dir.join("profiles");
        let entries = match fs::read_dir(&dir).and_then(Iterator::collect::<io::Result<Vec<_>>>) {
            Ok(entries) => entries,
            Err(error) if is_absent(&error) => Vec::new(),
            Err(error) => return Err(failed("read", &dir, &error)),
        };
        let files = entries.iter().filter_map(|entry| entry.file_name().into_string().ok());
        let names = files.filter_map(|file| file.strip_suffix(EXTENSION).map(str::to_owned));
        let mut names: Vec<String> = names.filter(|name| is_valid(name)).collect();
        names.sort();
        Ok(names)
    }

    /// The profile that `gofka profile use` has selected.
    pub(crate) fn default_name(&self) -> Result<Option<String>, String> {
        let path = self.default_file();
        match fs::read_to_string(&path) {
            Ok(text) => Ok(Some(text.trim().to_owned()).filter(|name| !name.is_empty())),
            // After su, HOME may still be the directory of another user.
            Err(error) if is_absent(&error) || fs::metadata(&path).is_err() => Ok(None),
            Err(error) => Err(failed("read", &path, &error)),
        }
    }

    pub(crate) fn set_default(&self, name: Option<&str>) -> Result<(), String> {
        let path = self.default_file();
        let done = match name {
            Some(name) => write_private(&path, &format!("{name}\n"), true),
            None => fs::remove_file(&path).or_else(|it| is_absent(&it).then_some(()).ok_or(it)),
        };
        done.map_err(|error| failed("write", &path, &error))
    }

    /// Stores a profile. An existing one is an error, unless `replace` is set.
    pub(crate) fn save(&self, name: &str, text: &str, replace: bool) -> Result<(), String> {
        let path = self.path(name)?;
        write_private(&path, text, replace).map_err(|error| {
            if error.kind() == ErrorKind::AlreadyExists && path.exists() {
                return format!("profile {name} already exists; pass --replace to overwrite it");
            }
            failed("write", &path, &error)
        })
    }

    /// A default profile stays selected, so that later commands fail and do not connect to another
    /// cluster.
    pub(crate) fn remove(&self, name: &str) -> Result<(), String> {
        let path = self.file(name)?;
        fs::remove_file(&path).map_err(|error| failed("delete", &path, &error))
    }
}

/// Whether `name` is safe as a file name and in messages.
fn is_valid(name: &str) -> bool {
    name.len() <= NAME_LENGTH_MAX
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
}

fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

fn failed(action: &str, path: &Path, error: &io::Error) -> String {
    format!("cannot {action} {}: {}", path.display(), user_messages::plain(error))
}

/// Writes a file that only its owner can read. Readers see either all of `text` or the old file.
fn write_private(path: &Path, text: &str, replace: bool) -> io::Result<()> {
    let dir = path.parent().unwrap_or(path);
    DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    let temporary = dir.join(format!(".{}.tmp", std::process::id()));
    // A process with the same ID may have crashed here.
    let _ = fs::remove_file(&temporary);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
    let written = file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).and_then(|()| {
        // Unlike a rename, a link fails if the target exists.
        if replace { fs::rename(&temporary, path) } else { fs::hard_link(&temporary, path) }
    });
    let _ = fs::remove_file(&temporary);
    written
}
