//! Reads the connection settings of `--command-config` files and of profiles.

use std::collections::BTreeMap;
use std::path::Path;

use gofka_admin::ConnectionSettings;
use gofka_admin::connection::settings::Settings;
use gofka_admin::connection::{CLIENT_FILES, SERVERS};
use gofka_core::config::encoding;
use gofka_core::secrets::shown_path;
use gofka_core::user_messages;

use crate::{progress, say};

/// Uses the command-line flags; `servers` overrides the file.
pub(crate) fn of_flags(
    servers: Option<&str>,
    file: Option<&Path>,
) -> Result<ConnectionSettings, String> {
    let Some(file) = file else { return of_file(servers, &mut Settings::of_pairs(&[])) };
    of_file(servers, &mut read(file)?)
}

/// The same for the `file` of `flag`, which the error names if the file does not exist.
pub(crate) fn of_flag(
    servers: Option<&str>,
    flag: &str,
    file: Option<&Path>,
) -> Result<ConnectionSettings, String> {
    let Some(missing) = file.filter(|file| file.try_exists().is_ok_and(|exists| !exists)) else {
        return of_flags(servers, file);
    };
    // A user's directory is often a single word, which `shown_path` takes for a password.
    let place = if missing.is_relative() { " in the current directory" } else { "" };
    let shown = shown_path(&Path::new(".").join(missing));
    Err(format!("{flag} {shown}: there is no such file or directory{place}"))
}

/// The same for the `file` of a profile, which must never lead to the local broker by default.
pub(crate) fn of_profile(servers: Option<&str>, file: &Path) -> Result<ConnectionSettings, String> {
    let mut settings = read(file)?;
    if servers.is_none() && settings.remaining().get(SERVERS).is_none_or(String::is_empty) {
        return Err(format!(
            "the profile {} has no {SERVERS}; add that line, or run gofka profile add with \
                 --replace",
            file.display()
        ));
    }
    of_file(servers, &mut settings)
}

/// Checks the same flags as `of_flags`, and returns the settings that they amount to. The settings
/// do not depend on the working directory, and ignored ones are left out.
pub(crate) fn to_store(
    servers: Option<&str>,
    file: Option<&Path>,
) -> Result<BTreeMap<String, String>, String> {
    let mut stored = BTreeMap::new();
    if let Some(file) = file {
        let (mut settings, references) = read_with_references(file)?;
        settings.make_paths_absolute();
        stored = settings.remaining();
        // A secret stays where its provider finds it.
        stored.extend(references);
        of_file(servers, &mut settings)?;
        let ignored = settings.remaining();
        stored.retain(|key, _| !ignored.contains_key(key));
    }
    stored.extend(servers.map(|servers| (SERVERS.to_owned(), servers.trim().to_owned())));
    if stored.get(SERVERS).is_none_or(String::is_empty) {
        return Err("the address of the cluster is missing; pass -b HOST:PORT".to_owned());
    }
    Ok(stored)
}

/// The test helpers set this to their language.
pub(crate) const TEST_HELPER_VARIABLE: &str = "GOFKA_TEST_HELPER";

/// Whether a test helper runs this command, so that no fault may apply to it.
pub(crate) fn is_test_helper() -> bool {
    std::env::var_os(TEST_HELPER_VARIABLE).is_some()
}

fn of_file(servers: Option<&str>, settings: &mut Settings) -> Result<ConnectionSettings, String> {
    let mut access = ConnectionSettings {
        on_wait: progress::waits_for,
        ..ConnectionSettings::of(servers, settings)?
    };
    if is_test_helper() {
        access.client_id = gofka_faults::DEV_CLIENT_ID;
    }
    if let Some(unused) = settings.unused() {
        say(&format!("gofka: {unused}"));
    }
    Ok(access)
}

/// Reads a settings file, or the one in a user's directory.
pub(crate) fn read(path: &Path) -> Result<Settings, String> {
    read_with_references(path).map(|(settings, _)| settings)
}

/// Also returns what [`Settings::resolve_providers`] has replaced.
fn read_with_references(path: &Path) -> Result<(Settings, BTreeMap<String, String>), String> {
    let mut file = path.to_owned();
    if path.is_dir() {
        let found = CLIENT_FILES.iter().map(|name| path.join(name)).find(|file| file.exists());
        file = found.ok_or_else(|| {
            format!(
                "the directory {} has no {}; pass a settings file, or a directory that gofka user \
                 add --settings has written",
                path.display(),
                CLIENT_FILES.join(" or ")
            )
        })?;
    }
    let bytes = std::fs::read(&file)
        .map_err(|error| format!("{}: {}", shown_path(&file), user_messages::plain(&error)))?;
    let mut settings = Settings::of(&file.display().to_string(), &encoding::text(&bytes))?;
    let references = settings.resolve_providers().map_err(|error| error.message)?;
    settings.find_trust_store_beside(&file);
    Ok((settings, references))
}
