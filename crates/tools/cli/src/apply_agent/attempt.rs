//! One run of `gofka apply`, in a process of its own.
//!
//! An agent lives as long as its node and shares that node's memory limit, so it keeps no
//! connection and no parsed file between two attempts.

use std::io::{self, Read as _};
use std::path::Path;
use std::process::{Command, Stdio};

use gofka_core::user_messages::plain;

pub(super) struct Attempt {
    /// Whether the cluster now matches the file.
    pub(super) is_applied: bool,
    /// The plan and all messages.
    pub(super) output: String,
}

impl Attempt {
    pub(super) fn run(file: &Path, broker: &str, flags: &[&str]) -> Self {
        Self::spawn(file, broker, flags).unwrap_or_else(|error| Self {
            is_applied: false,
            output: format!("cannot run gofka apply: {}", plain(&error)),
        })
    }

    fn spawn(file: &Path, broker: &str, flags: &[&str]) -> io::Result<Self> {
        let (mut reader, writer) = io::pipe()?;
        let mut child = Command::new(std::env::current_exe()?)
            .arg("apply")
            .arg(file)
            .args(["--yes", "--bootstrap-server", broker])
            .args(flags)
            .stdin(Stdio::null())
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()?;

        let mut output = Vec::new();
        let read = reader.read_to_end(&mut output);
        let status = child.wait()?;
        read?;

        let mut output = String::from_utf8_lossy(&output).trim_end().to_owned();
        if status.code().is_none() {
            output = format!("{output}\ngofka apply was stopped ({status})");
        }
        Ok(Self { is_applied: status.success(), output })
    }
}
