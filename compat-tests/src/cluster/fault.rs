//! The table of cluster faults. Each is injected, lasts until clients are served again or for a
//! fixed time, and is repaired.

use std::time::Duration;

use super::damage::Damage;
use super::test_bed::{PARTITIONS, TOPIC, TestBed};
use super::{Environment, NODES, all_down, compacted_copy, lag};
use crate::broker::Kind;
use crate::faults::load::Load;
use crate::process::eventually;

/// For one response about the cluster.
const ANSWER: Duration = Duration::from_secs(60);
/// How many records are acknowledged of each partition before clients count as served.
const SERVED: usize = 20;

/// The role of the node that a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The one that leads most partitions.
    Leader,
    /// One that leads none.
    Follower,
    /// The one that leads the controllers.
    Controller,
}

/// A fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// kill -9.
    Killed(Role),
    /// kill -9, and a new start with an empty disk.
    Wiped(Role),
    /// kill -9 of a leader, and of the next as soon as it leads.
    TwoFailovers,
    /// SIGSTOP for this many seconds: longer than a lease but shorter than Kafka's session timeout,
    /// or longer than both.
    Halted(Role, u64),
    /// Its cable is pulled, with producers and a reader on its side of it.
    CutOff(Role),
    /// It and the other nodes cannot reach each other, but clients reach all.
    Isolated(Role),
    /// The same by a firewall that refuses their connections.
    Rejected(Role),
    /// All nodes are down, and the disk of one goes back in time. The only other node that has all
    /// records starts last.
    Outage(Damage, Role),
    /// All nodes are killed while in sync. One gets corrupt ends of its logs, and another one stays
    /// down until clients are served.
    OutageWithoutOne,
    /// All nodes are stopped one by one, and the last one stays down until clients are served.
    ShutdownWithoutOne,
    /// A follower's packets do not reach its leader, but the leader's arrive.
    OneWayCut,
    /// Its cable takes less than is written.
    Slow(Role),
    /// Each node is stopped and started again.
    Restarts,
    /// Its disk is full.
    Full(Role),
    /// Its disk blocks all writes for a while, without an error.
    DiskHangs(Role),
    /// The second of its two disks does, which has records only.
    SecondDiskHangs(Role),
    /// One of its two disks fails under it.
    SecondDiskFails(Role),
    /// It loses its power.
    LosesPower(Role),
    /// The only replica in sync loses its power, and the other replica is back before it.
    LastInSyncLosesPower,
    /// All nodes lose their power at once.
    AllLosePower,
    /// The same right after a switch to `durability=fsync`.
    AllLosePowerAfterSwitch,
    /// Two nodes continue from an old snapshot of the metadata, and the third returns later.
    MetadataRolledBack,
    /// All nodes are killed. The first one starts early, with an empty disk and all peers.
    FirstNodeEmptied,
    /// A wiped node copies a compacted log, restarts, and leads it.
    CompactedCopy,
    /// The packets of one replication stream are dropped, as by a NAT.
    SilentStream,
}

impl Fault {
    pub const ALL: &[Self] = &[
        Self::Killed(Role::Leader),
        Self::Killed(Role::Follower),
        Self::Killed(Role::Controller),
        Self::Wiped(Role::Leader),
        Self::Wiped(Role::Controller),
        Self::TwoFailovers,
        Self::Halted(Role::Leader, 5),
        Self::Halted(Role::Leader, 15),
        Self::Halted(Role::Leader, 60),
        Self::Halted(Role::Controller, 5),
        Self::CutOff(Role::Leader),
        Self::CutOff(Role::Controller),
        Self::Isolated(Role::Leader),
        Self::Rejected(Role::Leader),
        Self::Rejected(Role::Controller),
        Self::Outage(Damage::RunningSnapshot, Role::Leader),
        Self::Outage(Damage::RunningSnapshot, Role::Follower),
        Self::Outage(Damage::StoppedCopy, Role::Controller),
        Self::Outage(Damage::CorruptTail, Role::Leader),
        Self::Outage(Damage::Emptied, Role::Leader),
        Self::OneWayCut,
        Self::Slow(Role::Leader),
        Self::Slow(Role::Follower),
        Self::Slow(Role::Controller),
        Self::Restarts,
        Self::Full(Role::Leader),
        Self::Full(Role::Follower),
        Self::DiskHangs(Role::Leader),
        Self::DiskHangs(Role::Follower),
        Self::SecondDiskHangs(Role::Leader),
        Self::SecondDiskHangs(Role::Follower),
        Self::SecondDiskFails(Role::Leader),
        Self::LosesPower(Role::Leader),
        Self::LastInSyncLosesPower,
        Self::AllLosePower,
        Self::OutageWithoutOne,
        Self::ShutdownWithoutOne,
        Self::AllLosePowerAfterSwitch,
        Self::MetadataRolledBack,
        Self::FirstNodeEmptied,
        Self::CompactedCopy,
        Self::SilentStream,
    ];

