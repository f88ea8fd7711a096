//! Asks for confirmation before something is permanently deleted or put at risk.
//!
//! Used by commands that take `--yes`.

use std::io::{self, IsTerminal as _, Write as _};
use std::sync::OnceLock;

use gofka_admin::{Result, fail};

use crate::{Stop, progress};

/// The profile that the command connects with, which every question names.
static PROFILE: OnceLock<String> = OnceLock::new();

/// Records the profile of this process. Returns false if it was recorded before.
pub(crate) fn set_profile(description: String) -> bool {
    PROFILE.set(description).is_ok()
}

/// Succeeds if the user confirms `question` or passed `--yes`. Fails if the user declines or there
/// is no terminal.
pub(crate) fn deletion(yes: bool, question: impl FnOnce() -> Result<String>) -> Result<(), Stop> {
    if yes {
        return Ok(());
    }
    if !io::stdin().is_terminal() {
        let why =
            "cannot ask for confirmation without a terminal; pass --yes to delete permanently";
        return Err(Stop::from(why));
    }
    if is_affirmed(&question()?)? { Ok(()) } else { Err(Stop::from("nothing was deleted")) }
}

/// Confirms a step that may lose acknowledged data. The caller has already said what may be lost.
pub(crate) fn data_loss(yes: bool, question: &str) -> Result<(), Stop> {
    if yes || (io::stdin().is_terminal() && is_affirmed(question)?) {
        return Ok(());
    }
    Err(Stop::from("nothing was changed; pass --yes to accept the possible data loss"))
}

/// Confirms a change that deletes no data. `consequence` is a clause that says what it risks.
pub(crate) fn risk(yes: bool, consequence: &str) -> Result<(), Stop> {
    let question = format!("Warning: {consequence}. Continue?");
    if yes || (io::stdin().is_terminal() && is_affirmed(&question)?) {
        return Ok(());
    }
    fail!("nothing was changed, because {consequence}; pass --yes to continue")
}

/// Confirms that records are produced, which cannot be undone.
pub(crate) fn sending(yes: bool, question: &str) -> Result<(), Stop> {
    if yes || (io::stdin().is_terminal() && is_affirmed(question)?) {
        return Ok(());
    }
    Err(Stop::from("nothing was sent; pass --yes to send without confirmation"))
}

/// Confirms that a backup is restored. The caller has already described it.
pub(crate) fn restoring(yes: bool) -> Result<(), Stop> {
    if yes || (io::stdin().is_terminal() && is_affirmed("Restore this backup?")?) {
        return Ok(());
    }
    Err(Stop::from("nothing was restored; pass --yes to restore without confirmation"))
}

/// Confirms a plan that the caller has shown.
pub(crate) fn plan(yes: bool, question: &str) -> Result<(), Stop> {
    if yes || (io::stdin().is_terminal() && is_affirmed(question)?) {
        return Ok(());
    }
    Err(Stop::from("nothing was changed; pass --yes to apply the plan without confirmation"))
}

fn is_affirmed(question: &str) -> io::Result<bool> {
    progress::end();
    let profile = PROFILE.get().map(|profile| format!(" ({profile})")).unwrap_or_default();
    write!(io::stderr(), "{question}{profile} [y/N] ")?;
    let mut response = String::new();
    io::stdin().read_line(&mut response)?;
    Ok(matches!(response.trim(), "y" | "Y" | "yes"))
}
