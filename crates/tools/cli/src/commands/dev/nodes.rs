//! The processes of the nodes: starts, stops, kills and pauses them.
//!
//! A node's standard input is its link to the injector. When that closes because this process was
//! killed, the node removes the data and exits.

use std::convert::Infallible;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use gofka_admin::Result;
use gofka_client::random_text;
use gofka_core::user_messages::plain;
use gofka_faults::{
    ActionError, DEV_NODE_VARIABLE, DevNode, Injector, Link, NodeAction, NodeOutcome,
    ProcessChange, ProcessRequest,
};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tokio::process::{Child, Command};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::ports::{NodePorts, address};

/// Catches a node that hangs while it starts or stops.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A node that has been started.
struct Process {
    child: Child,
    link: Link,
    is_paused: bool,
    /// They serve the link, and end with this.
    tasks: JoinSet<()>,
}

pub(super) struct Nodes {
    /// By node ID minus 1, like `processes`.
    ports: Vec<NodePorts>,
    processes: Vec<Option<Process>>,
    program: PathBuf,
    directory: PathBuf,
    settings: Vec<(String, String)>,
    variables: [(&'static str, String); 3],
    injector: Arc<Injector>,
}

/// This program, with none of the user's `GOFKA_` variables: they may name real data or clusters.
pub(super) fn gofka(program: &Path) -> Command {
    let mut command = Command::new(program);
    let names = std::env::vars_os().map(|(name, _)| name);
    for name in names.filter(|name| name.as_encoded_bytes().starts_with(b"GOFKA_")) {
        command.env_remove(name);
    }
    command.kill_on_drop(true);
    command
}

pub(super) fn own_program() -> Result<PathBuf> {
    let found = std::env::current_exe();
    Ok(found.map_err(|error| format!("cannot find the gofka program: {}", plain(&error)))?)
}

/// Does nothing if the process has ended.
pub(super) fn send(child: &Child, signal: Signal) {
    if let Some(pid) = child.id().and_then(|id| Pid::from_raw(id as i32)) {
        let _ = kill_process(pid, signal);
    }
}

/// Returns when all threads have stopped. If this process is killed before that, the kernel does
/// not wake the node, and it stays behind.
async fn pause(child: &Child) {
    let Some(pid) = child.id().and_then(|id| Pid::from_raw(id as i32)) else { return };
    send(child, Signal::STOP);
    let changes = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    let wait = move || rustix::io::retry_on_intr(|| waitid(WaitId::Pid(pid), changes).map(drop));
    // The only other error means that the process has ended.
    let _ = tokio::task::spawn_blocking(wait).await;
}

impl Nodes {
    pub(super) fn new(
        ports: Vec<NodePorts>,
        directory: &Path,
        settings: Vec<(String, String)>,
        dev_node: &DevNode,
        injector: Arc<Injector>,
    ) -> Result<Self> {
        let variables = [
            (DEV_NODE_VARIABLE, serde_json::json!(dev_node).to_string()),
            ("GOFKA_CLUSTER_SECRET", random_text()),
            ("GOFKA_KAFKA_ENV", "false".to_owned()),
        ];
        let (processes, directory) = (ports.iter().map(|_| None).collect(), directory.to_owned());
        Ok(Self {
            ports,
            processes,
            program: own_program()?,
            directory,
            settings,
            variables,
            injector,
        })
    }

    /// Returns when the cluster would survive the loss of a node.
    pub(super) async fn start_all(&mut self) -> Result<()> {
        let brokers = self.ports.len();
        let voters = if brokers < 3 { 1 } else { 3 };
        // Each node joins at its first attempt if the first one is ready, and a wrong setting is
        // reported only once.
        self.spawn(0).map_err(|why| why.0)?;
        self.await_ready(0, 1, 1).await.map_err(|why| why.0)?;
        for index in 1..brokers {
            self.spawn(index).map_err(|why| why.0)?;
        }
        for index in (0..brokers).rev().filter(|_| brokers > 1) {
            self.await_ready(index, brokers, voters).await.map_err(|why| why.0)?;
        }
        Ok(())
    }

    fn spawn(&mut self, index: usize) -> Result<(), ActionError> {
        let started = self.process(index).map_err(|error| {
            ActionError(format!("cannot start node {}: {}", index + 1, plain(&error)))
        });
        self.processes[index] = Some(started?);
        Ok(())
    }

    fn process(&self, index: usize) -> io::Result<Process> {
        let (ports, node) = (&self.ports[index], index + 1);
        let (near, far) = std::os::unix::net::UnixStream::pair()?;
        near.set_nonblocking(true)?;
        let mut command = gofka(&self.program);
        command.args([
            format!("--node.id={node}"),
            format!("--addr={}", address(ports.plaintext.number)),
            format!("--tls.addr={}", address(ports.tls.number)),
            format!("--http.addr={}", address(ports.http.number)),
            format!("--raft.addr={}", address(ports.raft.number)),
        ]);
        command.arg("--log.dir").arg(self.directory.join(format!("node-{node}")));
        if index > 0 {
            command.arg(format!("--join={}", address(self.ports[0].raft.number)));
        }
        command.args(self.settings.iter().map(|(name, value)| format!("--set={name}={value}")));
        // Ctrl-C must not reach a node, and the kernel wakes a paused group whose parent has died.
        command.envs(self.variables.clone()).process_group(0);
        let child = command.stdin(OwnedFd::from(far)).stdout(Stdio::null()).spawn()?;
        let (link, serving) =
            self.injector.clone().connect(tokio::net::UnixStream::from_std(near)?);
        let mut tasks = JoinSet::new();
        tasks.spawn(serving);
        Ok(Process { child, link, is_paused: false, tasks })
    }

    /// A future that ends when the node is ready, and from then on lets actions reach it.
    fn ready(
        &self,
        index: usize,
        brokers: usize,
        voters: usize,
    ) -> impl Future<Output = bool> + Send + use<> {
        let link = self.processes[index].as_ref().map(|process| process.link.clone());
        let injector = self.injector.clone();
        async move {
            let Some(link) = link else { return false };
            let outcome = link.call(NodeAction::AwaitReady { brokers, voters }).await;
            let is_ready = matches!(outcome, Ok(NodeOutcome::Done(_)));
            injector.set_link(index as i32 + 1, is_ready.then_some(link));
            is_ready
        }
    }

    async fn await_ready(
        &mut self,
        index: usize,
        brokers: usize,
        voters: usize,
    ) -> Result<(), ActionError> {
        let node = index + 1;
        match tokio::time::timeout(TIMEOUT, self.ready(index, brokers, voters)).await {
            Ok(true) => Ok(()),
            Ok(false) => {
                // The node prints its error after it has closed its link.
                self.end(index, None).await;
                Err(ActionError(format!("node {node} has failed to start; see its error above")))
            }
            Err(_) => Err(ActionError(format!(
                "node {node} is not ready after {} s; run gofka dev with --set log.level=info to \
                 see why",
                TIMEOUT.as_secs()
            ))),
        }
    }

    /// Carries out the injector's requests, one at a time.
    pub(super) async fn serve(
        &mut self,
        mut requests: mpsc::Receiver<ProcessRequest>,
    ) -> Infallible {
        while let Some(ProcessRequest { node, change, done }) = requests.recv().await {
            let state = self.change(node, change).await;
            let _ = done.send(state.map(|state| format!("node {node} {state}")));
        }
        std::future::pending().await
    }

    async fn change(
        &mut self,
        node: i32,
        change: ProcessChange,
    ) -> Result<&'static str, ActionError> {
        let count = self.ports.len();
        let index = usize::try_from(node).ok().and_then(|node| node.checked_sub(1));
        let index = index.filter(|index| *index < count).ok_or_else(|| {
            ActionError(format!("node {node} does not exist; the IDs are from 1 to {count}"))
        })?;
        let process = self.processes[index].as_mut().filter(|it| !it.link.is_closed());
        match (change, process) {
            (ProcessChange::Start | ProcessChange::Restart, None) => self.start(index).await,
            (_, None) => Err(ActionError(format!(
                "node {node} is not running; start it with gofka fault start {node}"
            ))),
            (ProcessChange::Start, Some(_)) => {
                Err(ActionError(format!("node {node} is running already")))
            }
            (ProcessChange::Kill, Some(_)) => {
                self.end(index, Some(Signal::KILL)).await;
                Ok("was killed")
            }
            (ProcessChange::Stop, Some(_)) => {
                self.end(index, Some(Signal::TERM)).await;
                Ok("has stopped")
            }
            (ProcessChange::Restart, Some(_)) => {
                self.end(index, Some(Signal::TERM)).await;
                self.start(index).await
            }
            (ProcessChange::Pause, Some(process)) => {
                self.injector.set_link(node, None);
                process.is_paused = true;
                pause(&process.child).await;
                Ok("is paused")
            }
            (ProcessChange::Resume, Some(process)) if process.is_paused => {
                send(&process.child, Signal::CONT);
                process.is_paused = false;
                self.rejoin(index).await
            }
            (ProcessChange::Resume, Some(_)) => {
                Err(ActionError(format!("node {node} is not paused")))
            }
        }
    }

    async fn start(&mut self, index: usize) -> Result<&'static str, ActionError> {
        self.spawn(index)?;
        self.rejoin(index).await
    }

