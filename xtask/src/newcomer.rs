//! `cargo xtask newcomer`: does what README.md tells a new user, from nothing to a dashboard's
//! numbers, and says how long that takes.
//!
//! It happens on a bare Debian, which goes with the trial: there is nothing but the toolchain of
//! this machine, an empty home folder, and the sources as git has them. So everything else is
//! installed as README.md says. What this machine needs to reach its registries is kept.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, fs, io};

use compat_tests::doc_test::DocTest;
use compat_tests::lan::{self, Terminal};
use compat_tests::process::Process;
use compat_tests::setup::Tool;

use crate::{root, step};

/// How long somebody tries who is only curious.
const FIRST_MESSAGE_MAX: Duration = Duration::from_secs(12 * 60);

/// Downloads take most of it.
const MAKE_LIMIT: Duration = Duration::from_secs(15 * 60);

/// Where README.md begins to tell them what to do.
const FIRST: &str = "\n## A first message\n";

/// What stands before a command whose mounts and processes end with it.
const ALONE: [&str; 5] = ["unshare", "--mount", "--pid", "--fork", "--kill-child"];

/// Makes the system `$1`: this machine's release, from where apt-get has it.
const MAKE: &str = r#"set -e
. /etc/os-release
from=$(apt-get indextargets --format '$(REPO_URI)' \
    "Codename: $VERSION_CODENAME" 'Identifier: Packages' | head -n 1)
debootstrap --variant=minbase "$VERSION_CODENAME" "$1" $from
apt-config dump | sed -n '/^Acquire::\(http\|Check\)/p' > "$1/etc/apt/apt.conf.d/network"
for kept in /etc/pip.conf /usr/local/share/ca-certificates; do
    [ ! -e $kept ] || cp --recursive $kept "$1$kept"
done
touch "$1/etc/hosts" "$1/etc/resolv.conf""#;

/// Runs a command in the system `$1`, which has the folders `$2` and `$3` of this machine, too.
const ENTER: &str = r#"set -e
cd "$1"
mkdir --parents ".$2" ".$3"
mount --bind "$2" ".$2"
mount --bind --options ro "$3" ".$3"
for file in hosts resolv.conf; do mount --bind /etc/$file etc/$file; done
mount --rbind /dev dev
mount --types proc none proc
shift 3
exec chroot . "$@""#;

/// Variables that say how registries are reached, by how their names begin.
const KEPT: [&str; 7] = [
    "CARGO_HTTP_",
    "CARGO_NET_",
    "CARGO_REGISTR",
    "CARGO_SOURCE_",
    "PIP_",
    "REQUESTS_CA_BUNDLE",
    "SSL_CERT_",
];

/// Where Debian has its programs.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

pub(crate) fn run() -> Result<(), String> {
    for tool in [Tool::Network, Tool::Debootstrap] {
        tool.install().map_err(|error| error.to_string())?;
    }
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    // Nothing is left of it where this process is ended, either.
    let _owner = Process::spawn(Command::new("sleep").arg("infinity"), Some(folder.path()))
        .map_err(|error| error.to_string())?;
    let sources = folder.path().join("home/gofka");
    let terminal = bare_debian(folder.path(), &sources)?;
    let readme = fs::read_to_string(sources.join("README.md")).map_err(|e| e.to_string())?;
    let (_, first_message) = readme.split_once(FIRST).ok_or("README.md has another structure")?;
    let first_message = first_message.split("\n## ").next().unwrap_or_default();

    let begin = Instant::now();
    DocTest::with_installation(terminal).run(Path::new("README.md"), first_message)?;
    let taken = begin.elapsed();
    println!("{:.1} s in all", taken.as_secs_f32());
    if taken <= FIRST_MESSAGE_MAX {
        Ok(())
    } else {
        Err(format!("the first message took more than {} s", FIRST_MESSAGE_MAX.as_secs()))
    }
}

/// Makes a new machine's files in `folder`, and `sources` in its home. This is its terminal.
fn bare_debian(folder: &Path, sources: &Path) -> Result<Terminal, String> {
    let [system, home] = ["system", "home"].map(|name| folder.join(name));
    let [from, to] = [&root(), sources].map(|path| path.display().to_string());
    step::run("sources", "git", &["clone", "--quiet", &from, &to], &[])?;
    keep_configuration(&home).map_err(|error| format!("configuration: {error}"))?;
    let toolchain = toolchain().map_err(|error| format!("rustc: {error}"))?;
    let [system, home] = [system, home].map(|path| path.display().to_string());
    println!("== a bare Debian is made, which takes a minute");
    let log = folder.join("log");
    let mut make = Command::new(ALONE[0]);
    make.args(&ALONE[1..]).args(["sh", "-c", MAKE, "make", &system]);
    let made = lan::start(make, &log).wait(MAKE_LIMIT);
    if !made.is_some_and(|status| status.success()) {
        let said = fs::read_to_string(log).unwrap_or_default();
        return Err(format!("no bare Debian can be made:\n{said}"));
    }

    let enter = ["sh", "-c", ENTER, "enter", &system, &home, &toolchain];
    Ok(Terminal {
        environment: environment(&home, &toolchain),
        folder: Some(sources.to_owned()),
        entry: ALONE.into_iter().chain(enter).map(str::to_owned).collect(),
    })
}

/// The folder of the toolchain that runs this.
fn toolchain() -> io::Result<String> {
    let said = Command::new("rustc").current_dir(root()).args(["--print", "sysroot"]).output()?;
    Ok(String::from_utf8_lossy(&said.stdout).trim().to_owned())
}

/// A terminal's variables in this home.
fn environment(home: &str, toolchain: &str) -> Vec<String> {
    let is_kept = |name: &str| {
        KEPT.iter().any(|begin| name.starts_with(begin)) || name.to_lowercase().ends_with("_proxy")
    };
    let kept = env::vars().filter(|(name, _)| is_kept(name));
    let path = format!("PATH={home}/.cargo/bin:{toolchain}/bin:{PATH}");
    let home = format!("HOME={home}");
    kept.map(|(name, value)| format!("{name}={value}")).chain([path, home]).collect()
}

/// Copies the files in which cargo and pip are told how to reach their registries.
fn keep_configuration(home: &Path) -> io::Result<()> {
    let Some(old) = env::home_dir() else { return Ok(()) };
    let cargo = env::var_os("CARGO_HOME").map_or_else(|| old.join(".cargo"), Into::into);
    for (folder, name, new) in
        [(cargo, "config.toml", ".cargo"), (old.join(".config/pip"), "pip.conf", ".config/pip")]
    {
        if folder.join(name).exists() {
            fs::create_dir_all(home.join(new))?;
            fs::copy(folder.join(name), home.join(new).join(name))?;
        }
    }
    Ok(())
}
