//! Child processes with a name and a duration. Called by every command.

use std::ffi::OsStr;
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

use crate::root;

/// Runs `program` in the root of the workspace and says how long it took.
pub fn run(
    name: &str,
    program: &str,
    arguments: &[&str],
    environment: &[(&str, &str)],
) -> Result<(), String> {
    println!("== {name}: {program} {}", arguments.join(" "));
    let begin = Instant::now();
    let status = Command::new(program)
        .args(arguments)
        .envs(environment.iter().copied())
        .current_dir(root())
        .status()
        .map_err(|cause| format!("{name}: cannot start {program}: {cause}"))?;
    println!("== {name}: {} s", begin.elapsed().as_secs());
    if status.success() { Ok(()) } else { Err(format!("{name} failed ({status})")) }
}

/// Runs this toolchain's cargo, or the one that a leading `+toolchain` names.
pub fn cargo(name: &str, arguments: &[&str], environment: &[(&str, &str)]) -> Result<(), String> {
    // A `+toolchain` is understood by the rustup proxy only, not by the cargo that started us.
    let named = arguments.first().is_some_and(|first| first.starts_with('+'));
    let program = if named { "cargo".to_owned() } else { cargo_program() };
    run(name, &program, arguments, environment)
}

/// What `command` prints in the root of the workspace; what it complains of is seen.
pub fn output(command: &mut Command) -> Result<String, String> {
    let output = command.current_dir(root()).stderr(Stdio::inherit()).output();
    let output = output.map_err(|cause| format!("{}: {cause}", command.get_program().display()))?;
    if !output.status.success() {
        return Err(format!("{command:?}: {}", output.status));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The cargo that has started this program.
pub fn cargo_program() -> String {
    std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned())
}

/// A command in the root of the workspace. One in the background gets only the processor time that
/// others leave.
pub fn command(program: impl AsRef<OsStr>, is_background: bool) -> Command {
    let mut command = Command::new("nice");
    command.args(["-n", if is_background { "19" } else { "0" }]).arg(program).current_dir(root());
    command
}

/// Runs `command` quietly. If it fails, the error has all that it has printed.
pub fn quietly(command: &mut Command) -> Result<(), String> {
    let output = command.output().map_err(|cause| format!("cannot start {command:?}: {cause}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

/// `word` as a shell needs it.
pub(crate) fn quote(word: &str) -> String {
    shlex::try_quote(word).expect("no path or argument has a NUL byte").into_owned()
}

/// Prints the error of a command that has failed.
pub fn exit_code(done: Result<(), String>) -> ExitCode {
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("xtask: {message}");
            ExitCode::FAILURE
        }
    }
}
