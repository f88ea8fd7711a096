//! A broker process of either kind on its own ports and directory: started, stopped, killed and
//! started again where it was. Alone, or one node of a `cluster`.

mod kafka;
mod node_address;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::OnceLock;
use std::time::Duration;
use std::{env, fs};

use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{Process, eventually, log_file, passes};
use crate::setup::Release;
use crate::{paths, wire};

pub use node_address::NodeAddress;

/// Three JVMs take their time on a busy machine.
const START_LIMIT: Duration = Duration::from_secs(180);
const STOP_LIMIT: Duration = Duration::from_secs(120);

/// Enough for tests, and started soon.
const SMALL_JVM: &[&str] = &crate::jvm::quick("-Xmx512m");
/// What Kafka's own start script gives its JVM.
pub const SHIPPED_JVM: &[&str] = &[
    "-Xmx1G",
    "-Xms1G",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-Djava.awt.headless=true",
    "-Xlog:gc*:file=kafkaServer-gc.log:time,tags:filecount=10,filesize=100M",
    "-Dcom.sun.management.jmxremote=true",
    "-Dcom.sun.management.jmxremote.authenticate=false",
    "-Dcom.sun.management.jmxremote.ssl=false",
];

/// Which server is driven.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Kafka,
    Gofka,
}

/// One broker. Dropping it kills the process and removes the directory.
#[derive(Debug)]
pub struct Broker {
    kind: Kind,
    /// Dropped before the directory, in which it would make new files meanwhile.
    process: Option<Process>,
    dir: TempDir,
    node_address: NodeAddress,
    /// All nodes of its cluster, itself included.
    members: Vec<NodeAddress>,
    settings: Vec<(String, String)>,
    /// What its environment has beside that of this process.
    variables: Vec<(String, PathBuf)>,
    /// What a Gofka runs instead of the binary under test.
    program: Option<PathBuf>,
    jvm: &'static [&'static str],
    kafka_release: Release,
    /// The file that it sees as `/etc/hosts`.
    hosts_file: Option<PathBuf>,
    /// The directories of the cgroups that its process joins.
    cgroups: Vec<PathBuf>,
    /// Its disk was emptied after it had been a member.
    is_wiped: bool,
}

impl Broker {
    /// Starts a fresh broker and waits until it responds. `settings` have Kafka's names.
    pub fn start(kind: Kind, settings: &[(&str, &str)]) -> Self {
        let mut broker = Self::prepare(kind, settings);
        broker.resume();
        broker
    }

    /// A broker with ports and directories that is not running yet.
    pub fn prepare(kind: Kind, settings: &[(&str, &str)]) -> Self {
        Self::in_cluster(kind, settings, &[NodeAddress::on_loopback(0)], 0)
    }

    /// The node `id` of a cluster with these members, not running yet.
    pub fn in_cluster(
        kind: Kind,
        settings: &[(&str, &str)],
        members: &[NodeAddress],
        id: usize,
    ) -> Self {
        let broker = Self::unformatted(kind, settings, members, id);
        if kind == Kind::Kafka {
            broker.format_kafka();
        }
        broker
    }

    /// Starts a fresh broker of Kafka 3.9, without ZooKeeper.
    pub fn start_kafka_3(settings: &[(&str, &str)]) -> Self {
        let mut broker =
            Self::unformatted(Kind::Kafka, settings, &[NodeAddress::on_loopback(0)], 0);
        broker.kafka_release = Release::V3_9Broker;

        broker.format_kafka();
        broker.resume();
        broker
    }

    fn unformatted(
        kind: Kind,
        settings: &[(&str, &str)],
        members: &[NodeAddress],
        id: usize,
    ) -> Self {
        let dir = tempfile::Builder::new().prefix("compat-").tempdir().expect("a temporary folder");
        let settings = settings.iter().map(|(k, v)| ((*k).into(), (*v).into())).collect();
        let (node_address, members) = (members[id].clone(), members.to_vec());
        let (program, jvm, is_wiped, process) = (None, SMALL_JVM, false, None);
        Self {
            kind,
            dir,
            node_address,
            members,
            settings,
            variables: Vec::new(),
            program,
            jvm,
            kafka_release: Release::Newest,
            hosts_file: None,
            cgroups: Vec::new(),
            is_wiped,
            process,
        }
    }

