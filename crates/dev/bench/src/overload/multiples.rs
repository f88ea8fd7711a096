//! Limits one resource, measures the capacity, and then offers multiples of it.

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::NODES;
use compat_tests::secured::USERS;

use super::load::{Clients, cells};
use super::nodes::{SecuredNode, ThreeNodes, keep_logs, term};

/// A JVM compiles its hot code within this time, before its CPU is limited.
const WARM_UP_SECONDS: u32 = 20;
const CAPACITY_SECONDS: u32 = 14;
/// The capacity is the best goodput with these numbers of operations in flight.
const IN_FLIGHT: [u32; 3] = [12, 48, 192];
const DISK_MEGABYTES_PER_SECOND: u32 = 10;

/// What is short.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Resource {
    Cpu,
    Link { waits_for_all: bool },
    LinkWithLongQueue,
    LinkWithLargeRecords,
    Disk,
    Logins,
}

impl Resource {
    fn name(self) -> &'static str {
        match self {
            Self::Cpu => "cpu",
            Self::Link { waits_for_all: true } => "link",
            Self::Link { waits_for_all: false } => "link-acks1",
            Self::LinkWithLongQueue => "link-queue",
            Self::LinkWithLargeRecords => "link-large",
            Self::Disk => "disk",
            Self::Logins => "logins",
        }
    }
}

struct Plan<'a> {
    resource: Resource,
    multiples: &'a [u32],
    seconds: u32,
}

/// Returns the cells of a row for each multiple.
pub(super) fn measure(
    resource: Resource,
    kind: Kind,
    multiples: &[u32],
    seconds: u32,
) -> Result<Vec<String>, String> {
    let plan = Plan { resource, multiples, seconds };
    if resource == Resource::Logins { plan.log_in(kind) } else { plan.produce(kind) }
}

impl Plan<'_> {
    fn produce(&self, kind: Kind) -> Result<Vec<String>, String> {
        let mut nodes = ThreeNodes::start(kind, self.resource == Resource::Disk)?;
        let bootstrap = nodes.bed.cluster.bootstrap();
        let clients = if self.resource == Resource::Cpu {
            let flags = vec!["--gzip".to_owned()];
            Clients { bootstrap, partitions: 120, record_bytes: 250_000, flags }
        } else if self.resource == Resource::LinkWithLargeRecords {
            Clients { bootstrap, partitions: 6, record_bytes: 900_000, flags: Vec::new() }
        } else {
            Clients { bootstrap, partitions: 36, record_bytes: 60_000, flags: Vec::new() }
        };
        clients.create_topics(3)?;

        match self.resource {
            Resource::Link { .. }
            | Resource::LinkWithLongQueue
            | Resource::LinkWithLargeRecords => {
                let queue_ms =
                    if matches!(self.resource, Resource::Link { .. }) { 100 } else { 400 };
                for host in 0..NODES {
                    nodes.bed.network().limit_peers(host, "10mbit", queue_ms);
                }
            }
            Resource::Disk => {
                for drive in nodes.bed.drives() {
                    drive.limit(DISK_MEGABYTES_PER_SECOND);
                }
            }
            Resource::Cpu | Resource::Logins => {
                warm_up(&clients, kind)?;
                for cgroup in &nodes.cgroups {
                    cgroup.limit_cpu()?;
                }
            }
        }

        let rows = self.offer(clients, &nodes.bed.cluster.nodes[0]);
        keep_logs(self.resource.name(), &mut nodes.bed.cluster.nodes)?;
        rows
    }

    fn log_in(&self, kind: Kind) -> Result<Vec<String>, String> {
        let mut node = SecuredNode::start(kind)?;
        let (user, password) = USERS[0];
        let flags = vec![
            format!("--ca={}", node.secured.path("ca.pem").display()),
            format!("--user={user}"),
            format!("--password={password}"),
        ];
        let bootstrap = node.secured.login.clone();
        let clients = Clients { bootstrap, partitions: 1, record_bytes: 1, flags };
        clients.create_topics(1)?;

        warm_up(&clients, kind)?;
        node.cgroup.limit_cpu()?;

        let rows = self.offer(clients, &node.secured.broker);
        keep_logs(self.resource.name(), std::slice::from_mut(&mut node.secured.broker))?;
        rows
    }

    fn offer(&self, mut clients: Clients, node: &Broker) -> Result<Vec<String>, String> {
        let mut capacity: f64 = 1.0;
        for in_flight in IN_FLIGHT {
            let seen = clients.start(in_flight, 0, CAPACITY_SECONDS)?.seen()?;
            capacity = capacity.max(seen.number("per_second")?);
        }

        let producers = if self.resource == Resource::Cpu { 300 } else { clients.partitions };
        if self.resource == (Resource::Link { waits_for_all: false }) {
            clients.flags.push("--leader-ack".to_owned());
        }

        let mut rows = Vec::new();
        for multiple in self.multiples {
            let rate = (capacity * f64::from(*multiple)).round() as u32;
            let term_before = term(node)?;
            let seen = clients.start(producers, rate, self.seconds)?.seen()?;

            let row = format!(
                "{multiple} × {capacity:.0}/s | {} | in sync after {:.1} s; backlog {:.1} s",
                cells(&seen, capacity, term(node)? - term_before)?,
                seen.number("settle_seconds")?,
                seen.number("backlog")? / capacity,
            );
            eprintln!("{}: {row}", self.resource.name());
            rows.push(row);
        }
        Ok(rows)
    }
}

fn warm_up(clients: &Clients, kind: Kind) -> Result<(), String> {
    if kind == Kind::Kafka {
        clients.start(IN_FLIGHT[0], 0, WARM_UP_SECONDS)?.seen()?;
    }
    Ok(())
}
