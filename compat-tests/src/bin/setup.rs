//! `cargo run -p compat-tests --bin setup [TOOL...]`: installs everything that the tests drive, or
//! the named tools, and says what it has. Run again it is quick.

use std::env;
use std::process::ExitCode;

use compat_tests::setup::Tool;

fn main() -> ExitCode {
    let wanted: Vec<String> = env::args().skip(1).map(|name| name.to_lowercase()).collect();
    let name = |tool: Tool| format!("{tool:?}").to_lowercase();
    let chosen = |tool: &Tool| wanted.is_empty() || wanted.contains(&name(*tool));
    let tools: Vec<Tool> = Tool::DRIVERS.into_iter().chain(Tool::OTHERS).filter(chosen).collect();
    let mut code = ExitCode::SUCCESS;
    for (tool, installed) in Tool::install_all(&tools) {
        match installed {
            Ok(()) => println!("{}: ready", name(tool)),
            Err(error) => {
                eprintln!("{}: {error}", name(tool));
                code = ExitCode::FAILURE;
            }
        }
    }
    code
}
