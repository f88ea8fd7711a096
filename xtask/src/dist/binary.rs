//! Compiles the `gofka` binary of a platform, and checks that a binary suits its platform.
//!
//! On Linux, Zig is the C compiler and the linker (through cargo-zigbuild). It links for any
//! processor and any version of glibc. macOS needs a Mac, because the binary links the frameworks
//! Security and CoreFoundation from Apple's SDK.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::platform::{GLIBC, MACOS, Platform, System};
use super::{elf, files, tools};
use crate::{builds, root, step};

/// How a 64-bit Mach-O file for arm64 begins.
const MACH_O_ARM64: [u8; 8] = [0xcf, 0xfa, 0xed, 0xfe, 0x0c, 0x00, 0x00, 0x01];

/// Installs Rust's standard library for the platform, unless the toolchain has it.
pub(super) fn install_target(platform: &Platform) -> Result<(), String> {
    let Platform { name, target, .. } = platform;
    if !platform.is_tested() {
        let needed = match platform.system {
            System::Linux => "Linux",
            System::Mac => "a Mac with Apple silicon, for the frameworks of Apple's SDK",
        };
        return Err(format!(
            "cannot compile for {name} here: that needs {needed}. Run this command there, or \
             package a binary with --binary {name}=FILE"
        ));
    }
    let mut rustc = Command::new("rustc");
    let libraries = step::output(rustc.args(["--print", "target-libdir", "--target", target]))?;
    if Path::new(libraries.trim()).exists() {
        return Ok(());
    }
    tools::require("rustup", &format!("it, or Rust's standard library for {target}"))?;
    step::run("Rust target", "rustup", &["target", "add", target], &[])
}

/// Compiles the binary, and returns its path.
pub(super) fn compile(platform: &Platform) -> Result<PathBuf, String> {
    let name = format!("build for {}", platform.name);
    let flags = ["--locked", "--profile", "dist", "--bin", "gofka", "--target"];
    let commit = builds::source_commit()?;
    let environment = builds::package_environment(&commit);
    match platform.system {
        System::Linux => {
            let [major, minor] = GLIBC;
            let target = format!("{}.{major}.{minor}", platform.target);
            // cargo-zigbuild finds Zig through the first `python3` in the path.
            let path = env::var("PATH").unwrap_or_default();
            let path = format!("{}:{path}", tools::directory().display());
            let compiler = root().join(".cargo/target-cc.sh").display().to_string();
            let zigbuild = tools::program("cargo-zigbuild").display().to_string();
            let arguments = [&["zigbuild"], &flags[..], &[&target]].concat();
            let environment = [environment, vec![("PATH", &path), ("CC", &compiler)]].concat();
            step::run(&name, &zigbuild, &arguments, &environment)?;
        }
        System::Mac => {
            let arguments = [&["build"], &flags[..], &[platform.target]].concat();
            let environment = [environment, vec![("MACOSX_DEPLOYMENT_TARGET", MACOS)]].concat();
            step::cargo(&name, &arguments, &environment)?;
        }
    }
    let binary = builds::target().join(platform.target).join("dist/gofka");
    builds::check_names_commit(&binary, &commit)?;
    Ok(binary)
}

/// Fails if the binary would not run on every machine that its packages are for.
pub(super) fn check(platform: &Platform, binary: &Path) -> Result<(), String> {
    let bytes = files::read(binary)?;
    let is_mach_o = bytes.starts_with(&MACH_O_ARM64);
    let problems = match platform.elf_machine {
        Some(_) if !bytes.starts_with(b"\x7fELF") => vec!["it is not an ELF file".to_owned()],
        Some(machine) => elf::problems(&elf::describe(binary)?, machine),
        None if is_mach_o => Vec::new(),
        None => vec!["it is not a Mach-O file for arm64".to_owned()],
    };
    if problems.is_empty() {
        return Ok(());
    }
    Err(format!(
        "{} does not run on {}: {}. Compile it with `cargo xtask dist --platform {}`",
        binary.display(),
        platform.requirements(),
        problems.join("; "),
        platform.name
    ))
}
