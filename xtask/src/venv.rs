//! Python environments for the tools that `dist` and `docs` take from PyPI.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::step;

/// Makes `home` an environment with these requirements, unless it already is one.
pub(crate) fn install(home: &Path, requirements: &Path) -> Result<(), String> {
    let name = requirements.display();
    let wanted = fs::read(requirements).map_err(|cause| format!("cannot read {name}: {cause}"))?;
    let stamp = home.join("requirements.txt");
    if fs::read(&stamp).is_ok_and(|installed| installed == wanted) {
        return Ok(());
    }
    println!("== installing the tools of {name}");
    step::quietly(Command::new("python3").args(["-m", "venv", "--clear"]).arg(home))
        .map_err(|output| format!("python3 cannot create {}:\n{output}", home.display()))?;
    let mut pip = Command::new(home.join("bin/pip"));
    step::quietly(pip.args(["install", "--quiet", "--requirement"]).arg(requirements))
        .map_err(|output| format!("pip cannot install {name}:\n{output}"))?;
    fs::write(&stamp, wanted).map_err(|cause| format!("cannot write {}: {cause}", stamp.display()))
}
