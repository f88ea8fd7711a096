//! The flags of the JVMs that tests start: hundreds in a run, most of them for a few seconds.

use std::process::Command;

use crate::setup::{self, Release};

const FIRST_COMPILER_ONLY: &str = "-XX:TieredStopAtLevel=1";

/// For a JVM with this `heap` that is quick to start. Verifying classes is a seventh of a start.
pub const fn quick(heap: &'static str) -> [&'static str; 5] {
    [
        heap,
        "-XX:+UseSerialGC",
        FIRST_COMPILER_ONLY,
        "-XX:+UnlockDiagnosticVMOptions",
        "-XX:-BytecodeVerificationRemote",
    ]
}

/// A JVM whose class path will begin with the jars of `release`. A [`quick`] one takes classes from
/// an archive; one that is measured starts as it does for users.
pub(crate) fn command(flags: &[&str], release: Release) -> Command {
    let mut command = Command::new("java");
    command.args(flags);
    if release == Release::Newest && flags.contains(&FIRST_COMPILER_ONLY) {
        // Another JDK does without the archive, and would say so in the output of tools.
        command.arg("-Xlog:cds*=off");
        command.arg(format!("-XX:SharedArchiveFile={}", setup::class_archive().display()));
    }
    command
}

/// A main class of the Java driver, with the client of `release`.
pub fn driver(release: Release, class: &str) -> Command {
    let mut command = command(&quick("-Xmx256m"), release);
    command.arg("-cp").arg(setup::java_class_path(release)).arg(format!("gofka.compat.{class}"));
    command
}
