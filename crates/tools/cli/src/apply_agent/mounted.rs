//! Applies the file that is mounted in a container, and records the result for the health check.
//!
//! A failure does not stop the node, or a mistake in the file would stop a whole cluster at its
//! next restart. The agent tries again, because a topic may need brokers that have not started yet.

use std::os::unix::process::parent_id;
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, thread};

use clap::Args;
use gofka_admin::Result;
use gofka_core::user_messages::plain;

use super::attempt::Attempt;
use crate::say;

const FIRST_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(16);
/// Docker keeps only the beginning of a check's output, and the error follows the plan.
const STATE_LINES: usize = 20;

#[derive(Args, Debug)]
pub(super) struct Mounted {
    /// The cluster file
    file: PathBuf,
    /// An address of the container's node
    #[arg(long)]
    broker: String,
    /// The file that gets the word finished, or the last error
    #[arg(long)]
    state: PathBuf,
}

impl Mounted {
    /// Ends when the file is applied, or when the parent process, which is the node, has ended.
    pub(super) fn run(&self) -> Result<()> {
        let node = parent_id();
        let file = self.file.display();
        let mut pause = FIRST_PAUSE;
        let mut reported = None;

        while parent_id() == node {
            let Attempt { is_applied, output } = Attempt::run(&self.file, &self.broker, &[]);
            if is_applied {
                say(&format!("{output}\ngofka: applied {file}"));
                return self.record("finished");
            }

            let lines: Vec<&str> = output.lines().collect();
            self.record(&lines[lines.len().saturating_sub(STATE_LINES)..].join("\n"))?;
            if reported.as_ref() != Some(&output) {
                say(&format!(
                    "gofka: ERROR: cannot apply {file}. The container is not healthy until a \
                     later attempt succeeds:\n{output}"
                ));
                reported = Some(output);
            }

            thread::sleep(pause);
            pause = PAUSE_MAX.min(pause * 2);
        }
        Ok(())
    }

    fn record(&self, state: &str) -> Result<()> {
        fs::write(&self.state, format!("{state}\n")).map_err(|error| {
            format!("cannot write {}: {}", self.state.display(), plain(&error)).into()
        })
    }
}
