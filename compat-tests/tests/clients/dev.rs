//! `gofka dev` and `gofka fault`, the test helpers, and their examples. Most tests are in
//! `compat-tests/dev`, and use the pytest plugin as users do.

use std::env;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use compat_tests::paths;
use compat_tests::process::passes;
use compat_tests::setup::{self, Release, Tool};
use tempfile::TempDir;

fn source(path: &str) -> PathBuf {
    paths::root().join(path)
}

/// A command that finds the broker in `GOFKA_BIN` and in `PATH`, through a link in `scratch`.
fn with_gofka(program: impl AsRef<Path>, scratch: &TempDir) -> Command {
    symlink(paths::gofka(), scratch.path().join("gofka")).expect("a link");
    let path = format!("{}:{}", scratch.path().display(), env::var("PATH").unwrap_or_default());
    let mut command = Command::new(program.as_ref());
    command.env("GOFKA_BIN", paths::gofka()).env("PATH", path);
    command
}

/// Runs the tests in `file`. `agent` is the command of the client; by default, that is librdkafka.
fn pytest(file: &str, agent: &[String]) -> String {
    pytest_with(file, &[("AGENT", serde_json::json!(agent).to_string())])
}

fn pytest_with(file: &str, variables: &[(&str, String)]) -> String {
    Tool::PythonPackage.ensure();
    Tool::Pgrep.ensure();
    let scratch = tempfile::tempdir().expect("a directory");
    let mut python = with_gofka(setup::newest_python(), &scratch);
    python.args(["-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "--basetemp"]);
    python.arg(scratch.path().join("pytest")).arg(source(file));
    passes(python.envs(variables.iter().cloned()))
}

/// Runs six applications under chaos, each with its bug and with its fix.
fn applications(seeds: u32) {
    for tool in [Tool::Go, Tool::Java, Tool::Node] {
        tool.ensure();
    }
    let variables = [
        ("CHAOS_SEEDS", seeds.to_string()),
        ("CLASSPATH", setup::java_class_path(Release::Newest)),
        ("GO_SHIPPING", setup::go_shipping().display().to_string()),
        ("NODE_PATH", setup::node_modules().display().to_string()),
    ];
    println!("{}", pytest_with("compat-tests/dev/test_applications.py", &variables));
}

#[test]
fn chaos_tells_bugs_from_their_fixes_with_one_seed() {
    applications(1);
}

#[test]
fn chaos_tells_bugs_from_their_fixes_with_twenty_seeds() {
    applications(20);
}

#[test]
fn chaos_is_limited_paused_and_listed() {
    pytest("compat-tests/dev/test_chaos.py", &[]);
}

#[test]
fn it_starts_seeds_and_leaves_nothing_behind() {
    pytest("compat-tests/dev/test_lifecycle.py", &[]);
}

#[test]
fn seeds_keep_their_records_and_commands_reach_the_test_cluster() {
    pytest("compat-tests/dev/test_seeds.py", &[]);
}

#[test]
fn rules_and_actions_do_what_they_say() {
    pytest("compat-tests/dev/test_faults.py", &[]);
}

#[test]
fn the_pytest_helpers_work_with_each_option() {
    pytest("compat-tests/dev/test_helpers.py", &[]);
}

#[test]
fn librdkafka_meets_each_fault() {
    pytest("compat-tests/dev/test_clients.py", &[]);
}

#[test]
fn franz_go_meets_each_fault() {
    Tool::Go.ensure();
    pytest("compat-tests/dev/test_clients.py", &[setup::go_agent().display().to_string()]);
}

#[test]
fn the_java_client_meets_each_fault() {
    Tool::Java.ensure();
    let class_path = setup::java_class_path(Release::Newest);
    let agent = ["java", "-XX:TieredStopAtLevel=1", "-cp", &class_path, "gofka.compat.Agent"];
    pytest("compat-tests/dev/test_clients.py", &agent.map(str::to_owned));
}

#[test]
fn the_guides_consumer_fails_only_under_its_fault() {
    let output = pytest("examples/testing/python/test_billing.py", &[]);
    assert!(output.contains("2 passed, 1 xfailed"), "{output}");
}

#[test]
fn the_node_helper_works_and_has_the_right_types() {
    Tool::Linters.ensure();
    Tool::PythonPackage.ensure();
    let (scratch, file) =
        (tempfile::tempdir().expect("a directory"), "compat-tests/dev/helper.test.js");
    let mut node = with_gofka("node", &scratch);
    passes(node.env("PYTHON", setup::newest_python()).arg("--test").arg(source(file)));
    let modules = setup::eslint_modules();
    let mut tsc = Command::new(modules.join(".bin/tsc"));
    tsc.args(["--noEmit", "--strict", "--checkJs", "--module", "node16", "--types", "node"]);
    passes(tsc.arg("--typeRoots").arg(modules.join("@types")).arg(source(file)));
}

#[test]
fn the_node_example_passes() {
    Tool::Examples.ensure();
    let scratch = tempfile::tempdir().expect("a directory");
    let modules = scratch.path().join("modules");
    std::fs::create_dir(&modules).expect("a directory");
    symlink(source("config/npm/testing.js"), modules.join("gofka.js")).expect("a link");
    let mut node = with_gofka("node", &scratch);
    node.env("NODE_PATH", modules).current_dir(setup::example("node"));
    passes(node.args(["--test", "faults.test.js"]));
}

#[test]
fn the_go_example_passes() {
    Tool::Go.ensure();
    let scratch = tempfile::tempdir().expect("a directory");
    let mut go = with_gofka("go", &scratch);
    passes(go.current_dir(source("examples/go")).args(["test", "-count=1", "./faults"]));
}

#[test]
fn the_junit_and_spring_boot_examples_pass() {
    Tool::Examples.ensure();
    let scratch = tempfile::tempdir().expect("a directory");
    passes(Command::new("cp").arg("-r").arg(source("examples/testing/java")).arg(scratch.path()));
    let mut maven = with_gofka("mvn", &scratch);
    maven.env("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1");
    let output = passes(maven.current_dir(scratch.path().join("java")).args(["-B", "test"]));
    assert!(output.contains("Tests run: 2, Failures: 0, Errors: 0, Skipped: 0"), "{output}");
}
