//! The binaries of earlier releases, for clusters that mix releases.
//!
//! A binary is built once from the project's git history, unless `GOFKA_RELEASED` names a directory
//! that has it as `COMMIT/gofka` or `COMMIT/gofka.xz`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use super::{SetupError, cargo, lock, run, system};
use crate::paths;

/// The commit of release 0.1.0.
pub const RELEASE_0_1: &str = "9071e25";
/// The commit of release 0.2.0.
pub const RELEASE_0_2: &str = "7b81ed69";
/// The commit of release 0.3.0.
pub const RELEASE_0_3: &str = "25a099fc";
/// The commit of release 0.4.0.
pub const RELEASE_0_4: &str = "8bbccbd1";
/// The commit of release 0.5.0.
pub const RELEASE_0_5: &str = "5ce3f1d5";
/// The commit of the newest release.
pub const LAST_RELEASE: &str = RELEASE_0_5;

const RELEASES: [&str; 5] = [RELEASE_0_1, RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_0_5];

/// Writes the content of the archive `$1` to `$2`, completely or not at all.
const UNPACK: &str = r#"xz --decompress --stdout "$1" > "$2.part" && chmod +x "$2.part" &&
    mv "$2.part" "$2""#;

/// The `gofka` binary of a commit, which is given by its hash.
pub fn released(commit: &str) -> Result<PathBuf, SetupError> {
    let release = RELEASES.into_iter().find(|release| commit.starts_with(release));
    let commit = release.unwrap_or(commit);
    let kept = env::var_os("GOFKA_RELEASED").filter(|_| release.is_some());
    let kept = kept.map(|dir| paths::root().join(dir).join(commit));
    if let Some(binary) = kept.iter().map(|dir| dir.join("gofka")).find(|path| path.exists()) {
        return Ok(binary);
    }
    let _lock = lock(".lock-released")?;
    let dir = paths::tools().join("released");
    let binary = dir.join(commit);
    if !binary.exists() {
        fs::create_dir_all(&dir)?;
        match kept {
            Some(kept) => unpack(&kept.join("gofka.xz"), &binary)?,
            None => build(commit, &dir.join("target"), &binary)?,
        }
    }
    Ok(binary)
}

fn unpack(archive: &Path, binary: &Path) -> Result<(), SetupError> {
    if !archive.exists() {
        return Err(SetupError::NoRelease(archive.with_extension("")));
    }
    system("xz")?;
    run(Command::new("sh").args(["-c", UNPACK, "unpack"]).args([archive, binary]))
}

/// All releases share `target`, so that they compile their common dependencies once.
fn build(commit: &str, target: &Path, binary: &Path) -> Result<(), SetupError> {
    let sources = tempfile::tempdir()?;
    let mut clone = Command::new("git");
    clone.args(["clone", "--quiet", "--shared", "--no-checkout"]);
    run(clone.arg(paths::root()).arg(sources.path()))?;
    let mut checkout = Command::new("git");
    run(checkout.current_dir(&sources).args(["checkout", "--quiet", "--detach", commit]))?;
    let mut build = cargo(target);
    build.args(["build", "--release", "--locked", "-p", "gofka-server", "--bin", "gofka"]);
    run(build.current_dir(&sources))?;
    Ok(fs::rename(target.join("release/gofka"), binary)?)
}
