//! The npm packages: the launcher `gofka`, and one package with the binary of each platform.
//!
//! These are optional dependencies of the launcher, and npm installs the one that suits the
//! machine. No package has an install script. `config/npm` has the launcher and its test helper.

use std::path::Path;
use std::process::Command;

use serde_json::{Map, Value, json};

use super::contents::{Contents, LICENCE, SUMMARY, USAGE, VERSION};
use super::platform::{PLATFORMS, Platform, System};
use super::{files, tools};
use crate::root;

pub(super) fn make_launcher(output: &Path) -> Result<(), String> {
    let staging = files::staging_directory()?;
    let staged = |name| staging.path().join(name);
    files::copy_program(&root().join("config/npm/gofka.js"), &staged("gofka.js"))?;
    for name in ["binary.js", "faults.js", "testing.js", "testing.d.ts"] {
        files::copy(&root().join("config/npm").join(name), &staged(name))?;
    }
    files::copy(&root().join("LICENSE"), &staged("LICENSE"))?;
    files::write(&staged("README.md"), &format!("# Gofka {VERSION}\n\n{SUMMARY}.\n\n{USAGE}"))?;
    pack(staging.path(), &launcher_manifest(), output)
}

pub(super) fn make_for_platform(contents: &Contents, output: &Path) -> Result<(), String> {
    let staging = files::staging_directory()?;
    contents.write_all(staging.path())?;
    pack(staging.path(), &platform_manifest(contents), output)
}

fn pack(directory: &Path, manifest: &Value, output: &Path) -> Result<(), String> {
    files::write(&directory.join("package.json"), &format!("{manifest:#}\n"))?;
    let mut npm = Command::new("npm");
    tools::run(
        npm.current_dir(directory).args(["pack", "--offline", "--pack-destination"]).arg(output),
    )
}

fn package_name(platform: &Platform) -> String {
    format!("@gofka/{}", platform.npm_name())
}

fn launcher_manifest() -> Value {
    let platforms: Map<_, _> =
        PLATFORMS.iter().map(|it| (package_name(it), VERSION.into())).collect();
    json!({
        "name": "gofka",
        "version": VERSION,
        "description": SUMMARY,
        "license": LICENCE,
        "bin": { "gofka": "gofka.js" },
        "main": "testing.js",
        "types": "testing.d.ts",
        "engines": { "node": ">=18" },
        "optionalDependencies": platforms,
    })
}

fn platform_manifest(contents: &Contents) -> Value {
    let platform = contents.platform;
    let mut manifest = json!({
        "name": package_name(platform),
        "version": VERSION,
        "description": contents.summary(),
        "license": LICENCE,
        "os": [platform.npm_os()],
        "cpu": [platform.npm_cpu],
        // Yarn would otherwise leave the binary in a zip file.
        "preferUnplugged": true,
    });
    if platform.system == System::Linux {
        manifest["libc"] = json!(["glibc"]);
    }
    manifest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_launcher_depends_on_each_platform_package_at_its_exact_version() {
        let launcher = launcher_manifest();
        let dependencies = launcher["optionalDependencies"].as_object().unwrap();
        assert_eq!(dependencies.len(), PLATFORMS.len());
        for platform in &PLATFORMS {
            let manifest = platform_manifest(&Contents::without_files(platform.name));
            assert_eq!(dependencies[manifest["name"].as_str().unwrap()], manifest["version"]);
        }
    }

    /// npm refuses a package with `libc` on any system other than Linux.
    #[test]
    fn only_linux_packages_ask_for_glibc() {
        let limits = |name| {
            let manifest = platform_manifest(&Contents::without_files(name));
            json!([manifest["os"], manifest["cpu"], manifest["libc"]])
        };
        assert_eq!(limits("linux-x86_64"), json!([["linux"], ["x64"], ["glibc"]]));
        assert_eq!(limits("macos-aarch64"), json!([["darwin"], ["arm64"], null]));
    }
}