    /// Waits for a node that runs again, unless it may have to wait for others.
    async fn rejoin(&mut self, index: usize) -> Result<&'static str, ActionError> {
        let is_up = |it: &&Process| !it.is_paused && !it.link.is_closed();
        if self.processes.iter().flatten().filter(is_up).count() == self.ports.len() {
            for index in 0..self.ports.len() {
                self.await_ready(index, self.ports.len(), 1).await?;
            }
            return Ok("is ready");
        }
        let ready = self.ready(index, 1, 1);
        if let Some(process) = &mut self.processes[index] {
            process.tasks.spawn(async move {
                ready.await;
            });
        }
        Ok("is starting, and may have to wait for the nodes that are down")
    }

    /// Sends `signal`, and waits until the process has ended.
    async fn end(&mut self, index: usize, signal: Option<Signal>) {
        self.injector.set_link(index as i32 + 1, None);
        let Some(process) = &mut self.processes[index] else { return };
        for signal in signal.into_iter().chain(process.is_paused.then_some(Signal::CONT)) {
            send(&process.child, signal);
        }
        if tokio::time::timeout(TIMEOUT, process.child.wait()).await.is_err() {
            let _ = process.child.kill().await;
        }
        self.processes[index] = None;
    }

    /// The data is about to be deleted, so no node needs a clean shutdown.
    pub(super) async fn kill_all(&mut self) {
        // A node that saw another one die would log a failover.
        for signal in [Signal::STOP, Signal::KILL] {
            self.processes.iter().flatten().for_each(|process| send(&process.child, signal));
        }
        for index in 0..self.processes.len() {
            self.end(index, None).await;
        }
    }
}