    /// Runs Kafka in a JVM with these flags instead of a small one.
    pub fn in_jvm(mut self, flags: &'static [&'static str]) -> Self {
        self.jvm = flags;
        self
    }

    /// Runs another release of Gofka from the next start on.
    pub fn run_program(&mut self, program: &Path) {
        self.program = Some(program.to_owned());
    }

    /// Adds a setting that applies from the next start on.
    pub fn set(&mut self, name: &str, value: &str) {
        self.settings.push((name.to_owned(), value.to_owned()));
        if self.kind == Kind::Kafka {
            let mut text = fs::read_to_string(self.properties_path()).expect("its own file");
            text.extend([name, "=", value, "\n"]);
            fs::write(self.properties_path(), text).expect("the folder takes files");
        }
    }

    /// Removes a setting of a Gofka node from the next start on.
    pub fn unset(&mut self, name: &str) {
        self.settings.retain(|(other, _)| other != name);
    }

    /// Sets a variable of its environment to `path` from the next start on.
    pub fn set_variable(&mut self, name: &str, path: &Path) {
        self.variables.push((name.to_owned(), path.to_owned()));
    }

    /// Resolves names only with this file from the next start on. Needs root.
    pub fn use_hosts_file(&mut self, file: &Path) {
        self.hosts_file = Some(file.to_owned());
    }

    /// Runs in the cgroup with this directory from the next start on. Needs root.
    pub fn join_cgroup(&mut self, dir: &Path) {
        self.cgroups.push(dir.to_owned());
    }

    /// Runs on another host from the next start on. A Kafka node must listen on a name for this.
    pub fn move_to(&mut self, host: Ipv4Addr, namespace: String) {
        self.node_address.host = host;
        self.node_address.namespace = Some(namespace);
    }

    /// Whether it was launched and has not exited.
    pub fn is_running(&mut self) -> bool {
        self.process.as_mut().is_some_and(Process::is_running)
    }

    /// Ends it and leaves its directory.
    pub fn into_dir(self) -> TempDir {
        self.dir
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// The node's id in its cluster.
    pub fn id(&self) -> usize {
        self.node_address.id
    }

    pub fn node_address(&self) -> &NodeAddress {
        &self.node_address
    }

    pub fn bootstrap(&self) -> String {
        self.address().to_string()
    }

    pub fn address(&self) -> SocketAddr {
        self.node_address.client_address()
    }

    /// Gofka's HTTP port (Kafka has its controller listener there).
    pub fn http_address(&self) -> SocketAddr {
        (self.node_address.host, self.node_address.side_port).into()
    }

    pub fn data_dir(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    /// How many private keys of the cluster's CAs are on this node's disk.
    pub fn ca_keys(&self) -> usize {
        let files = fs::read_dir(self.data_dir().join("tls")).into_iter().flatten().flatten();
        files.filter(|file| file.file_name().to_string_lossy().starts_with("authority-")).count()
    }

    /// The process id, while it runs.
    pub fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(Process::id)
    }

    /// Everything the process has printed since the first start.
    pub fn output(&self) -> String {
        fs::read_to_string(self.output_path()).unwrap_or_default()
    }

    /// Starts the process on the ports and directory it had, and waits until it responds.
    pub fn resume(&mut self) {
        self.launch();
        self.wait_until_it_answers();
    }

    /// Waits for a process that was launched.
    pub fn wait_until_it_answers(&mut self) {
        let (kind, address) = (self.kind, self.address());
        let process = self.process.as_mut().expect("it was launched");
        let ready = eventually(START_LIMIT, || !process.is_running() || wire::answers(address));
        let ready = ready && process.is_running();
        assert!(ready, "{kind:?} does not answer on {address}:\n{}", self.output());
    }

    /// Starts the process and does not wait for it.
    pub fn launch(&mut self) {
        self.launch_ahead(Duration::ZERO);
    }

    /// The same with a wall clock that is so far `ahead`.
    pub fn launch_ahead(&mut self, ahead: Duration) {
        assert!(self.process.is_none(), "the broker is already running");
        let log = log_file(&self.output_path()).expect("an output file");
        let mut command = match self.kind {
            Kind::Kafka => java_command(self.jvm, self.kafka_release, "kafka.Kafka"),
            Kind::Gofka => self.gofka_command(),
        };
        if self.kind == Kind::Kafka {
            command.arg(self.properties_path());
        }
        if let Some(namespace) = &self.node_address.namespace {
            command = within(namespace, &command);
        }
        if let Some(file) = &self.hosts_file {
            command = with_hosts_file(file, &command);
        }
        for dir in &self.cgroups {
            let join = r#"echo $$ > "$0/cgroup.procs" && exec "$@""#;
            command = behind(&["sh", "-c", join, &dir.to_string_lossy()], &command);
        }
        if !ahead.is_zero() {
            crate::wrong_clock::put_ahead_by(&mut command, self.dir.path(), ahead);
        }
        command.current_dir(self.dir.path()).envs(self.variables.clone());
        command.stdout(log.try_clone().expect("a second handle")).stderr(log);
        let process = Process::spawn(&mut command, Some(self.dir.path()))
            .unwrap_or_else(|error| panic!("cannot start {kind:?}: {error}", kind = self.kind));
        self.process = Some(process);
    }

    /// SIGTERM, and waits for a clean end.
    pub fn stop(&mut self) {
        let mut process = self.process.take().expect("a running broker");
        process.terminate();
        let status = process.wait(STOP_LIMIT);
        let kind = self.kind;
        let status = status.unwrap_or_else(|| panic!("{kind:?} ignores SIGTERM"));
        // A JVM that SIGTERM ends reports 143 although its hooks ran.
        let clean = status.success() || (kind == Kind::Kafka && status.code() == Some(143));
        assert!(clean, "{kind:?} ended with {status}:\n{}", self.output());
    }

    /// Starts the process, which ends by itself, and returns its output.
    pub fn start_in_vain(&mut self) -> String {
        let before = self.output().len();
        self.launch();
        let mut process = self.process.take().expect("it was launched");
        let status = process.wait(STOP_LIMIT);
        let said = self.output().split_off(before);
        assert!(status.is_some_and(|status| !status.success()), "{status:?}: {said}");
        said
    }

    /// Waits until the process ends by itself.
    pub fn wait_for_exit(&mut self) -> ExitStatus {
        let status = self.process.take().expect("a running broker").wait(STOP_LIMIT);
        status.unwrap_or_else(|| panic!("the broker does not exit:\n{}", self.output()))
    }

    /// SIGSTOP: it stands still, and its connections stay.
    pub fn pause(&self) {
        self.process.as_ref().expect("a running broker").signal(Signal::STOP);
    }

    /// SIGCONT: it continues.
    pub fn wake(&self) {
        self.process.as_ref().expect("a running broker").signal(Signal::CONT);
    }

    /// SIGKILL: what a crash of the process leaves behind.
    pub fn kill(&mut self) {
        self.process.take().expect("a running broker").kill();
    }

    /// Empties the disk of a Gofka that does not run. Another member has to let it in again.
    pub fn wipe(&mut self) {
        assert!(self.process.is_none(), "the broker is running");
        fs::remove_dir_all(self.data_dir()).expect("its own folder");
        self.is_wiped = true;
    }

    /// Removes the metadata of a Gofka that does not run. Another member has to let it in again.
    pub fn forget_metadata(&mut self) {
        assert!(self.process.is_none(), "the broker is running");
        fs::remove_dir_all(self.data_dir().join("__cluster_metadata-0")).expect("its own folder");
        self.is_wiped = true;
    }

    fn output_path(&self) -> PathBuf {
        self.dir.path().join("output.log")
    }

    fn properties_path(&self) -> PathBuf {
        self.dir.path().join("server.properties")
    }

    fn gofka_command(&self) -> Command {
        let mut command = self.program.as_deref().map_or_else(gofka_command, program_command);
        let NodeAddress { id, host, port, side_port, raft_port, .. } = &self.node_address;
        for (setting, flag) in [
            ("listeners", format!("--addr={host}:{port}")),
            ("http.addr", format!("--http.addr={host}:{side_port}")),
            ("raft.addr", format!("--raft.addr={host}:{raft_port}")),
            ("log.dir", format!("--log.dir={}", self.data_dir().display())),
        ] {
            // A flag would be stronger than the setting.
            if !self.settings.iter().any(|(name, _)| name == setting) {
                command.arg(flag);
            }
        }
        if let [first, second, ..] = &self.members[..] {
            command.arg(format!("--node.id={id}"));
            let known = if first.id == *id { second } else { first };
            if first.id != *id || self.is_wiped {
                command.arg(format!("--join={}:{}", known.host, known.raft_port));
            }
        }
        for (name, value) in &self.settings {
            command.arg("--set").arg(format!("{name}={value}"));
        }
        command
    }

    fn format_kafka(&self) {
        let mut text = kafka::properties(&self.node_address, &self.members, &self.data_dir());
        for (name, value) in &self.settings {
            text.extend([name, "=", value, "\n"]);
        }
        fs::write(self.properties_path(), text).expect("the folder takes files");
        kafka::format(self.kafka_release, &self.properties_path(), &self.members);
    }
}

