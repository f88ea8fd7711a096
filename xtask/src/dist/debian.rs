//! The Debian package, for `cargo xtask dist` and for `cargo xtask package`.
//!
//! cargo-deb makes it from `package.metadata.deb` in `gofka-server/Cargo.toml`. The first use
//! compiles cargo-deb, below the target directory. The test installs, uses and removes the package
//! on a temporary overlay of this machine's file system.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::contents::{Contents, THIRD_PARTY};
use super::platform::Platform;
use super::{files, licences, tools};
use crate::{builds, step};

const VERSION: &str = "3.7.0";
/// `$1` is the package. What it writes is in memory; the ports are those of a network of its own.
const TRIAL: &str = r#"
set -e
ip link set lo up
layer=/mnt
mount -t tmpfs none $layer
mkdir $layer/upper $layer/work $layer/tree
mount -t overlay -o "lowerdir=/,upperdir=$layer/upper,workdir=$layer/work" none $layer/tree
cp "$1" $layer/tree/gofka.deb
cd $layer/tree
mount --rbind /dev dev
mount -t proc none proc
export DEBIAN_FRONTEND=noninteractive
chroot . dpkg --install /gofka.deb
chroot . dpkg --listfiles gofka | grep -q THIRD-PARTY-LICENSES.txt

command=$(sed -n 's/^ExecStart=//p' lib/systemd/system/gofka.service)
chroot . setpriv --reuid=gofka --regid=gofka --init-groups \
    env --chdir=/var/lib/gofka $command > said 2>&1 &
service=$!
until grep -q 'gofka is listening' said; do
    kill -0 $service || { cat said; exit 1; }
    sleep 0.1
done
echo hello | chroot . gofka produce greetings
test "$(chroot . gofka consume greetings --to end)" = hello
test "$(chroot . stat --format=%U /var/lib/gofka/greetings-0)" = gofka
kill $service
wait $service

chroot . dpkg --remove gofka
test -e etc/gofka/gofka.toml
test -e var/lib/gofka/greetings-0
test ! -e usr/bin/gofka
chroot . dpkg --purge gofka
test ! -e etc/gofka/gofka.toml
test -e var/lib/gofka/greetings-0
"#;

/// `cargo xtask package`: builds with this machine's C compiler, into `target/debian`.
pub(crate) fn run() -> Result<(), String> {
    let platform = Platform::host().ok_or("Gofka has no packages for this machine's processor")?;
    install_cargo_deb()?;
    let binary = builds::dist_build()?;
    let contents = Contents { platform, binary, licences: licences::text(platform)? };
    let output = builds::target().join("debian");
    files::empty_directory(&output)?;
    test(&make(&contents, &output)?)
}

/// Installs cargo-deb unless it is there.
pub(super) fn install_cargo_deb() -> Result<(), String> {
    tools::require("dpkg-shlibdeps", "the package dpkg-dev")?;
    let tools = builds::target().join("tools");
    let home = tools.display().to_string();
    let install = ["install", "--locked", "--root", &home, "--version", VERSION, "cargo-deb"];
    step::cargo("cargo-deb", &install, &[])
}

/// Packages a binary that runs on this machine, and returns the path of the package.
pub(super) fn make(contents: &Contents, output: &Path) -> Result<PathBuf, String> {
    // cargo-deb takes the files from a target directory. This one has nothing else.
    let target = files::staging_directory()?;
    let staged = target.path().join("dist");
    let binary = staged.join("gofka");
    files::copy_program(&contents.binary, &binary)?;
    files::write(&staged.join(THIRD_PARTY), &contents.licences)?;
    tools::run(Command::new(&binary).arg("man").arg(staged.join("man")))?;
    let completions = step::output(Command::new(&binary).args(["completions", "bash"]))?;
    files::write(&staged.join("completions/gofka"), &completions)?;

    let mut deb = Command::new(builds::target().join("tools/bin/cargo-deb"));
    deb.env("CARGO_TARGET_DIR", target.path());
    deb.args(["--no-build", "--no-strip", "--profile", "dist", "--package", "gofka-server"]);
    Ok(PathBuf::from(step::output(deb.arg("--output").arg(output))?.trim()))
}

/// Installs, uses and removes the package, which only root can do.
pub(super) fn test(package: &Path) -> Result<(), String> {
    let package = package.display().to_string();
    if !rustix::process::geteuid().is_root() {
        println!("{package} is built but not tested: its test needs root");
        return Ok(());
    }
    let mut unshare = Command::new("unshare");
    unshare.args(["--mount", "--net", "--pid", "--fork", "--kill-child"]);
    let tested = step::quietly(unshare.args(["sh", "-xc", TRIAL, "trial", &package]));
    tested.map_err(|log| format!("{log}the test of {package} failed at the last command above"))?;
    println!("== {package} was installed, used and removed");
    Ok(())
}
