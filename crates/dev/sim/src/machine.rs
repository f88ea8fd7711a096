//! A machine: its clocks, its disk, and its process if one runs.

mod damage;

use std::collections::VecDeque;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use gofka_core::ids::{BrokerEpoch, NodeId};
use gofka_storage::{DirOptions, LogDirs, PowerLoss};

use crate::fact::End;
use crate::messages::{Address, Message};
use crate::node::{Cx, Node, Timer};
use crate::plan::Plan;
use crate::quorum::Stored;
use crate::random::Random;
use crate::time::Clock;

/// An input to a process.
#[derive(Debug)]
pub(crate) enum Incoming {
    Message(Address, Box<Message>),
    Timer(Timer),
    /// There is no process on that node to take a message.
    Refused(NodeId),
}

pub(crate) enum Process {
    Runs(Box<Node>),
    /// It is stopped, and what comes waits for it.
    Frozen {
        node: Box<Node>,
        missed: VecDeque<Incoming>,
    },
    /// There is none; what its member of the quorum had on the disk.
    Ended(Stored),
}

pub(crate) struct Machine {
    id: NodeId,
    pub(crate) clock: Clock,
    pub(crate) process: Process,
    /// The number of the process: what was meant for an earlier one does not reach it.
    pub(crate) incarnation: u64,
    /// The parent of its directories. Each power loss creates a new one.
    root: PathBuf,
    outages: u32,
    power: Arc<PowerLoss>,
    /// The metadata in the copy of the disk, once one is taken.
    copy: Option<Stored>,
}

impl Machine {
    pub(crate) fn new(id: NodeId, plan: &Plan, random: &mut Random) -> Self {
        let root = plan.dir.join(format!("node-{id}"));
        let clock = Clock {
            pace: random.between(980_000, 1_020_000),
            uptime_ms: random.below(1_000_000),
            wall_ahead_ms: random.between(0, 2_000) as i64 - 1_000,
        };
        fs::create_dir_all(root.join("0")).expect("the directory of the simulator can be written");
        Self {
            id,
            clock,
            process: Process::Ended(Stored::default()),
            incarnation: 0,
            root,
            outages: 0,
            power: Arc::default(),
            copy: None,
        }
    }

    fn dir(&self) -> PathBuf {
        self.root.join(self.outages.to_string())
    }

    pub(crate) fn node(&self) -> Option<&Node> {
        match &self.process {
            Process::Runs(node) => Some(node),
            Process::Frozen { .. } | Process::Ended(_) => None,
        }
    }

    /// The registration of the broker that runs, if it has one.
    pub(crate) fn broker_epoch(&self) -> Option<BrokerEpoch> {
        self.node().and_then(Node::broker_epoch)
    }

    /// Starts a process, unless there is one.
    pub(crate) fn begin(&mut self, cx: &mut Cx<'_>) {
        let Process::Ended(stored) = &mut self.process else { return };
        let stored = std::mem::take(stored);
        let options = DirOptions {
            node_id: self.id,
            cluster_id: Some("sim".to_owned()),
            max_open_files: 64,
            recovery_threads: 1,
            min_free_bytes: 0,
        };
        let dirs = LogDirs::open_with_power_loss(&self.dir(), &options, &self.power);
        let dirs = dirs.expect("the directory is this node's");
        self.incarnation += 1;
        self.process = Process::Runs(Box::new(Node::begin(cx, self.id, stored, dirs)));
    }

    pub(crate) fn handle(&mut self, cx: &mut Cx<'_>, incoming: Incoming) {
        let Process::Runs(node) = &mut self.process else { return };
        match incoming {
            Incoming::Message(from, message) => node.receive(cx, from, *message),
            Incoming::Timer(timer) => node.wake(cx, timer),
            Incoming::Refused(other) => node.refused(cx, other),
        }
    }

    /// Ends the process, if there is one, and returns how it ended. A paused process misses the
    /// request to close its logs, and one that has not opened them cannot close them. Power is lost
    /// without a process too.
    pub(crate) fn end(&mut self, how: End, random: &mut Random) -> Option<End> {
        let ended = std::mem::replace(&mut self.process, Process::Ended(Stored::default()));
        let (stored, how) = match ended {
            Process::Runs(node) if how == End::Closed && !node.broker.close() => {
                (node.end(), End::Killed)
            }
            Process::Runs(node) => (node.end(), how),
            Process::Frozen { node, .. } if how != End::Closed => (node.end(), how),
            Process::Ended(stored) if how == End::PowerLost => (stored, how),
            other => {
                self.process = other;
                return None;
            }
        };
        self.process = Process::Ended(stored);
        if how == End::PowerLost {
            self.lose_power(random);
        }
        Some(how)
    }

    fn lose_power(&mut self, random: &mut Random) {
        let before = self.dir();
        self.outages += 1;
        let lost = self.power.lose(&before, &self.dir(), random.any());
        lost.expect("the directory of the simulator can be written");
        fs::remove_dir_all(&before).expect("the directory of the simulator can be written");
        self.power = Arc::default();
        let noted = self.power.note_all(&self.dir());
        noted.expect("the directory of the simulator can be read");
    }

    /// Asks the process to end: it gives away what it leads before it is closed.
    pub(crate) fn prepare_end(&mut self) {
        if let Process::Runs(node) = &mut self.process {
            node.broker.ends = true;
        }
    }

    pub(crate) fn freeze(&mut self) {
        let process = std::mem::replace(&mut self.process, Process::Ended(Stored::default()));
        self.process = match process {
            Process::Runs(node) => Process::Frozen { node, missed: VecDeque::new() },
            other => other,
        };
    }

    /// Resumes a paused process, and returns the inputs that arrived meanwhile.
    pub(crate) fn thaw(&mut self) -> VecDeque<Incoming> {
        let process = std::mem::replace(&mut self.process, Process::Ended(Stored::default()));
        let (process, missed) = match process {
            Process::Frozen { node, missed } => (Process::Runs(node), missed),
            other => (other, VecDeque::new()),
        };
        self.process = process;
        missed
    }
}
