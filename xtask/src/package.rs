//! `cargo xtask package`: a Debian package of the `dist` build, in `target/debian`.
//!
//! cargo-deb makes it from `package.metadata.deb` in `gofka-server/Cargo.toml`. The first use
//! compiles cargo-deb, below the target directory. Then it is tried: installed, used and removed,
//! on a layer over this machine that goes with the trial.

use std::process::Command;
use std::{fs, io};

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

pub(crate) fn run() -> Result<(), String> {
    let tools = builds::target().join("tools");
    let home = tools.display().to_string();
    let install = ["install", "--locked", "--root", &home, "--version", VERSION, "cargo-deb"];
    step::cargo("cargo-deb", &install, &[])?;
    step::cargo("dist build", &["build", "--profile", "dist", "--bin", "gofka"], &[])?;
    describe_commands().map_err(|error| format!("manual pages and completions: {error}"))?;
    let program = tools.join("bin/cargo-deb").display().to_string();
    let made = builds::target().join("debian");
    // Packages of earlier versions.
    let _none = fs::remove_dir_all(&made);
    step::run(
        "package",
        &program,
        &["--no-build", "--profile", "dist", "--package", "gofka-server"],
        &[],
    )?;
    let package = fs::read_dir(&made).ok().and_then(|mut entries| entries.next()?.ok());
    let package = package.ok_or("cargo-deb leaves no package")?.path().display().to_string();
    if !rustix::process::geteuid().is_root() {
        println!("{package} is made; as root it would be tried, too");
        return Ok(());
    }
    let alone = ["--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-c", TRIAL, "trial"];
    step::run("trial", "unshare", &[&alone[..], &[&package]].concat(), &[])
}

/// Has the program write its manual pages and what completes its commands, beside itself.
fn describe_commands() -> io::Result<()> {
    let program = builds::target().join("dist/gofka");
    let folder = program.parent().expect("it lies in a folder");
    let said = Command::new(&program).arg("man").arg(folder.join("man")).status()?;
    let completions = Command::new(&program).args(["completions", "bash"]).output()?;
    if !said.success() || !completions.status.success() {
        return Err(io::Error::other("the program does not write them"));
    }
    fs::create_dir_all(folder.join("completions"))?;
    fs::write(folder.join("completions/gofka"), completions.stdout)
}