    /// The faults of a mix. They lose no acknowledged record in any mode.
    pub const MIXED: &[Self] = &[
        Self::Killed(Role::Leader),
        Self::Killed(Role::Controller),
        Self::TwoFailovers,
        Self::Halted(Role::Leader, 5),
        Self::Halted(Role::Controller, 5),
        Self::CutOff(Role::Leader),
        Self::CutOff(Role::Controller),
        Self::Isolated(Role::Leader),
        Self::Slow(Role::Leader),
        Self::Restarts,
        Self::Full(Role::Leader),
        Self::LosesPower(Role::Leader),
    ];

    /// For titles.
    pub fn name(self) -> String {
        let role = match self.role() {
            Role::Leader => "leader",
            Role::Follower => "follower",
            Role::Controller => "controller",
        };
        match self {
            Self::Killed(_) => format!("{role} killed"),
            Self::Wiped(_) => format!("{role} wiped"),
            Self::TwoFailovers => "two fail-overs".to_owned(),
            Self::Halted(_, seconds) => format!("{role} halted {seconds} s"),
            Self::CutOff(_) => format!("{role} cut off"),
            Self::Isolated(_) => format!("{role} isolated"),
            Self::Rejected(_) => format!("{role} rejected"),
            Self::Outage(damage, _) => format!("outage with {role}'s {}", damage.name()),
            Self::OutageWithoutOne => "outage without one node".to_owned(),
            Self::ShutdownWithoutOne => "shutdown without one node".to_owned(),
            Self::OneWayCut => "one-way cut".to_owned(),
            Self::Slow(_) => format!("{role} slow"),
            Self::Restarts => "restarts".to_owned(),
            Self::Full(_) => format!("{role} full"),
            Self::DiskHangs(_) => format!("{role}'s disk hangs"),
            Self::SecondDiskHangs(_) => format!("{role}'s second disk hangs"),
            Self::SecondDiskFails(_) => format!("{role}'s second disk"),
            Self::LosesPower(_) => format!("{role} without power"),
            Self::LastInSyncLosesPower => "last in sync without power".to_owned(),
            Self::AllLosePower => "all without power".to_owned(),
            Self::AllLosePowerAfterSwitch => "power loss after a switch to fsync".to_owned(),
            Self::MetadataRolledBack => "metadata rolled back".to_owned(),
            Self::FirstNodeEmptied => "first node emptied".to_owned(),
            Self::CompactedCopy => "copy of a compacted log".to_owned(),
            Self::SilentStream => "silent stream".to_owned(),
        }
    }

    /// The role of the node that it begins with.
    pub fn role(self) -> Role {
        match self {
            Self::Killed(role)
            | Self::Wiped(role)
            | Self::Halted(role, _)
            | Self::CutOff(role)
            | Self::Isolated(role)
            | Self::Rejected(role)
            | Self::Outage(_, role)
            | Self::Slow(role)
            | Self::Full(role)
            | Self::DiskHangs(role)
            | Self::SecondDiskHangs(role)
            | Self::SecondDiskFails(role)
            | Self::LosesPower(role) => role,
            Self::TwoFailovers
            | Self::OutageWithoutOne
            | Self::ShutdownWithoutOne
            | Self::OneWayCut
            | Self::Restarts
            | Self::LastInSyncLosesPower
            | Self::AllLosePower
            | Self::AllLosePowerAfterSwitch
            | Self::MetadataRolledBack
            | Self::FirstNodeEmptied
            | Self::CompactedCopy
            | Self::SilentStream => Role::Leader,
        }
    }

    /// The environment that it requires.
    pub fn environment(self) -> Environment {
        match self {
            Self::CutOff(_)
            | Self::Isolated(_)
            | Self::Rejected(_)
            | Self::OneWayCut
            | Self::SilentStream
            | Self::Slow(_) => Environment::Hosts,
            Self::Full(_)
            | Self::DiskHangs(_)
            | Self::LosesPower(_)
            | Self::LastInSyncLosesPower
            | Self::AllLosePower
            | Self::AllLosePowerAfterSwitch => Environment::Disks,
            Self::SecondDiskFails(_) | Self::SecondDiskHangs(_) => Environment::TwoDisks,
            _ => Environment::Loopback,
        }
    }

    /// Whether it can be injected into Apache Kafka's nodes: here they have one disk each, and an
    /// empty one has to be formatted manually. They have no streams and no `durability` setting.
    pub fn is_for_kafka(self) -> bool {
        !matches!(
            self,
            Self::SecondDiskFails(_)
                | Self::SecondDiskHangs(_)
                | Self::Wiped(_)
                | Self::Outage(..)
                | Self::OutageWithoutOne
                | Self::ShutdownWithoutOne
                | Self::AllLosePowerAfterSwitch
                | Self::MetadataRolledBack
                | Self::FirstNodeEmptied
                | Self::CompactedCopy
                | Self::SilentStream
        )
    }

