//! Azurite, Microsoft's emulator of Azure Storage, from npm at the version of `azurite.json`.

use std::path::PathBuf;
use std::{fs, slice};

use super::{SetupError, npm, once, system};
use crate::paths;

/// The script that Node runs for the blob service.
pub fn script() -> PathBuf {
    home().join("node_modules/azurite/dist/src/blob/main.js")
}

fn home() -> PathBuf {
    paths::tools().join("azurite")
}

pub(super) fn install() -> Result<(), SetupError> {
    system("curl")?;
    let manifest = paths::clients().with_file_name("azurite.json");
    once(&home(), slice::from_ref(&manifest), || {
        fs::copy(&manifest, home().join("package.json"))?;
        npm(&home(), "install")
    })
}
