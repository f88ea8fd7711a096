//! The programs that the tests take from the system, and the Debian packages that provide them.
//!
//! Root installs what is missing with `apt-get`. Other users get the command that does so.

use std::collections::BTreeSet;
use std::process::Command;

use super::{CHROMIUM, SetupError, lock, run};

/// The packages of a tier of tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packages {
    /// Those that the README's install line brings.
    FirstTier,
    /// Those, and the toolchains of the other clients.
    CiTier,
}

/// Which test runs need a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NeededBy {
    /// The build, and the first tier.
    Everyone,
    /// The CI tier.
    Clients,
    /// Only tests that need root use it.
    Root,
    /// Only the gate, the search or another command uses it.
    Other,
}
use NeededBy::{Clients, Everyone, Other, Root};

/// A command that succeeds if the program is there, its package, and who needs it.
const PROGRAMS: &[(&[&str], &str, NeededBy)] = &[
    (&["g++", "--version"], "build-essential", Everyone),
    (&["make", "--version"], "build-essential", Everyone),
    (&["pkg-config", "--version"], "pkg-config", Everyone),
    (&["pkg-config", "--exists", "openssl"], "libssl-dev", Everyone),
    (&["git", "--version"], "git", Everyone),
    (&["curl", "--version"], "curl", Everyone),
    (&["openssl", "version"], "openssl", Clients),
    (&["kcat", "-V"], "kcat", Clients),
    (&["python3", "-c", "import ensurepip"], "python3-venv", Everyone),
    (&["go", "version"], "golang-go", Clients),
    (&["java", "-version"], "default-jdk-headless", Clients),
    (&["javac", "-version"], "default-jdk-headless", Clients),
    (&["mvn", "-version"], "maven", Clients),
    (&["node", "--version"], "nodejs", Clients),
    (&["npm", "--version"], "npm", Clients),
    (&[CHROMIUM, "--version"], "chromium", Clients),
    (&["valgrind", "--version"], "valgrind", Clients),
    (&["pgrep", "--version"], "procps", Clients),
    (&["fincore", "--version"], "util-linux-extra", Clients),
    (&["systemd-analyze", "--version"], "systemd", Clients),
    (&["strace", "-V"], "strace", Root),
    (&["ip", "-V"], "iproute2", Root),
    (&["nc", "-h"], "netcat-openbsd", Root),
    (&["nft", "--version"], "nftables", Root),
    (&["mkfs.ext4", "-V"], "e2fsprogs", Root),
    (&["mkfs.xfs", "-V"], "xfsprogs", Root),
    (&["losetup", "--version"], "mount", Root),
    (&["xz", "--version"], "xz-utils", Other),
    (&["debootstrap", "--version"], "debootstrap", Other),
    (&["mmdebstrap", "--version"], "mmdebstrap", Other),
    (&["qemu-system-x86_64", "--version"], "qemu-system-x86", Other),
];

/// Makes sure that all programs are there that this user's run of a tier needs.
pub fn ensure_system_packages(packages: Packages) -> Result<(), SetupError> {
    let with_clients = packages == Packages::CiTier;
    ensure(|_, needed_by| match needed_by {
        Everyone => true,
        Clients => with_clients,
        Root => with_clients && is_root(),
        Other => false,
    })
}

/// Makes sure that one program of the table is there.
pub(super) fn system(program: &str) -> Result<(), SetupError> {
    assert!(PROGRAMS.iter().any(|(probe, ..)| probe[0] == program), "{program} has no package");
    ensure(|name, _| name == program)
}

fn ensure(is_needed: impl Fn(&str, NeededBy) -> bool) -> Result<(), SetupError> {
    let missing = || -> Vec<&str> {
        let needed = PROGRAMS.iter().filter(|(probe, _, by)| is_needed(probe[0], *by));
        let missing = needed.filter(|(probe, ..)| !succeeds(probe));
        missing.map(|(_, package, _)| *package).collect::<BTreeSet<_>>().into_iter().collect()
    };
    let mut packages = missing();
    if !packages.is_empty() {
        apt_install(&packages)?;
        packages = missing();
    }
    if packages.is_empty() { Ok(()) } else { Err(SetupError::Missing(packages.join(" "))) }
}

/// Whether a program, given with its arguments, runs and succeeds.
pub(super) fn succeeds(words: &[&str]) -> bool {
    Command::new(words[0]).args(&words[1..]).output().is_ok_and(|output| output.status.success())
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Installs `packages`, which only root can do.
pub(super) fn apt_install(packages: &[&str]) -> Result<(), SetupError> {
    if !is_root() {
        return Err(SetupError::Missing(packages.join(" ")));
    }
    // Tools are installed in parallel, and apt-get fails while another one runs.
    let _lock = lock(".lock-apt")?;
    let apt = |arguments: &[&str]| {
        run(Command::new("apt-get").env("DEBIAN_FRONTEND", "noninteractive").args(arguments))
    };
    // On a new machine, an installation needs a fresh index. Offline, an old one may do.
    let _stale = apt(&["update", "-qq"]);
    apt(&[&["install", "-y", "-qq"], packages].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_readme_installs_every_package_that_the_first_tier_needs() {
        let readme = std::fs::read_to_string(crate::paths::root().join("README.md")).unwrap();
        let line = readme.lines().find(|line| line.contains("apt install")).unwrap();
        for (_, package, _) in PROGRAMS.iter().filter(|(.., by)| *by == Everyone) {
            assert!(line.split(' ').any(|word| word == *package), "{package}: {line}");
        }
    }
}
