//! A fault run: a cluster under load, one fault after the other, and then a check of the clients'
//! histories and of all nodes' disks.

use std::time::Duration;

use super::fault::{Fault, Role};
use super::gap::gaps;
pub use super::test_bed::WORKLOAD;
use super::test_bed::{PARTITIONS, TOPIC, TestBed};
use super::users::Users;
use super::watch::Watch;
use super::{Cluster, Environment, NODE_JVM, NODES, logs, metadata, metadata_log};
use crate::broker::Broker;
use crate::damage_report::false_alarms;
use crate::faults::background_sync;
use crate::faults::checks::{Guarantees, Loss};
use crate::faults::history::{History, Nanos, now};
use crate::faults::load::{Client, Load, Workload};
use crate::faults::power::{Durability, WINDOW, loss};
use crate::faults::report::Report;
use crate::faults::seed::Seed;
use crate::faults::test_bed::traces;
use crate::process::eventually;

/// The fault comes between these, counted from when all is well.
const AFTER: (Duration, Duration) = (Duration::from_millis(500), Duration::from_millis(1500));
/// After how many sends to each partition a fault may come, or the clients stop.
pub(super) const ENOUGH: usize = 30;
/// The other clients, with the numbers of their producers.
pub(super) const OTHERS: [(Client, usize); 2] = [(Client::Librdkafka, 50), (Client::Java, 60)];
/// The number of the first producer that writes after the faults.
const LATER: usize = 70;
/// Few logs of groups, so that a node has them soon.
const SETTINGS: (&str, &str) = ("offsets.topic.num.partitions", "5");

/// One run.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    pub durability: Durability,
    /// The faults to choose from.
    pub faults: &'static [Fault],
    pub times: usize,
    pub seed: u64,
    /// Whether the cluster has users and ACLs, and so TLS between its nodes. For Gofka only.
    pub has_users: bool,
}

impl Run {
    /// Its name.
    pub fn title(&self) -> String {
        let Self { durability, faults, seed, .. } = self;
        let name = if let [fault] = faults { fault.name() } else { "mix".to_owned() };
        format!("cluster {} {name} {seed}", durability.name())
    }

    /// Whether clients that continued would hide a loss.
    fn ends_with_power(&self) -> bool {
        self.faults.contains(&Fault::AllLosePower) && self.durability != Durability::Fsync
    }

    /// Whether a fault corrupts files or puts older ones back. A power loss does neither.
    fn damages_files(&self) -> bool {
        self.faults.iter().any(|fault| {
            matches!(fault, Fault::Outage(..) | Fault::OutageWithoutOne | Fault::MetadataRolledBack)
        })
    }

    /// The environment that all faults of the run need.
    fn environment(&self) -> Environment {
        let mut environments = self.faults.iter().map(|fault| fault.environment());
        let first = environments.next().expect("a run with a fault");
        if environments.all(|environment| environment == first) {
            first
        } else {
            Environment::Machines
        }
    }

    /// What is written. Where one replica is to be left alone, that is enough.
    fn workload(&self) -> Workload {
        if self.faults.contains(&Fault::LastInSyncLosesPower) {
            let configs = "segment.bytes=1048576,min.insync.replicas=1";
            return Workload { configs, replicas: 2, ..WORKLOAD };
        }
        WORKLOAD
    }

    /// Whether topics are changed at all nodes meanwhile, which costs more than all other clients.
    fn changes_topics(&self) -> bool {
        self.faults.iter().any(|fault| fault.role() == Role::Controller)
    }
}

/// Does the run and judges it.
pub fn run(run: &Run) -> Result<Report, String> {
    let (kind, title) = (run.durability.broker(), run.title());
    let traces = traces(kind, &title).map_err(|error| error.to_string())?;
    let settings = [run.durability.settings(), &[SETTINGS]].concat();
    let mut cluster = Cluster::prepare(kind, &settings, run.environment(), NODE_JVM);
    let users = if run.has_users {
        Some(Users::form(&mut cluster, run.times.max(1)))
    } else {
        cluster.form();
        None
    };
    let mut test_bed = TestBed::new(cluster, traces, run.workload());
    test_bed.users = users;
    let outcome = inject_faults(&mut test_bed, run);
    let (mut history, loss) = outcome
        .map_err(|error| format!("{kind:?} {title}: {error}\n{}", test_bed.cluster.output()))?;
    if run.faults.contains(&Fault::MetadataRolledBack) {
        // The older metadata may lack the deletion of a topic (durability.md).
        history.deleted.values_mut().for_each(|deletion| deletion.acknowledged = None);
    }
    if !run.damages_files() {
        test_bed.complaints.extend(test_bed.cluster.nodes.iter().flat_map(false_alarms));
    }
    let differences = compare(&mut test_bed.cluster, &history, run.workload().replicas)?;
    let (healed, steady) = (test_bed.healed.clone(), test_bed.steady.clone());
    let guarantees = Guarantees { loss, healed, steady, ..Guarantees::default() };
    let mut report = Report::of(kind, &title, &history, &guarantees);
    report.fault = match run.faults {
        [_] => format!("{} times", test_bed.injected.len()),
        _ => test_bed.injected.join(", "),
    };
    report.complaints.append(&mut test_bed.complaints);
    report.complaints.extend(differences);
    // The others' timeouts are their own.
    let own = 0..WORKLOAD.producers as i64;
    let acks = history.acks.iter().filter(|ack| own.contains(&ack.id.producer));
    report.gaps = gaps(acks, &test_bed.faults);
    Ok(report)
}

