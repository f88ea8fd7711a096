//! The Helm hook, and the protocol between it and node 0.
//!
//! The hook sends a line with the digest of its release's request. If node 0 has that request, it
//! applies the file then, so the response is never an earlier result. The port has no
//! authentication, so the response is only one word.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::thread;
use std::time::Duration;

use clap::Args;
use gofka_admin::Result;

use crate::say;

pub(super) const APPLIED: &str = "applied";
pub(super) const FAILED: &str = "failed";
/// Node 0 has another request, or cannot apply this one yet.
pub(super) const WAITING: &str = "waiting";

const LINE_BYTES_MAX: u64 = 100;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// After this time, the hook asks again. Node 0 keeps the changes that it has made.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(super) struct Hook {
    /// The address of the agent in the pod of node 0
    #[arg(long)]
    agent: String,
    /// The SHA-256 digest of the request in the release's ConfigMap
    #[arg(long)]
    digest: String,
    /// The command that shows the log of node 0, for messages
    #[arg(long)]
    logs: String,
}

impl Hook {
    /// Waits without a limit, because the Job has a deadline.
    pub(super) fn run(&self) -> Result<()> {
        let logs = &self.logs;
        say(&format!("chart: waiting for node 0 to apply apply.file. Its progress is in: {logs}"));

        let mut last_reason = String::new();
        loop {
            let reason = match self.ask().as_deref() {
                Ok(APPLIED) => {
                    say("chart: the cluster matches apply.file");
                    return Ok(());
                }
                Ok(FAILED) => {
                    let why = "node 0 cannot apply apply.file";
                    return Err(format!("{why}. For the reason, run: {logs}").into());
                }
                Ok(_) => "the agent has not reached the cluster, or does not have this release yet"
                    .to_owned(),
                // The pod does not exist yet, or is about to be replaced.
                Err(error) => format!("cannot reach it at {} ({error})", self.agent),
            };

            if reason != last_reason {
                say(&format!("chart: still waiting for node 0: {reason}"));
                last_reason = reason;
            }
            thread::sleep(PAUSE);
        }
    }

    fn ask(&self) -> io::Result<String> {
        let address = self.agent.to_socket_addrs()?.next().ok_or(io::ErrorKind::NotFound)?;
        let mut stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)?;

        stream.write_all(format!("{}\n", self.digest).as_bytes())?;
        read_line(&stream, RESPONSE_TIMEOUT)
    }
}

pub(super) fn read_line(stream: &TcpStream, timeout: Duration) -> io::Result<String> {
    stream.set_read_timeout(Some(timeout))?;

    let mut line = String::new();
    BufReader::new(stream.take(LINE_BYTES_MAX)).read_line(&mut line)?;
    Ok(line.trim_end().to_owned())
}