    /// Whether a run on Apache Kafka may end early. Kafka keeps a slow node in the ISR while it
    /// catches up occasionally, and keeps a leader whose disk hangs. Its last in-sync replica loses
    /// unsynced records, which is fatal for librdkafka's idempotent producer.
    pub fn stops_kafkas_clients(self) -> bool {
        matches!(self, Self::Slow(_) | Self::DiskHangs(Role::Leader) | Self::LastInSyncLosesPower)
    }

    /// Whether a node keeps a client waiting, while another node takes over its partitions.
    pub(super) fn delays_responses(self) -> bool {
        matches!(
            self,
            Self::Slow(_)
                | Self::Halted(..)
                | Self::CutOff(_)
                | Self::Isolated(_)
                | Self::Rejected(_)
                | Self::DiskHangs(_)
                | Self::SecondDiskHangs(_)
        )
    }

    /// Injects the fault and repairs it, while `load` writes.
    pub(super) fn inject(self, test_bed: &mut TestBed, load: &mut Load) -> Result<(), String> {
        let node = find(self.role(), test_bed)?;
        match self {
            Self::TwoFailovers => return fail_over_twice(test_bed, node),
            Self::CutOff(_) => return cut_off(test_bed, load, node),
            Self::Restarts => return restart_each(test_bed),
            Self::Outage(damage, _) => return all_down::with_damage(test_bed, load, damage, node),
            Self::AllLosePowerAfterSwitch => {
                return all_down::after_switch_to_fsync(test_bed, load);
            }
            Self::MetadataRolledBack => return all_down::roll_back(test_bed, load, node),
            Self::FirstNodeEmptied => return all_down::empty_first_node(test_bed),
            Self::CompactedCopy => return compacted_copy::copy_and_lead(test_bed, node),
            Self::OutageWithoutOne | Self::ShutdownWithoutOne => {
                let is_clean = self == Self::ShutdownWithoutOne;
                return all_down::without_one(test_bed, load, node, is_clean);
            }
            _ => test_bed.fault_begins(),
        }
        match self {
            Self::Halted(_, seconds) => {
                test_bed.cluster.nodes[node].pause();
                eventually(Duration::from_secs(seconds), || false);
                test_bed.cluster.nodes[node].wake();
                test_bed.fault_ends();
            }
            Self::Isolated(_) => {
                test_bed.network().isolate(node);
                served(load)?;
                test_bed.heal();
            }
            Self::Rejected(_) => {
                test_bed.network().reject(node);
                served(load)?;
                test_bed.heal();
            }
            Self::OneWayCut => silence(test_bed, load, node)?,
            Self::SilentStream => {
                test_bed.network().drop_stream((node + 1) % NODES, node);
                served(load)?;
                test_bed.heal();
            }
            Self::Slow(_) => lag::fall_behind(test_bed, load, node)?,
            Self::Full(_) => fill(test_bed, load, node)?,
            Self::DiskHangs(_) => hang(test_bed, load, node)?,
            Self::SecondDiskHangs(_) => hang_second_disk(test_bed, load, node)?,
            Self::SecondDiskFails(_) => {
                test_bed.lose_second_disk(node)?;
                // Others lead what was there, and the node itself the rest.
                served(load)?;
                test_bed.exchange_second_disk(node)?;
            }
            Self::LosesPower(_) => {
                test_bed.lose_power(&[node])?;
                served(load)?;
                test_bed.start_again();
            }
            Self::LastInSyncLosesPower => lag::lose_the_last(test_bed, load, node)?,
            Self::AllLosePower => {
                test_bed.lose_power(&[0, 1, 2])?;
                test_bed.start_again();
            }
            _ => {
                test_bed.cluster.nodes[node].kill();
                if matches!(self, Self::Wiped(_)) {
                    test_bed.cluster.nodes[node].wipe();
                }
                served(load)?;
                test_bed.start_again();
            }
        }
        Ok(())
    }
}

/// The node that a fault begins with.
fn find(role: Role, test_bed: &mut TestBed) -> Result<usize, String> {
    if role == Role::Controller {
        return known("a controller", || test_bed.cluster.controller());
    }
    let leader = known("a leader", || test_bed.cluster.leader(TOPIC))?;
    if role == Role::Leader {
        return Ok(leader);
    }
    let follower = other_than(leader, test_bed)?;
    // A node that was stopped has handed over what it led.
    test_bed.cluster.nodes[follower].stop();
    test_bed.cluster.start_again();
    test_bed.in_sync()?;
    Ok(follower)
}

