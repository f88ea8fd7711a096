//! Machines that are made of namespaces, which requires root: each has ports, files in `/var/lib`
//! and a directory of its own, and reaches the others by their names.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;

use crate::broker::behind;
use crate::paths;
use crate::process::{Process, eventually};
use crate::setup::Tool;

const LIMIT: Duration = Duration::from_secs(60);

/// Creates machine `$1`. `$2` is the process of the first one, whose bridge connects them.
const MACHINE: &str = r#"set -e
ip link set lo up
if [ "$1" = 1 ]; then
    ip link add lan type bridge
else
    ip link add lan type veth peer name "cable$1" netns "/proc/$2/ns/net"
    nsenter --net --target "$2" ip link set "cable$1" master lan up
fi
ip addr add "10.77.0.$1/24" dev lan
ip link set lan up
ip route add default via 10.77.0.1
mount --bind hosts /etc/hosts
mount --bind /dev/null /etc/resolv.conf
mount -t tmpfs none /var/lib
: > "$1/is-up"
exec sleep infinity"#;

/// Restores a terminal's earlier exports, such as those of a Python virtual environment.
const REMEMBER: &str = "[ ! -e ~/.exports ] || . ~/.exports";

/// What the terminals of all machines have in common.
#[derive(Clone, Debug, Default)]
pub struct Terminal {
    /// All that they know, as `NAME=value`.
    pub environment: Vec<String>,
    /// The working directory, if it is not that of the machine.
    pub folder: Option<PathBuf>,
    /// The command prefix that enters this machine's file system.
    pub entry: Vec<String>,
}

impl Terminal {
    /// A shell that runs `commands`, and ends with the first that fails.
    pub fn command(&self, folder: &Path, commands: &str) -> Command {
        let folder = self.folder.as_deref().unwrap_or(folder).display();
        let script = format!("cd {folder} && set -e\n{REMEMBER}\n{commands}");
        let mut words = self.entry.iter().map(String::as_str).chain(["env"]);
        let mut command = Command::new(words.next().expect("it ends with `env`"));
        // The commands end by the SIGHUP of their terminal, which `nohup` would make them ignore.
        command.args(words).args(["--default-signal=HUP", "--ignore-environment", "SHELL=/bin/sh"]);
        command.arg(format!("HOME={folder}"));
        command.args(&self.environment);
        command.args(["script", "--quiet", "--return", "--command", &script, "/dev/null"]);
        command
    }
}

/// Starts a command that prints to `log`, and has no input.
pub fn start(mut command: Command, log: &Path) -> Process {
    let output = File::create(log).expect("a file");
    command.stdin(Stdio::null());
    command.stdout(output.try_clone().expect("a second handle")).stderr(output);
    Process::spawn(&mut command, None).expect("a shell starts")
}

/// Machines that reach each other. Nothing is left of them when it is dropped.
#[derive(Debug)]
pub struct Lan {
    machines: BTreeMap<String, Machine>,
    /// The process of the first machine.
    first: u32,
    made: usize,
    terminal: Terminal,
    dir: TempDir,
}

impl Lan {
    /// One machine of this name, which stays.
    pub fn of(first: &str, terminal: Terminal) -> Self {
        Tool::Network.ensure();
        let dir = tempfile::tempdir().expect("a folder");
        fs::copy("/etc/hosts", dir.path().join("hosts")).expect("a file");
        let mut lan = Self { machines: BTreeMap::new(), first: 0, made: 0, terminal, dir };
        lan.first = lan.machine(first).process.as_ref().expect("it has namespaces").id();
        lan
    }

    /// This machine under `name`, with a temporary directory to work in. It needs no root, and
    /// cannot be connected to other machines.
    pub fn this_machine(name: &str, terminal: Terminal) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (servers, work_dir) = (Vec::new(), dir.path().to_owned());
        let machine = Machine { servers, process: None, terminal: terminal.clone(), dir: work_dir };
        let machines = BTreeMap::from([(name.to_owned(), machine)]);
        Self { machines, first: 0, made: 0, terminal, dir }
    }

    /// The machine with this name, which is created at its first use.
    pub fn machine(&mut self, name: &str) -> &mut Machine {
        if !self.machines.contains_key(name) {
            self.made += 1;
            let terminal = self.terminal.clone();
            let machine = Machine::make(self.dir.path(), self.made, self.first, terminal);
            let hosts = self.dir.path().join("hosts");
            let known = fs::read_to_string(&hosts).expect("a file");
            // The same file: it is mounted. An earlier machine of the name is gone.
            let others = known.lines().filter(|line| !line.ends_with(&format!(" {name}")));
            let others: String = others.flat_map(|line| [line, "\n"]).collect();
            fs::write(hosts, format!("{others}10.77.0.{} {name}\n", self.made)).expect("a file");
            self.machines.insert(name.to_owned(), machine);
        }
        self.machines.get_mut(name).expect("it is there now")
    }

    /// Takes a machine away, with all that runs there and its files.
    pub fn lose(&mut self, name: &str) {
        self.machines.remove(name);
    }

    /// What holds the directories of all machines.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }
}

/// One machine, and the servers that are to run until it is gone.
#[derive(Debug)]
pub struct Machine {
    pub servers: Vec<Process>,
    /// Its namespaces are there while this runs, and all that was started in them. `None` for
    /// this machine.
    process: Option<Process>,
    terminal: Terminal,
    dir: PathBuf,
}

impl Machine {
    fn make(lan: &Path, number: usize, first: u32, terminal: Terminal) -> Self {
        let dir = lan.join(number.to_string());
        fs::create_dir(&dir).expect("a folder");
        // As in a checkout.
        symlink(paths::root().join("config"), dir.join("config")).expect("a link");
        let mut command = Command::new("unshare");
        command.current_dir(lan).args(["--net", "--mount", "--pid", "--fork", "--kill-child"]);
        command.args(["sh", "-c", MACHINE, "machine", &number.to_string(), &first.to_string()]);
        let process = Process::spawn(&mut command, None).expect("unshare runs");
        let is_up = || dir.join("is-up").exists();
        assert!(eventually(LIMIT, is_up), "a machine of its own takes root");
        Self { servers: Vec::new(), process: Some(process), terminal, dir }
    }

    /// The working directory.
    pub fn folder(&self) -> &Path {
        self.terminal.folder.as_deref().unwrap_or(&self.dir)
    }

    /// Starts a shell's commands at a terminal, which they end with; `log` is what they print.
    pub fn start(&self, commands: &str, log: &Path) -> Process {
        let command = self.terminal.command(&self.dir, commands);
        let Some(id) = self.process.as_ref().map(Process::id) else { return start(command, log) };
        let target = format!("--target={id}");
        let processes = format!("--pid=/proc/{id}/ns/pid_for_children");
        let inside = ["nsenter", &target, "--net", "--mount", &processes];
        start(behind(&inside, &command), log)
    }
}
