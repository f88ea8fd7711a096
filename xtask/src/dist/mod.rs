//! `cargo xtask dist`: builds the packages of a release into `target/packages`, and tests them.
//!
//! Each platform has one binary (`binary`), which goes into all of its packages (`archive`,
//! `wheel`, `npm`, `debian`) with the `licences` of its dependencies. The tests are in
//! `xtask/packages`.

mod archive;
mod binary;
mod contents;
pub(crate) mod debian;
mod elf;
mod files;
mod licences;
mod npm;
mod platform;
mod tools;
mod wheel;

use std::path::{self, Path, PathBuf};
use std::process::Command;

use clap::Args;

use self::contents::Contents;
use self::platform::{PLATFORMS, Platform, System};
use crate::{builds, step};

#[derive(Args, Default)]
pub(crate) struct Options {
    /// Build only for this platform: linux-x86_64, linux-aarch64 or macos-aarch64; can be repeated
    #[arg(long = "platform", value_name = "PLATFORM", value_parser = Platform::named)]
    platforms: Vec<&'static Platform>,
    /// Package and test this binary instead of compiling one; selects its platform, can be repeated
    #[arg(long = "binary", value_name = "PLATFORM=FILE", value_parser = given_binary)]
    binaries: Vec<(&'static Platform, PathBuf)>,
    /// Leave out the Debian package, which needs dpkg and compiles cargo-deb
    #[arg(long)]
    no_debian: bool,
}

impl Options {
    /// The selected platforms, each with its binary if that exists already.
    fn selection(&self) -> Vec<(&'static Platform, Option<&Path>)> {
        if self.platforms.is_empty() && self.binaries.is_empty() {
            return default_platforms().into_iter().map(|platform| (platform, None)).collect();
        }
        let select = |platform: &'static Platform| {
            let given = self.binaries.iter().rfind(|(named, _)| *named == platform);
            let binary = given.map(|(_, file)| file.as_path());
            (binary.is_some() || self.platforms.contains(&platform)).then_some((platform, binary))
        };
        PLATFORMS.iter().filter_map(select).collect()
    }

    /// The Debian package is built only for the architecture of this machine.
    fn wants_debian(&self, platform: &Platform) -> bool {
        !self.no_debian && platform.system == System::Linux && platform.is_host()
    }
}

fn given_binary(text: &str) -> Result<(&'static Platform, PathBuf), String> {
    let (name, file) = text.split_once('=').ok_or("write it as PLATFORM=FILE")?;
    let file = path::absolute(file).map_err(|cause| format!("invalid file name: {cause}"))?;
    Ok((Platform::named(name)?, file))
}

/// The platforms that this machine builds for when none is selected.
fn default_platforms() -> Vec<&'static Platform> {
    PLATFORMS.iter().filter(|it| it.is_tested()).collect()
}

/// The same without this machine's own.
pub(crate) fn other_platforms() -> impl Iterator<Item = &'static Platform> {
    default_platforms().into_iter().filter(|platform| !platform.is_host())
}

/// Writes the `THIRD-PARTY-LICENSES.txt` of this machine's platform to `file`.
pub(crate) fn write_licences(file: &Path) -> Result<(), String> {
    files::write(file, &licences::text(host()?)?)
}

fn host() -> Result<&'static Platform, String> {
    Platform::host().ok_or_else(|| "Gofka has no packages for this machine's platform".to_owned())
}

/// Compiles the binary of this machine's packages, and returns its path.
pub(crate) fn compile_for_host() -> Result<PathBuf, String> {
    tools::install()?;
    binary::compile(host()?)
}

/// Fails if the binary does not suit this machine's packages.
pub(crate) fn check_for_host(binary: &Path) -> Result<(), String> {
    binary::check(host()?, binary)
}

/// Builds and tests this machine's packages, from `binary` if it is given.
pub(crate) fn run_for_host(binary: Option<PathBuf>) -> Result<(), String> {
    match binary {
        Some(binary) => run(&Options { binaries: vec![(host()?, binary)], ..Options::default() }),
        None => run_for(host()?),
    }
}

