//! Runs one seed: always the process, the arrival or the fault that is due first.

mod faults;

use std::fs::{self, File};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use fastrand::Rng;

use crate::files::{log_dir, syncs_path};
use crate::links::{CLIENT, HOSTS, Links, NODES, address_of, nodes_at};
use crate::machine::{DIRECTORY, Disk};
use crate::network::Network;
use crate::process::{Process, Programs, Speed};
use crate::replicas;
use crate::scenario::{Load, Scenario};
use crate::trace::Trace;

/// Long after the last fault has ended.
const TIME_MAX: Duration = Duration::from_secs(300);

/// Few partitions keep a seed quick, and short intervals let it reach expiry and cleaning.
const SETTINGS: [&str; 8] = [
    "--offsets.topic.num.partitions=2",
    "--transaction.state.log.num.partitions=2",
    "--share.coordinator.state.topic.num.partitions=2",
    "--log.cleaner.backoff.ms=1000",
    "--log.retention.check.interval.ms=1000",
    "--log.segment.delete.delay.ms=1000",
    "--group.consumer.min.session.timeout.ms=10000",
    "--group.consumer.session.timeout.ms=10000",
];

struct World<'a> {
    programs: &'a Programs,
    seed: u64,
    scenario: Scenario,
    random: Rng,
    now: Duration,
    hosts: [Host; HOSTS],
    /// That of a host without a fault.
    speed: Speed,
    network: Network,
    trace: Trace,
}

#[derive(Default)]
struct Host {
    process: Option<Process>,
    speed: Speed,
    subnet: u8,
    is_paused: bool,
    is_damaged: bool,
}

/// Returns a line that differs between two runs unless their traces are equal.
pub(crate) fn run(seed: u64, programs: &Programs, prints: bool) -> Result<String> {
    let _disk = Disk::mount()?;
    let scenario = Scenario::new(seed);
    let summary = format!("{:?} load, {} faults", scenario.load, scenario.changes.len() / 2);
    if prints {
        println!("{summary}, {:?}, fsync: {}", scenario.workloads, scenario.syncs);
    }

    let mut random = Rng::with_seed(!seed);
    let mut links = Links::new(random.fork());
    if let Load::Burst(rate) = scenario.load {
        (0..NODES).for_each(|node| links.limit(node, Some(rate)));
    }
    let speed = Speed {
        step_time: Duration::from_micros(5),
        sync_time: Duration::from_micros(random.u64(100..5_000)),
        ..Speed::default()
    };
    let mut world = World {
        programs,
        seed,
        scenario,
        random,
        now: Duration::ZERO,
        hosts: std::array::from_fn(|_| Host { speed, ..Host::default() }),
        speed,
        network: Network::new(links)?,
        trace: Trace::new(prints),
    };

    let result = world.run();
    if prints {
        (0..HOSTS).for_each(|host| println!("host {host}:\n{}", output(host)));
    }
    result?;

    // The background check may not have found a damaged segment yet.
    let undamaged: Vec<usize> = (0..NODES).filter(|node| !world.hosts[*node].is_damaged).collect();
    replicas::compare(&undamaged)?;

    let report = output(CLIENT);
    let report = report.lines().last().unwrap_or_default();
    Ok(format!("{summary}, {report}, {}", world.trace.describe()))
}

impl World<'_> {
    /// Runs until the client has ended.
    fn run(&mut self) -> Result<()> {
        for host in 0..HOSTS {
            self.start(host)?;
        }

        while self.hosts[CLIENT].process.is_some() {
            let running = self.hosts.iter().filter_map(Host::wakes_at);
            let next_change = self.scenario.changes.last().map(|change| change.at);
            let next = running.chain(next_change).chain(self.network.next_arrival()).min();
            self.now = self.now.max(next.unwrap_or(TIME_MAX));
            ensure!(self.now < TIME_MAX, "the client has not ended:\n{}", output(CLIENT));

            while let Some(change) = self.scenario.changes.pop_if(|change| change.at <= self.now) {
                self.apply(change)?;
            }
            self.network.deliver(self.now, &mut self.trace)?;
            self.wake_hosts();

            for index in 0..HOSTS {
                let host = &mut self.hosts[index];
                if host.wakes_at().is_some_and(|at| at <= self.now) {
                    self.trace.add(self.now, format_args!("{index} runs"), index);
                    host.process.as_mut().expect("it wakes").run(self.now, host.speed)?;
                    self.collect(index)?;
                }
            }
        }
        Ok(())
    }

    fn wake_hosts(&mut self) {
        let woken = std::mem::take(&mut self.network.woken);
        for (host, is_woken) in self.hosts.iter_mut().zip(woken) {
            if is_woken && let Some(process) = &mut host.process {
                process.wake(self.now);
            }
        }
    }

    /// Takes what `host` has done since it last began to run.
    fn collect(&mut self, host: usize) -> Result<()> {
        let mut now = self.now;
        if let Some(process) = &self.hosts[host].process {
            now = process.busy_until;

            if process.has_stopped() || host == CLIENT && process.has_succeeded() {
                self.hosts[host].process = None;
            } else if let Some(status) = process.exit_status {
                let output = output(host);
                let last_line = output.lines().last().unwrap_or_default();
                bail!("host {host} has ended at {now:.3?} with {status}: {last_line}");
            }
        }

        self.network.collect(host, now, &mut self.trace)?;
        self.wake_hosts();
        Ok(())
    }

    fn start(&mut self, host: usize) -> Result<()> {
        let address = address_of(host, self.hosts[host].subnet);
        let log = File::options().create(true).append(true).open(log_path(host))?;
        let program = if host == CLIENT { &self.programs.client } else { &self.programs.node };

        let mut command = self.programs.command(program, log)?;
        if host == CLIENT {
            command.arg(format!("--client={}", self.seed));
        } else {
            command.args(SETTINGS).args([
                format!("--node.id={host}"),
                format!("--addr={address}:9092"),
                format!("--raft.addr={address}:19093"),
                format!("--log.dir={}", log_dir(host)),
                format!("--join={}", nodes_at(19_093)),
                format!("--durability={}", if self.scenario.syncs { "fsync" } else { "auto" }),
            ]);
        }
        command.current_dir(DIRECTORY).envs([
            ("SIMULATION_SEED", self.random.u64(..).to_string()),
            ("SIMULATION_HOST", address.to_string()),
            ("SIMULATION_NETWORK", self.network.name.clone()),
            ("SIMULATION_SYNCS", syncs_path(host)),
        ]);

        self.hosts[host].process = Some(Process::start(command, self.now)?);
        self.collect(host)
    }
}

impl Host {
    fn wakes_at(&self) -> Option<Duration> {
        if self.is_paused {
            return None;
        }
        self.process.as_ref().map(|process| process.wakes_at)
    }
}

fn log_path(host: usize) -> String {
    format!("{DIRECTORY}/{host}.log")
}

fn output(host: usize) -> String {
    fs::read_to_string(log_path(host)).unwrap_or_default()
}
