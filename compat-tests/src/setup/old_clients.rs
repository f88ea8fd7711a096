//! The programs in `clients/old`, whose libraries send request versions that Kafka 4 has removed.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, slice};

use super::{Release, SetupError, npm, once, run, system, unpack};
use crate::{jvm, paths};

const LUA_PACKAGES: [&str; 8] = [
    "nginx",
    "libnginx-mod-http-lua",
    "libnginx-mod-http-ndk",
    "libluajit2-5.1-2",
    "libpcre3",
    "lua-resty-core",
    "lua-resty-lrucache",
    "lua-nginx-kafka",
];

/// Shopify's last release of Sarama.
pub fn shopify_sarama() -> Command {
    Command::new(home().join("sarama/shopify"))
}

/// Today's Sarama, configured as in Telegraf.
pub fn ibm_sarama() -> Command {
    let mut command = Command::new(home().join("sarama/ibm"));
    command.env("SARAMA_VERSION", "0.10.2.0");
    command
}

/// One of the Python programs.
pub fn python(file: &str) -> Command {
    let mut command = super::with_old_kafka_python();
    command.arg(source().join(file));
    command
}

pub fn kafka_node() -> Command {
    let mut command = Command::new("node");
    command.env("NODE_PATH", home().join("node/node_modules"));
    command.arg(source().join("with-kafka-node.js"));
    command
}

pub fn java() -> Command {
    let mut command = jvm::command(&jvm::quick("-Xmx256m"), Release::V0_11);
    command.arg("-cp").arg(Release::V0_11.jars().join("*"));
    command.arg(source().join("WithJavaClient.java"));
    command
}

pub fn lua() -> Command {
    let mut command = Command::new("sh");
    command.env("DEBIAN", home().join("debian")).arg(source().join("with-lua.sh"));
    command
}

pub(super) fn install() -> Result<(), SetupError> {
    super::python::install_old()?;
    system("javac")?;
    Release::V0_11.install()?;
    unpack(&home().join("debian"), &LUA_PACKAGES)?;

    let node = home().join("node");
    let manifest = source().join("package.json");
    once(&node, slice::from_ref(&manifest), || {
        fs::copy(&manifest, node.join("package.json"))?;
        // The optional snappy module needs a compiler and Node's headers.
        fs::write(node.join(".npmrc"), "omit=optional\n")?;
        npm(&node, "install")
    })?;

    let sarama = home().join("sarama");
    let inputs = ["main.go", "go.mod", "go.sum"].map(|file| source().join("sarama").join(file));
    once(&sarama, &inputs, || build_sarama(&sarama, &inputs))
}

/// Builds the same program with both libraries.
fn build_sarama(dir: &Path, inputs: &[PathBuf]) -> Result<(), SetupError> {
    system("go")?;
    for (program, owner) in [("shopify", "github.com/Shopify/"), ("ibm", "github.com/IBM/")] {
        for input in inputs {
            fs::copy(input, dir.join(input.file_name().expect("it is a file")))?;
        }
        let main = dir.join("main.go");
        fs::write(&main, fs::read_to_string(&main)?.replace("github.com/Shopify/", owner))?;

        run(Command::new("go").current_dir(dir).args(["build", "-buildvcs=false", "-o", program]))?;
    }
    Ok(())
}

fn source() -> PathBuf {
    paths::clients().join("old")
}

fn home() -> PathBuf {
    paths::tools().join("old-clients")
}
