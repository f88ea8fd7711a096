//! Lints the programs in other languages. `ruff.toml`, `eslint.config.cjs` and
//! `linters/unvetted.txt` list the existing findings, which are left as they are.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use compat_tests::paths;
use compat_tests::process::passes;
use compat_tests::setup::{self, Tool};

/// `go vet` has no configuration that could name files.
const UNVETTED: &str = include_str!("linters/unvetted.txt");

#[test]
fn ruff_accepts_new_python() {
    Tool::Linters.ensure();
    let mut ruff = Command::new(setup::linter("ruff"));
    // The source tree stays as it is.
    passes(ruff.current_dir(paths::root()).args(["check", "--no-cache"]));
}

#[test]
fn shellcheck_accepts_the_scripts_that_are_shipped() {
    Tool::Linters.ensure();
    let mut find = Command::new("find");
    find.args(["config", "compat-tests/image", "-name", "*.sh", "-exec"]).arg(setup::shellcheck());
    find.args(["--external-sources", "--source-path=SCRIPTDIR", "{}", "+"]);
    passes(find.current_dir(paths::root()));
}

#[test]
fn eslint_accepts_new_javascript() {
    Tool::Linters.ensure();
    let modules = setup::eslint_modules();
    let mut eslint = Command::new(modules.join(".bin/eslint"));
    // The configuration looks for its packages there.
    eslint.env("NODE_PATH", modules);
    passes(eslint.current_dir(paths::root()).args(["--max-warnings=0", "."]));
}

#[test]
fn actionlint_accepts_the_workflows() {
    Tool::Actionlint.ensure();
    passes(Command::new(setup::actionlint()).current_dir(paths::root()));
}

/// It reads whole packages: those that have new files.
#[test]
fn go_vet_accepts_new_go() {
    Tool::Go.ensure();
    let mut git = Command::new("git");
    git.args(["ls-files", "--cached", "--others", "--exclude-standard", "*.go"]);
    let files = passes(git.current_dir(paths::root()));
    let is_new = |file: &Path| !UNVETTED.lines().any(|old| Path::new(old) == file);
    let new = files.lines().map(Path::new).filter(|file| is_new(file));
    let packages: BTreeSet<&Path> = new.filter_map(Path::parent).collect();
    assert!(!packages.is_empty(), "git lists no new Go files");
    for package in packages {
        let mut vet = Command::new("go");
        vet.current_dir(paths::root().join(package)).args(["vet", "."]);
        let output = vet.output().expect("it is installed");
        if output.status.success() {
            continue;
        }
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(said.contains(".go:"), "go vet failed without a finding: {output:?}");
        // `./FILE:LINE:COLUMN: WHAT`, below headings.
        let is_about_new = |line: &&str| {
            let file = line.trim_start_matches("./").split(':').next().unwrap_or_default();
            !line.starts_with('#') && is_new(&package.join(file))
        };
        let found: Vec<&str> = said.lines().filter(is_about_new).collect();
        assert!(found.is_empty(), "{}:\n{}", package.display(), found.join("\n"));
    }
}