/// Builds and tests the packages of one platform.
pub(crate) fn run_for(platform: &'static Platform) -> Result<(), String> {
    run(&Options { platforms: vec![platform], ..Options::default() })
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let selection = options.selection();
    // A missing tool must not show only after an hour of compiling.
    tools::install()?;
    for &(platform, given) in &selection {
        if given.is_none() {
            binary::install_target(platform)?;
        }
        tools::require_for(platform)?;
        if options.wants_debian(platform) {
            debian::install_cargo_deb()?;
        }
    }
    let mut all_contents = Vec::new();
    for &(platform, given) in &selection {
        let binary = given.map_or_else(|| binary::compile(platform), |it| Ok(it.to_owned()))?;
        binary::check(platform, &binary)?;
        all_contents.push(Contents { platform, binary, licences: licences::text(platform)? });
    }

    let output = builds::target().join("packages");
    files::empty_directory(&output)?;
    npm::make_launcher(&output)?;
    wheel::make_client(&output)?;
    let mut debian_package = None;
    for contents in &all_contents {
        println!("== packaging {}", contents.platform.name);
        archive::make(contents, &output)?;
        wheel::make_server(contents, &output)?;
        npm::make_for_platform(contents, &output)?;
        if options.wants_debian(contents.platform) {
            debian_package = Some(debian::make(contents, &output)?);
        }
    }
    let checksums = write_checksums(&output)?;

    for contents in &all_contents {
        test(contents, &output)?;
    }
    debian_package.as_deref().map_or(Ok(()), debian::test)?;
    print!("The packages are in {}:\n{checksums}", output.display());
    Ok(())
}

/// Writes `SHA256SUMS`, and returns its text.
fn write_checksums(output: &Path) -> Result<String, String> {
    let mut shasum = Command::new("sh");
    shasum.args(["-c", r#"cd "$1" && shasum --algorithm 256 -- *"#, "checksums"]).arg(output);
    let checksums = step::output(&mut shasum)?;
    files::write(&output.join("SHA256SUMS"), &checksums)?;
    Ok(checksums)
}

fn test(contents: &Contents, output: &Path) -> Result<(), String> {
    let platform = contents.platform;
    let (selected, emulator) = if platform.is_host() {
        ("not emulated", String::new())
    } else if let Some(emulator) = platform.emulator() {
        ("not native", emulator.join(" "))
    } else {
        println!("== {} cannot run here: its packages are labelled untested", platform.name);
        ("not native and not emulated", String::new())
    };
    let [packages, binary] = [output, &contents.binary].map(|path| path.display().to_string());
    let environment = [
        ("DIST_PACKAGES", packages.as_str()),
        ("DIST_VERSION", contents::VERSION),
        ("DIST_BINARY", &binary),
        ("DIST_PLATFORM", platform.name),
        ("DIST_WHEEL_TAG", platform.wheel_tag),
        ("DIST_NPM_PLATFORM", &platform.npm_name()),
        ("DIST_EMULATOR", &emulator),
        ("PYTHONDONTWRITEBYTECODE", "1"),
    ];
    let pytest = tools::program("pytest").display().to_string();
    let name = format!("tests of {}", platform.name);
    step::run(&name, &pytest, &["xtask/packages", "-m", selected], &environment)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    fn selection(line: &str) -> Result<Vec<String>, String> {
        let words = ["dist"].into_iter().chain(line.split_whitespace());
        let options = Line::try_parse_from(words).map_err(|error| error.to_string())?.options;
        let shown = |(platform, file): (&Platform, Option<&Path>)| {
            format!("{} {}", platform.name, file.unwrap_or(Path::new("compiled")).display())
        };
        Ok(options.selection().into_iter().map(shown).collect())
    }

    #[test]
    fn a_given_binary_selects_its_platform_and_is_not_compiled() {
        assert_eq!(selection("--binary linux-aarch64=/a=b").unwrap(), ["linux-aarch64 /a=b"]);
        let line = "--platform linux-aarch64 --platform linux-x86_64 --binary linux-x86_64=/a";
        assert_eq!(selection(line).unwrap(), ["linux-x86_64 /a", "linux-aarch64 compiled"]);
    }

    #[test]
    fn without_flags_the_default_platforms_are_compiled() {
        let selected = selection("").unwrap();
        assert!(selected.contains(&format!("{} compiled", Platform::host().unwrap().name)));
        assert_eq!(selected.len(), default_platforms().len());
    }

    #[test]
    fn a_wrong_flag_is_answered_with_the_right_form() {
        assert!(selection("--platform windows").unwrap_err().contains("linux-x86_64, linux-aarch"));
        assert!(selection("--binary gofka").unwrap_err().contains("write it as PLATFORM=FILE"));
    }
}
