//! `gofka doctor`: checks a cluster for common problems, from a client's point of view.
//!
//! Each check reports success or says what to do. The command uses only Kafka's protocol. It
//! requests a Gofka node's local state (clock, open files) with `tagged_fields::NODE_FACTS`.
//! `--slow` is in `slow.rs`, and the checks of the object store are in `storage.rs`.

mod access;
mod addresses;
mod balance;
mod findings;
mod group_offsets;
mod half_dead;
mod lost_records;
mod mirrors;
mod old_clients;
mod racks;
mod slow;
mod storage;

use std::collections::BTreeMap;

use clap::Parser;
use gofka_admin::storage::Reports;
use gofka_admin::{Result, clock, cluster_status, fail, node_facts, queue};
use gofka_client::blocking::{Client, wait};
use gofka_client::explanations::explained;
use gofka_client::{Connection, name_of};
use gofka_core::tagged_fields::NodeFacts;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{
    DescribeConfigsRequest, DescribeLogDirsRequest, DescribeLogDirsResponse, MetadataRequest,
};
use kafka_protocol::protocol::StrBytes;

use crate::{ClusterFlags, Output, Stop, progress};
use addresses::Addresses;
use findings::Findings;

/// Retention and offset lookups use timestamps, so the clocks of the nodes should agree.
const CLOCK_DIFFERENCE_MAX_MS: i64 = 1_000;
/// The minimum free space of a disk, in percent.
const FREE_PERCENT_MIN: i64 = 10;
/// The lowest acceptable limit on open files. Each partition that is written to needs several
/// files, and each client needs one.
const OPEN_FILES_MIN: u64 = 10_000;

