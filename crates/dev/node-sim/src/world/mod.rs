//! Runs one seed: always the process, the arrival or the fault that is due first.

use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use clap::ValueEnum;
use fastrand::Rng;

use crate::damage::damage_one_file;
use crate::faults::{self, Change, Fault, Load};
use crate::links::{CLIENT, HOSTS, Links, NODES, address_of, nodes_at};
use crate::machine::{DIRECTORY, Disk};
use crate::network::Network;
use crate::process::{Process, Programs};
use crate::trace::Trace;

/// Long after the last fault has ended.
const TIME_MAX: Duration = Duration::from_secs(300);

struct World<'a> {
    programs: &'a Programs,
    load: Load,
    random: Rng,
    now: Duration,
    processes: [Option<Process>; HOSTS],
    is_paused: [bool; HOSTS],
    changes: Vec<Change>,
    network: Network,
    trace: Trace,
}

/// Returns a line that differs between two runs unless their traces are equal.
pub(crate) fn run(seed: u64, programs: &Programs, prints: bool) -> Result<String> {
    let _disk = Disk::mount()?;
    let mut random = Rng::with_seed(seed);
    let load = if random.u8(..4) == 0 { Load::Heavy } else { Load::Light };
    let mut world = World {
        programs,
        load,
        now: Duration::ZERO,
        processes: Default::default(),
        is_paused: [false; HOSTS],
        changes: faults::plan(load, &mut random),
        network: Network::new(Links::new(random.fork()))?,
        random,
        trace: Trace::new(prints),
    };

    let fault_count = world.changes.len() / 2;
    let result = world.run();
    if prints {
        (0..HOSTS).for_each(|host| println!("host {host}:\n{}", output(host)));
    }

    result?;
    let report = output(CLIENT);
    Ok(format!(
        "{load:?} load, {fault_count} faults, {}, {}",
        report.trim_end(),
        world.trace.describe()
    ))
}

impl World<'_> {
    /// Runs until the client has ended.
    fn run(&mut self) -> Result<()> {
        for host in 0..HOSTS {
            self.start(host)?;
        }

        while self.processes[CLIENT].is_some() {
            let running = (0..HOSTS).filter_map(|host| self.wakes_at(host));
            let next_change = self.changes.last().map(|change| change.at);
            let next = running.chain(next_change).chain(self.network.next_arrival()).min();
            self.now = self.now.max(next.unwrap_or(TIME_MAX));
            ensure!(self.now < TIME_MAX, "the client has not ended:\n{}", output(CLIENT));

            while let Some(change) = self.changes.pop_if(|change| change.at <= self.now) {
                self.apply(change)?;
            }
            self.network.deliver(self.now, &mut self.trace)?;
            self.wake_hosts();

            for host in 0..HOSTS {
                if self.wakes_at(host).is_some_and(|at| at <= self.now) {
                    self.trace.add(self.now, format_args!("{host} runs"), host);
                    self.processes[host].as_mut().expect("it wakes").run(self.now)?;
                    self.collect(host)?;
                }
            }
        }
        Ok(())
    }

    fn wakes_at(&self, host: usize) -> Option<Duration> {
        if self.is_paused[host] {
            return None;
        }
        self.processes[host].as_ref().map(|process| process.wakes_at)
    }

    fn wake_hosts(&mut self) {
        let woken = std::mem::take(&mut self.network.woken);
        for (process, is_woken) in self.processes.iter_mut().zip(woken) {
            if is_woken && let Some(process) = process {
                process.wake(self.now);
            }
        }
    }

    /// Takes what `host` has done since it last began to run.
    fn collect(&mut self, host: usize) -> Result<()> {
        let process = self.processes[host].as_ref();
        let now = process.map_or(self.now, |process| process.busy_until);

        match process.and_then(|process| process.exit_status) {
            Some(status) if host == CLIENT && status.success() => self.processes[host] = None,
            Some(status) => {
                let output = output(host);
                let last_line = output.lines().last().unwrap_or_default();
                bail!("host {host} has ended at {now:.3?} with {status}: {last_line}");
            }
            None => {}
        }

        self.network.collect(host, now, &mut self.trace)?;
        self.wake_hosts();
        Ok(())
    }

    fn start(&mut self, host: usize) -> Result<()> {
        let address = address_of(host);
        let log = File::options().create(true).append(true).open(log_path(host))?;
        let program = if host == CLIENT { &self.programs.client } else { &self.programs.node };

        let mut command = self.programs.command(program, log)?;
        if host == CLIENT {
            let load = self.load.to_possible_value().expect("each load has a name");
            command.args(["--client", load.get_name()]);
        } else {
            command.args([
                format!("--node.id={host}"),
                format!("--addr={address}:9092"),
                format!("--raft.addr={address}:19093"),
                format!("--log.dir={}", log_dir(host)),
                format!("--join={}", nodes_at(19_093)),
            ]);
        }
        command.current_dir(DIRECTORY).envs([
            ("SIMULATION_SEED", self.random.u64(..).to_string()),
            ("SIMULATION_HOST", address.to_string()),
            ("SIMULATION_NETWORK", self.network.name.clone()),
        ]);

        self.processes[host] = Some(Process::start(command, self.now)?);
        self.collect(host)
    }

    fn apply(&mut self, change: Change) -> Result<()> {
        self.trace.add(self.now, format_args!("{change:?}"), change);
        let Change { node, fault, begins, .. } = change;
        let links = &mut self.network.links;

        match fault {
            Fault::Kill | Fault::Damage if begins => {
                self.processes[node] = None;
                self.collect(node)?;
            }
            Fault::Kill => self.start(node)?,
            Fault::Damage => {
                let harm = damage_one_file(Path::new(&log_dir(node)), &mut self.random)?;
                self.trace.add(self.now, format_args!("{harm}"), &harm);
                self.start(node)?;
            }
            Fault::Pause => self.is_paused[node] = begins,
            Fault::Isolation => {
                for other in (0..NODES).filter(|other| *other != node) {
                    links.change_cut(node, other, begins);
                    links.change_cut(other, node, begins);
                }
            }
            Fault::OneWayCut(other) => links.change_cut(node, other, begins),
            Fault::SlowLink(rate) => links.limit(node, begins.then_some(rate)),
        }
        Ok(())
    }
}

fn log_dir(node: usize) -> String {
    format!("{DIRECTORY}/data-{node}")
}

fn log_path(host: usize) -> String {
    format!("{DIRECTORY}/{host}.log")
}

fn output(host: usize) -> String {
    fs::read_to_string(log_path(host)).unwrap_or_default()
}
