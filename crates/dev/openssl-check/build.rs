//! Stops the build early if the system's OpenSSL is needed and missing.
//!
//! Cargo starts with the crates that most others depend on. So this script runs minutes before that
//! of `openssl-sys`.

use std::env;
use std::process::Command;

const ADVICE: [&str; 4] = [
    "Gofka's commands need OpenSSL's development files, and pkg-config is missing or finds none.",
    "On Debian or Ubuntu, run as root: apt install libssl-dev pkg-config",
    "On Fedora or RHEL, run as root: dnf install openssl-devel pkgconf-pkg-config",
    "Or set OPENSSL_NO_VENDOR=0 to compile OpenSSL, which needs Perl and takes some minutes.",
];

fn main() {
    // Cargo repeats a failed script anyway. Repeating a successful one would rebuild every crate.
    println!("cargo::rerun-if-changed=build.rs");
    if !needs_pkg_config() {
        return;
    }
    let program = env::var_os("PKG_CONFIG").unwrap_or("pkg-config".into());
    let status = Command::new(program).args(["--exists", "openssl"]).status();
    if !status.is_ok_and(|status| status.success()) {
        for line in ADVICE {
            println!("cargo::error={line}");
        }
    }
}

/// Whether `openssl-sys` will ask this machine's pkg-config. On macOS it also searches Homebrew.
fn needs_pkg_config() -> bool {
    let target = env::var("TARGET").unwrap_or_default();
    let prefix = target.to_uppercase().replace('-', "_");
    let variable = |name: &str| env::var(format!("{prefix}_{name}")).or_else(|_| env::var(name));
    cfg!(all(feature = "needed", target_os = "linux"))
        && env::var("HOST").is_ok_and(|host| host == target)
        && variable("OPENSSL_NO_VENDOR").is_ok_and(|value| value != "0")
        && variable("OPENSSL_DIR").is_err()
        && variable("OPENSSL_LIB_DIR").is_err()
}