/// Calls `work` with the address of a running broker. A Gofka starts at once, so each call gets its
/// own. An Apache Kafka takes seconds, so the tests of one process, as in `cargo xtask kafka`,
/// share the one in `kafka`. Its guard ends it with the process.
pub fn with_broker<T>(
    kind: Kind,
    settings: &[(&str, &str)],
    kafka: &OnceLock<Broker>,
    work: impl FnOnce(&str) -> T,
) -> T {
    let start = || Broker::start(kind, settings);
    match kind {
        Kind::Kafka => work(&kafka.get_or_init(start).bootstrap()),
        Kind::Gofka => work(&start().bootstrap()),
    }
}

/// `command` in the network namespace whose file is `namespace`.
pub fn within(namespace: &str, command: &Command) -> Command {
    behind(&["nsenter", &format!("--net={namespace}")], command)
}

/// `command` in its own mount namespace, with `file` as `/etc/hosts` and no name server.
pub fn with_hosts_file(file: &Path, command: &Command) -> Command {
    let script = r#"mount --bind "$0" /etc/hosts || exit
        [ ! -e /etc/resolv.conf ] || mount --bind /dev/null /etc/resolv.conf || exit
        exec "$@""#;
    let file = file.to_string_lossy();
    behind(&["unshare", "--mount", "--propagation=private", "sh", "-c", script, &file], command)
}

