//! Applies the Helm chart's `apply.file` in the pod of node 0, whose owner needs no credentials.
//!
//! The agent applies the file at its start, after a change to the file or its Secrets, 30 s after
//! a failure, and whenever the hook asks.

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use clap::Args;
use gofka_admin::{ConnectionSettings, Result};
use gofka_core::user_messages::plain;
use openssl::sha::{Sha256, sha256};
use serde::Deserialize;

use super::attempt::Attempt;
use super::hook::{self, APPLIED, FAILED, WAITING};
use crate::say;

const REQUEST: &str = "/etc/gofka/chart/apply";
/// Has a directory for each of `apply.secrets`.
const SECRETS: &str = "/etc/gofka/secrets";
const FILE: &str = "/tmp/apply.file";
/// `gofka apply` uses the owner's Unix socket beside this address.
const BROKER: &str = "127.0.0.1:9092";
const PORT: u16 = 8082;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// A change of leader may cost an attempt.
const ATTEMPTS: usize = 3;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_secs(30);

#[derive(Args, Debug)]
pub(super) struct Chart {
    /// The IP address of this pod
    #[arg(long)]
    address: IpAddr,
    /// The digest of the values that this pod was created with
    #[arg(long)]
    pod: String,
}

/// What `templates/_apply.tpl` writes. One file has the text and its flags, so that new text never
/// runs with old flags.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Request {
    /// The digest of the pod that the file is meant for.
    pod: String,
    nodes: usize,
    allow_data_loss: bool,
    remove_permissions: bool,
    file: String,
}

#[derive(Default)]
struct Progress {
    /// The digest of the request and the Secrets of the last attempt.
    tried: Option<[u8; 32]>,
    failed_at: Option<Instant>,
    /// The digest of the last request that was applied.
    applied: Option<String>,
    /// What the log last named as the reason to wait.
    awaited: Option<String>,
}

impl Chart {
    pub(super) fn run(&self) -> Result<()> {
        let listener = self.listen().map_err(|error| {
            format!("cannot listen for the chart's hook on port {PORT}: {}", plain(&error))
        })?;

        let mut progress = Progress::default();
        loop {
            if let Ok((stream, _)) = listener.accept() {
                // A hook that has lost its connection asks again.
                let _ = self.respond(stream, &mut progress);
            } else {
                thread::sleep(POLL_INTERVAL);
            }

            if let Ok(request) = fs::read(REQUEST)
                && progress.is_due(&request)
            {
                self.apply(&request, &mut progress);
            }
        }
    }

    fn listen(&self) -> io::Result<TcpListener> {
        let listener = TcpListener::bind((self.address, PORT))?;
        listener.set_nonblocking(true)?;
        Ok(listener)
    }

    fn respond(&self, mut stream: TcpStream, progress: &mut Progress) -> io::Result<()> {
        stream.set_nonblocking(false)?;
        let wanted = hook::read_line(&stream, READ_TIMEOUT)?;

        let request = fs::read(REQUEST)?;
        let outcome =
            if digest(&request) == wanted { self.apply(&request, progress) } else { WAITING };
        stream.write_all(format!("{outcome}\n").as_bytes())
    }

    /// Returns the response for the hook.
    fn apply(&self, bytes: &[u8], progress: &mut Progress) -> &'static str {
        // A rollback may bring the request of an earlier chart, in another format.
        let request = match serde_json::from_slice::<Request>(bytes) {
            Ok(request) if request.pod == self.pod => request,
            _ => return progress.wait("this pod is replaced by one with the new values".into()),
        };

        // A topic that is created before the other nodes have joined could not use them.
        let is_new = progress.applied != Some(digest(bytes));
        if is_new && !count_nodes().is_ok_and(|nodes| nodes >= request.nodes) {
            return progress.wait(format!("{} nodes are in service", request.nodes));
        }

        progress.awaited = None;
        progress.tried = Some(digest_with_secrets(bytes));
        if request.apply() {
            progress.applied = Some(digest(bytes));
            progress.failed_at = None;
            APPLIED
        } else {
            progress.failed_at = Some(Instant::now());
            FAILED
        }
    }
}

impl Progress {
    fn is_due(&self, request: &[u8]) -> bool {
        self.tried != Some(digest_with_secrets(request))
            || self.failed_at.is_some_and(|failure| failure.elapsed() >= RETRY_PAUSE)
    }

    fn wait(&mut self, until: String) -> &'static str {
        if self.awaited.as_ref() != Some(&until) {
            say(&format!("chart: apply.file waits until {until}"));
        }
        self.awaited = Some(until);
        WAITING
    }
}

impl Request {
    /// Logs the outcome, and returns whether the cluster matches the file.
    fn apply(&self) -> bool {
        if let Err(error) = fs::write(FILE, &self.file) {
            say(&format!("chart: cannot apply apply.file: cannot write {FILE}: {}", plain(&error)));
            return false;
        }

        let mut flags = Vec::new();
        if self.allow_data_loss {
            flags.push("--allow-data-loss");
        }
        if self.remove_permissions {
            flags.push("--remove-permissions");
        }

        let mut attempt = Attempt::run(Path::new(FILE), BROKER, &flags);
        for _ in 1..ATTEMPTS {
            if attempt.is_applied {
                break;
            }
            thread::sleep(ATTEMPT_PAUSE);
            attempt = Attempt::run(Path::new(FILE), BROKER, &flags);
        }

        let output = attempt
            .output
            .replace("--allow-data-loss", "apply.allowDataLoss")
            .replace("--remove-permissions", "apply.removePermissions");
        let outcome = if attempt.is_applied { "the cluster matches" } else { "cannot apply" };
        say(&format!("chart: {outcome} apply.file:\n{output}"));
        attempt.is_applied
    }
}

fn count_nodes() -> Result<usize> {
    let servers = [(gofka_admin::connection::SERVERS, BROKER.to_owned())];
    let mut client = ConnectionSettings::of_pairs(&servers)?.by_owner_socket().connect()?;
    Ok(client.ids()?.len())
}

/// As Helm's `sha256sum` prints it.
fn digest(request: &[u8]) -> String {
    let mut text = String::new();
    for byte in sha256(request) {
        let _ = write!(text, "{byte:02x}");
    }
    text
}

fn digest_with_secrets(request: &[u8]) -> [u8; 32] {
    let mut keys = Vec::new();
    for secret in fs::read_dir(SECRETS).into_iter().flatten().flatten() {
        let entries = fs::read_dir(secret.path()).into_iter().flatten().flatten();
        keys.extend(entries.map(|entry| entry.path()));
    }
    keys.sort();

    let mut hasher = Sha256::new();
    hasher.update(request);
    for key in keys {
        // Kubernetes also keeps directories there.
        if let Ok(value) = fs::read(&key) {
            hasher.update(key.as_os_str().as_encoded_bytes());
            hasher.update(&sha256(&value));
        }
    }
    hasher.finish()
}