/// What the clients know, and what may be lost.
fn inject_faults(test_bed: &mut TestBed, run: &Run) -> Result<(History, Option<Loss>), String> {
    let mut seed = Seed::new(run.seed);
    let mut load = test_bed.load(0);
    all_is_well(test_bed, &mut load)?;
    let delays_responses = run.faults.iter().any(|fault| fault.delays_responses());
    let mut others = OTHERS.map(|other| test_bed.other(other, delays_responses));
    for (load, (client, _)) in others.iter_mut().zip(OTHERS) {
        if !load.goes_on(ENOUGH) {
            return Err(format!("nothing is acknowledged to {client:?}"));
        }
    }
    let watch = Watch::start(&test_bed.cluster, TOPIC, &test_bed.trace("watch"));
    if run.ends_with_power() {
        let synced = run.durability.waits_for_sync().then(|| wait_for_sync(&test_bed.cluster));
        let synced = synced.transpose()?;
        eventually(seed.between(AFTER.0, AFTER.1), || false);
        return all_lose_power(test_bed, run, others.into_iter().chain([load]).collect(), synced);
    }
    let changes = run.changes_topics().then(|| test_bed.changes());
    for _ in 0..run.times {
        eventually(seed.between(AFTER.0, AFTER.1), || false);
        let fault = run.faults[seed.below(run.faults.len() as u64) as usize];
        test_bed.injected.push(fault.name());
        test_bed.remove_a_user();
        let over =
            fault.inject(test_bed, &mut load).and_then(|()| all_is_well(test_bed, &mut load));
        let over = over.and_then(|()| test_bed.check_users());
        over.map_err(|error| format!("{}: {error}", fault.name()))?;
    }
    if let Some(changes) = changes {
        test_bed.complaints = metadata::judge(&changes.finish()?)?;
    }
    for load in others.into_iter().chain([load]) {
        test_bed.add(load.finish()?);
    }
    test_bed.add(watch.finish());
    let mut history = test_bed.history();
    test_bed.read_into(&mut history)?;
    Ok((history, None))
}

fn all_is_well(test_bed: &TestBed, load: &mut Load) -> Result<(), String> {
    let goes_on = load.goes_on_in_each(PARTITIONS, ENOUGH);
    if goes_on { test_bed.in_sync() } else { Err("nothing is acknowledged".to_owned()) }
}

fn wait_for_sync(cluster: &Cluster) -> Result<Nanos, String> {
    let brokers: Vec<_> = cluster.nodes.iter().map(Broker::address).collect();
    let log_dirs: Vec<_> = cluster.nodes.iter().map(Broker::data_dir).collect();
    background_sync::wait(&brokers, &log_dirs, None)
}

/// All nodes lose their power at once, and the clients end. What is there is read before anybody
/// writes again, and once more after that.
fn all_lose_power(
    test_bed: &mut TestBed,
    run: &Run,
    loads: Vec<Load>,
    synced: Option<Nanos>,
) -> Result<(History, Option<Loss>), String> {
    test_bed.injected.push(Fault::AllLosePower.name());
    test_bed.remove_a_user();
    test_bed.fault_begins();
    let cut = test_bed.lose_power(&[0, 1, 2])?;
    for load in loads {
        test_bed.add(load.kill());
    }
    let times = (cut, now());
    test_bed.cluster.start_again();
    test_bed.in_sync()?;
    test_bed.check_users()?;
    let mut first = History::default();
    test_bed.read_into(&mut first)?;
    let loss = loss(run.durability.broker(), (WINDOW, WINDOW), times, synced, first.last());
    let mut load = test_bed.load(LATER);
    all_is_well(test_bed, &mut load)?;
    test_bed.add(load.finish()?);
    let mut history = test_bed.history();
    history.readings = first.readings;
    test_bed.read_into(&mut history)?;
    Ok((history, Some(loss)))
}

/// Ends all nodes. Where their replicas differ below what could be read, and their metadata below
/// what is committed.
pub(super) fn compare(
    cluster: &mut Cluster,
    history: &History,
    replicas: usize,
) -> Result<Vec<String>, String> {
    let metadata_end = cluster.metadata_end().ok_or("the nodes do not get the metadata")?;
    cluster.stop();
    let mut found = Vec::new();
    for (partition, (_, end)) in &history.last().bounds {
        let name = format!("{TOPIC}-{partition}");
        let folders = (0..NODES).map(|node| (node, cluster.folder(node, &name)));
        let folders = folders.filter(|(_, folder)| folder.exists());
        let logs: Vec<_> = folders.map(|(node, folder)| (node, logs::read(&folder))).collect();
        if logs.len() != replicas {
            found.push(format!("{name}: {} nodes have a replica, not {replicas}", logs.len()));
        }
        found.extend(logs::differences_between(&name, &logs, *end));
    }
    found.extend(metadata_log::compare(cluster, metadata_end));
    Ok(found)
}