/// Another node, but not the controller: a node that is cut off from the controller is served by no
/// other.
fn other_than(node: usize, test_bed: &TestBed) -> Result<usize, String> {
    let controller = known("the controller", || test_bed.cluster.controller())?;
    let others = (0..NODES).filter(|other| *other != node);
    Ok(others.max_by_key(|node| *node != controller).expect("two others"))
}

/// Kills two leaders, one after the other. The third node can acknowledge nothing then, until
/// both are back.
fn fail_over_twice(test_bed: &mut TestBed, first: usize) -> Result<(), String> {
    let led = |test_bed: &TestBed| {
        let partitions = test_bed.cluster.view(TOPIC)?.partitions;
        partitions.into_iter().find(|partition| partition.leader == first as i32)
    };
    let partition = known("a partition of the leader", || led(test_bed))?.index;
    test_bed.fault_begins();
    test_bed.cluster.nodes[first].kill();
    let second = known("a second leader", || {
        let partitions = test_bed.cluster.view(TOPIC)?.partitions;
        let found = partitions.into_iter().find(|found| found.index == partition)?;
        usize::try_from(found.leader).ok().filter(|leader| *leader != first)
    })?;
    test_bed.cluster.nodes[second].kill();
    test_bed.start_again();
    Ok(())
}

fn cut_off(test_bed: &mut TestBed, load: &mut Load, node: usize) -> Result<(), String> {
    let mut beside = test_bed.load_beside(node);
    if !beside.goes_on(SERVED) {
        return Err("nothing is acknowledged at the node's side".to_owned());
    }
    test_bed.fault_begins();
    test_bed.network().pull(node);
    served(load)?;
    test_bed.heal();
    if !beside.goes_on(SERVED) {
        return Err("clients that were cut off are not served again".to_owned());
    }
    test_bed.add(beside.finish()?);
    Ok(())
}

fn restart_each(test_bed: &mut TestBed) -> Result<(), String> {
    for node in 0..NODES {
        test_bed.fault_begins();
        test_bed.cluster.nodes[node].stop();
        test_bed.start_again();
        test_bed.in_sync()?;
    }
    Ok(())
}

/// The disk of `node` takes no write until other nodes serve the clients.
fn hang(test_bed: &mut TestBed, load: &mut Load, node: usize) -> Result<(), String> {
    let hanging = test_bed.cluster.disks[node].hang().map_err(|error| error.to_string())?;
    let served = served(load);
    drop(hanging);
    served?;
    test_bed.fault_ends();
    Ok(())
}

/// The same for its second disk, beside which the clients must be served steadily.
fn hang_second_disk(test_bed: &mut TestBed, load: &mut Load, node: usize) -> Result<(), String> {
    let hanging = test_bed.cluster.second_disks[node].hang().map_err(|error| error.to_string())?;
    let served = served(load).and_then(|()| lag::served_steadily(test_bed, load));
    drop(hanging);
    served?;
    test_bed.fault_ends();
    Ok(())
}

/// Another process fills a node's disk, and frees it after the failover.
fn fill(test_bed: &mut TestBed, load: &mut Load, node: usize) -> Result<(), String> {
    let filler = test_bed.cluster.disks[node].fill_up().map_err(|error| error.to_string())?;
    served(load)?;
    drop(filler);
    if test_bed.cluster.nodes[node].kind() == Kind::Kafka {
        // It ends where it cannot write.
        test_bed.cluster.nodes[node].kill();
    }
    test_bed.start_again();
    Ok(())
}

/// Drops all packets from a follower of `node` to it. No other node has to notice.
fn silence(test_bed: &mut TestBed, load: &mut Load, node: usize) -> Result<(), String> {
    let follower = other_than(node, test_bed)?;
    let term = |test_bed: &TestBed| known("the term", || Some(test_bed.cluster.quorum()?.term));
    let before = term(test_bed)?;
    test_bed.network().silence(follower, node);
    served(load)?;
    test_bed.heal();
    let elections = term(test_bed)? - before;
    if elections > 1 { Err(format!("{elections} elections for one link")) } else { Ok(()) }
}

/// Waits until each partition is written to again.
pub(super) fn served(load: &mut Load) -> Result<(), String> {
    let served = load.goes_on_in_each(PARTITIONS, SERVED);
    if served { Ok(()) } else { Err("nothing is acknowledged without the node".to_owned()) }
}

/// Asks until there is a response.
pub fn known<T>(what: &str, mut question: impl FnMut() -> Option<T>) -> Result<T, String> {
    let mut answer = None;
    eventually(ANSWER, || {
        answer = question();
        answer.is_some()
    });
    answer.ok_or_else(|| format!("nobody knows {what}"))
}