/// `command` in a network of its own, with nothing in it but loopback. Takes root.
pub fn alone(command: &Command) -> Command {
    let up = "ip link set lo up && exec \"$@\"";
    behind(&["unshare", "--net", "sh", "-c", up, "sh"], command)
}

/// `command` with these words before it.
pub fn behind(words: &[&str], command: &Command) -> Command {
    let mut whole = Command::new(words[0]);
    whole.args(&words[1..]).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => whole.env(name, value),
            None => whole.env_remove(name),
        };
    }
    whole
}

/// The `gofka` binary without arguments, untouched by settings in this process's environment.
pub fn gofka_command() -> Command {
    program_command(&paths::gofka())
}

fn program_command(program: &Path) -> Command {
    let mut command = Command::new(program);
    // Commands must neither read nor write the profiles of the user who runs the tests.
    command.env("XDG_CONFIG_HOME", "/dev/null");
    for (name, _) in env::vars_os() {
        if name.to_string_lossy().starts_with("GOFKA_") {
            command.env_remove(name);
        }
    }
    command
}

/// A JVM with Kafka's jars that is quick to start and small.
pub fn kafka_command(class: &str) -> Command {
    kafka_command_of(Release::Newest, class)
}

/// The same with the jars of another release.
pub fn kafka_command_of(release: Release, class: &str) -> Command {
    java_command(SMALL_JVM, release, class)
}

/// What a tool of Kafka's prints for `line`. Its `class` lies in `org.apache.kafka.tools`.
pub fn kafka_tool(class: &str, bootstrap: &str, line: &str) -> String {
    let mut command = kafka_command(&format!("org.apache.kafka.tools.{class}"));
    passes(command.args(["--bootstrap-server", bootstrap]).args(line.split(' ')))
}

fn java_command(flags: &[&str], release: Release, class: &str) -> Command {
    let mut command = crate::jvm::command(flags, release);
    command.arg("-cp").arg(release.jars().join("*")).arg(class);
    command
}