/// Check the cluster for problems, as a client on this machine sees it
///
/// The command exits with code 1 if a check finds a problem that needs action. Warnings do not
/// change the exit code.
///
/// On a node's machine and without credentials, the command tests the addresses as a client, and
/// checks the rest as the node's owner.
///
/// Each broker that has an object store tests it, by writing, reading and deleting two small
/// objects. That test requires Alter permission on the cluster.
///
/// Example: gofka doctor -b broker1:9092
#[derive(Parser, Debug)]
pub(crate) struct DoctorArgs {
    /// Instead of running the checks, list the slowest requests of the last ten minutes and where
    /// they spent their time
    ///
    /// The command queries all nodes. It works only with Gofka and requires Describe permission on
    /// the cluster. The times exclude long polling: a fetch's wait for new records, and a group
    /// request's wait for other members.
    #[arg(long)]
    slow: bool,
    /// The number of requests to list with --slow
    #[arg(short = 'n', long, value_name = "N", default_value_t = 20, requires = "slow")]
    count: usize,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

impl DoctorArgs {
    pub(crate) fn run(self) -> Result<(), Stop> {
        if self.slow {
            return slow::run(&self.cluster, self.output, self.count);
        }
        let mut findings = Findings::new();
        // The owner of a local node may see more than a client, but does not use the node's port.
        let mut client = self.cluster.access()?.connect()?;
        let ids = client.ids()?;
        let mut addresses = Addresses::connect(&self.cluster, &mut client, &mut findings)?;

        let mut stores = Reports::default();
        let mut all_respond = true;
        for id in progress::over("nodes", ids) {
            match check_node(&mut client, id, &mut addresses, &mut stores, &mut findings) {
                Ok(responds) => all_respond &= responds,
                Err(why) => {
                    findings.wrong(format!("node {id}: answers"), why);
                    all_respond = false;
                }
            }
        }

        access::check_cluster(&mut client, &mut findings);
        if let Err(why) = check_replicas(&mut client, &mut findings) {
            findings.wrong("partitions", why);
        }
        match balance::check(client.any()) {
            Some(Ok(detail)) => findings.ok("balance", detail),
            Some(Err(detail)) => findings.warn("balance", detail),
            None => {}
        }
        storage::check_cluster(&stores, &mut findings);
        mirrors::check(client.any(), &mut findings);
        check_queues(&mut client, &mut findings);
        group_offsets::check(&mut client, all_respond, &mut findings);
        self.output.print(&findings.list)?;
        match findings.wrong {
            0 => Ok(()),
            1 => Err(Stop::from("1 check found a problem")),
            many => fail!("{many} checks found problems"),
        }
    }
}

fn check_queues(client: &mut Client, findings: &mut Findings) {
    match queue::checks::warnings(client) {
        Ok((0, warnings)) if warnings.is_empty() => {}
        Ok((_, warnings)) if warnings.is_empty() => findings.ok("queues", "they keep every job"),
        Ok((_, warnings)) => warnings.iter().for_each(|warning| findings.warn("queues", warning)),
        Err(why) => findings.warn("queues", format!("not checked: {why}")),
    }
}

/// Checks the node's advertised address and its health. Returns whether the node responds there.
fn check_node(
    client: &mut Client,
    id: i32,
    addresses: &mut Addresses,
    stores: &mut Reports,
    findings: &mut Findings,
) -> Result<bool> {
    let cluster = cluster_id(client.any())?;
    let address = client.address(id).unwrap_or_default().to_owned();
    let check = format!("node {id}: address");
    let is_reachable = addresses.check(id, &address, findings);

    let connection = match wait(client.advertised(id)) {
        Ok(connection) => connection,
        Err(why) if is_reachable => return Err(why.into()),
        Err(_) => return Ok(false),
    };
    if cluster_id(connection)? != cluster {
        let detail =
            format!("the node advertises {address}, but that address belongs to another cluster");
        findings.wrong(check, detail);
        return Ok(false);
    }
    let version = 4;
    let mut request = node_facts::request();
    if !connection.supports::<DescribeLogDirsRequest>(2) {
        request.unknown_tagged_fields.clear();
    }
    let before_ms = clock::now().0;
    let response = connection.call(version, &request)?;
    let after_ms = clock::now().0;
    let facts = node_facts::parse(&response);
    if let Some(other) = facts.as_ref().map(|facts| facts.node).filter(|other| *other != id) {
        let detail =
            format!("the node advertises {address}, but that address belongs to node {other}");
        findings.wrong(check, detail);
        return Ok(false);
    }
    if is_reachable {
        findings.ok(check, format!("{address} responds"));
    }
    check_disks(id, &response, findings);
    if let Some(facts) = facts {
        check_facts(id, &facts, (before_ms, after_ms), findings);
        access::check_node(id, connection, findings);
        storage::check_node(id, connection, stores, findings)?;
    } else if response.error_code != 0 {
        access::check_node(id, connection, findings);
    }
    Ok(true)
}

fn cluster_id(connection: &mut Connection) -> Result<Option<StrBytes>> {
    let nothing = MetadataRequest::default().with_topics(Some(Vec::new()));
    Ok(connection.call(12, &nothing)?.cluster_id)
}

fn check_disks(id: i32, response: &DescribeLogDirsResponse, findings: &mut Findings) {
    if response.error_code != 0 {
        let why = explained(response.error_code, "");
        findings.warn(format!("node {id}: disk"), format!("not checked, nor its records: {why}"));
    }

    for dir in &response.results {
        let check = format!("node {id}: disk");
        let name = dir.log_dir.as_str();
        if dir.error_code != 0 {
            findings.wrong(check, format!("{name} is offline; check the node's log for the cause"));
            continue;
        }
        // Responses before version 4 do not contain the disk size.
        if dir.total_bytes <= 0 {
            continue;
        }
        let percent = i128::from(dir.usable_bytes) * 100 / i128::from(dir.total_bytes);
        let detail = format!("the disk of {name} has {percent}% free space");
        if percent < i128::from(FREE_PERCENT_MIN) {
            let helps = "to free space, lower retention.ms or retention.bytes of large topics";
            findings.wrong(check, format!("{detail}; {helps}"));
        } else {
            findings.ok(check, detail);
        }
    }
}

/// Checks a node's clock, disks and open files. `between` is the local time before the request and
/// after the response.
fn check_facts(id: i32, facts: &NodeFacts, between: (i64, i64), findings: &mut Findings) {
    let check = format!("node {id}: clock");
    let (before_ms, after_ms) = between;
    let difference = facts.time_ms - facts.time_ms.max(before_ms).min(after_ms);
    if difference.abs() > CLOCK_DIFFERENCE_MAX_MS {
        let detail = format!(
            "differs from this machine's clock by {difference} ms; check that NTP is running"
        );
        findings.wrong(check, detail);
    } else {
        findings.ok(check, "matches this machine's clock");
    }
    for dir in &facts.full_dirs {
        let detail =
            format!("{dir} rejects writes because its free space is below log.dir.min.free.bytes");
        findings.wrong(format!("node {id}: disk"), detail);
    }
    half_dead::check_facts(id, facts, findings);
    lost_records::check(id, facts, findings);
    for shortage in &facts.shortages {
        findings.warn(format!("node {id}: load"), shortage);
    }
    old_clients::check(id, &facts.old_clients, findings);
    let check = format!("node {id}: open files");
    let NodeFacts { open_files, open_files_max, .. } = facts;
    let detail = format!("{open_files} of {open_files_max}");
    if *open_files_max < OPEN_FILES_MIN || *open_files > open_files_max / 5 * 4 {
        findings.wrong(
            check,
            format!(
                "{detail}; raise the limit with ulimit -n, or with LimitNOFILE in systemd. A node \
                 needs at least {OPEN_FILES_MIN}"
            ),
        );
    } else {
        findings.ok(check, detail);
    }
}

/// Checks that every partition has a leader, is fully replicated, and can tolerate a node failure.
fn check_replicas(client: &mut Client, findings: &mut Findings) -> Result<()> {
    let status = cluster_status::Status::query(client)?;
    // A node that has just gone down still has an address, and was already checked.
    for &id in status.gone() {
        if client.address(id).is_none() {
            half_dead::check_fenced(client, id, findings);
        }
    }
    match status.problems() {
        None if status.is_outdated => {
            findings.warn("partitions", "could not be checked without an active controller");
        }
        None if access::may_miss_topics(client.any()) => {
            let detail = "only the topics that this client may describe were checked; run the \
                          command as an administrator, or on a node with -b localhost:PORT";
            findings.warn("partitions", detail);
        }
        None => {
            findings.ok("partitions", "all partitions have a leader, with every copy in sync");
        }
        Some(problems) if status.has_offline_partitions() && status.gone().is_empty() => {
            let advice = "if they stay offline, gofka cluster recover shows what can be done";
            findings.wrong("partitions", format!("{problems}; {advice}"));
        }
        Some(problems) => findings.wrong("partitions", problems),
    }
    for wait in status.waits() {
        findings.wrong("recovery", wait);
    }
    if let Some(warning) = status.warning() {
        findings.wrong("quorum", warning);
    }
    let topics = client.topics(None)?;
    let wanted = replicas_wanted(client, &topics)?;
    racks::check(&status, &topics, &wanted, findings);
    let copies = |topic: &MetadataResponseTopic| {
        topic.partitions.iter().map(|it| it.replica_nodes.len()).min().unwrap_or(0)
    };
    let brittle = topics.iter().filter(|topic| {
        let wanted = wanted.get(name_of(topic)).copied().unwrap_or(1);
        copies(topic) > 1 && copies(topic) <= wanted
    });
    let brittle: Vec<&str> = brittle.map(name_of).collect();
    if brittle.is_empty() {
        findings.ok(
            "min.insync.replicas",
            "every replicated topic can lose one replica and still accept writes",
        );
    } else {
        findings.wrong(
            "min.insync.replicas",
            format!(
                "writes with acks=all fail if one replica is down, because min.insync.replicas is \
                 equal to or greater than the replication factor of these topics: {}",
                brittle.join(", ")
            ),
        );
    }
    Ok(())
}

/// `min.insync.replicas` of each topic.
fn replicas_wanted(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
) -> Result<BTreeMap<String, usize>> {
    const TOPIC: i8 = 2;
    let key = StrBytes::from_static_str("min.insync.replicas");
    let asked = topics.iter().map(|topic| {
        DescribeConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(StrBytes::from_string(name_of(topic).to_owned()))
            .with_configuration_keys(Some(vec![key.clone()]))
    });
    let request = DescribeConfigsRequest::default().with_resources(asked.collect());
    let response = client.any().call(4, &request)?;
    let wanted = response.results.iter().filter_map(|result| {
        let value = result.configs.first()?.value.as_ref()?.as_str().parse().ok()?;
        Some((result.resource_name.as_str().to_owned(), value))
    });
    Ok(wanted.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_skew_and_few_free_descriptors_are_reported() {
        for (time_ms, open_files, open_files_max, wrong) in [
            (1_000, 10, 100_000, 0),
            (5_000, 10, 100_000, 0),
            (5_001, 10, 100_000, 1),
            (1_000, 10, 1_024, 1),
            (1_000, 90_000, 100_000, 1),
            (-100, u64::MAX / 2, u64::MAX, 0),
            (-101, 10, 100_000, 1),
        ] {
            let mut findings = Findings::new();
            let facts = NodeFacts { time_ms, open_files, open_files_max, ..NodeFacts::default() };
            check_facts(0, &facts, (900, 4_000), &mut findings);
            assert_eq!(findings.wrong, wrong, "{facts:?}");
        }
    }
}
