//! Compares a file with a cluster, lets the cluster validate the changes, and makes them in order.

use std::time::Duration;

use gofka_auth::authorizer::Operation;
use gofka_auth::principal::Principal;
use gofka_client::blocking::{Client, wait};
use gofka_core::error::ErrorCode;
use gofka_core::security::SecurityRequest;
use kafka_protocol::messages::DescribeClusterRequest;

use super::acls::AclChanges;
use super::at_line;
use super::difference::{Allowed, Difference, Entry};
use super::file::ClusterFile;
use super::quotas::QuotaChanges;
use super::schemas::SchemaChanges;
use super::settings::{self, Alteration, Resource};
use super::topics::TopicChanges;
use super::users::{self, NewPassword};
use crate::queue::redrive::DEAD_LETTERS;
use crate::registry::{Registry, owner};
use crate::{ConnectionSettings, Error, Result, clock, configs, fail, security};

/// How long a broker may take to learn of a change that the controller has made.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(30);
const SPREAD_PAUSE: Duration = Duration::from_millis(100);

/// The connections to a cluster.
pub struct Cluster {
    pub access: ConnectionSettings,
    pub client: Client,
    /// Required for a file with schemas.
    pub registry: Option<Registry>,
}

/// The changes that make a cluster match a file. Use it inside [`crate::registry::with_stack`].
pub struct Plan<'a> {
    /// In the order of their lines.
    pub differences: Vec<Difference>,
    file: &'a ClusterFile,
    allowed: Allowed,
    metadata: MetadataChanges<'a>,
    passwords: Vec<NewPassword<'a>>,
    schemas: Option<SchemaChanges<'a>>,
    /// The differences of users and schemas that the plan does not resolve.
    unresolved: Vec<Difference>,
}

/// The changes that are compared again after they are made.
struct MetadataChanges<'a> {
    differences: Vec<Difference>,
    topics: TopicChanges<'a>,
    queues: Vec<Alteration<'a>>,
    quotas: QuotaChanges<'a>,
    acls: AclChanges,
}

impl<'a> MetadataChanges<'a> {
    fn plan(cluster: &mut Cluster, file: &'a ClusterFile, allowed: Allowed) -> Result<Self> {
        let Cluster { access, client, .. } = cluster;
        let login = access.credentials.as_ref();
        let caller = login.map(|login| Principal::user(login.user.clone()).to_string());
        let mut differences = Vec::new();
        let queues = file.queues.iter().map(|queue| {
            (Entry { kind: "queue", name: &queue.group, line: queue.line }, &queue.settings)
        });
        Ok(Self {
            topics: TopicChanges::plan(client, &file.topics, allowed, &mut differences)?,
            queues: settings::plan(
                client,
                Resource::Group,
                queues.collect(),
                allowed,
                &mut differences,
            )?,
            quotas: QuotaChanges::plan(client, &file.quotas, &mut differences)?,
            acls: AclChanges::plan(client, file, allowed, caller.as_deref(), &mut differences)?,
            differences,
        })
    }

    /// Sends all but the ACLs. Returns whether another client has created a topic first.
    fn send(&self, client: &mut Client, validate_only: bool) -> Result<bool> {
        let was_overtaken = self.topics.send(client, validate_only)?;
        settings::alter(client, Resource::Group, &self.queues, validate_only)?;
        self.quotas.send(client, validate_only)?;
        Ok(was_overtaken)
    }
}

impl<'a> Plan<'a> {
    /// Changes nothing. Fails if any part of the file cannot be compared.
    pub fn new(cluster: &mut Cluster, file: &'a ClusterFile, allowed: Allowed) -> Result<Self> {
        let mut others = Vec::new();
        let passwords = users::plan(cluster, file, &mut others)?;
        let schemas = match cluster.registry.clone() {
            Some(registry) => Some(SchemaChanges::plan(registry, file, &mut others)?),
            None if file.has_schemas() => return fail!("the cluster has no schema registry"),
            None => None,
        };
        let metadata = MetadataChanges::plan(cluster, file, allowed)?;
        let mut differences = [&others[..], &metadata.differences].concat();
        differences.sort_by_key(|difference| difference.line);
        others.retain(|difference| difference.obstacle.is_some());
        Ok(Self { differences, file, allowed, metadata, passwords, schemas, unresolved: others })
    }

    /// Asks the cluster whether it would accept the changes.
    pub fn validate(&self, cluster: &mut Cluster) -> Result<()> {
        if let Some(schemas) = &self.schemas {
            schemas.validate()?;
        }
        self.metadata.send(&mut cluster.client, true)?;
        if !self.metadata.queues.is_empty() {
            check_dead_letter_topics(&mut cluster.client, self.file)?;
        }
        if !self.passwords.is_empty() || !self.metadata.acls.is_empty() {
            check_may_alter(&mut cluster.client)?;
        }
        Ok(())
    }

    /// Makes the changes, and returns the differences that remain.
    pub fn apply(mut self, cluster: &mut Cluster) -> Result<Vec<Difference>> {
        let acls = &self.metadata.acls;
        if acls.needs_preparation || self.passwords.iter().any(|password| password.is_new_user) {
            security::try_request(cluster.client.any(), &SecurityRequest::PrepareForUsers)?;
        }
        // New ACLs may lock out any caller but a node's owner, so the others create them late.
        let has_acls_first = !acls.is_empty() && owner::is_owner(cluster.client.any())?;
        if has_acls_first {
            acls.create(&mut cluster.client)?;
        }
        if let Some(schemas) = self.schemas.take() {
            schemas.register()?;
        }
        let was_overtaken = self.metadata.send(&mut cluster.client, false)?;
        if !has_acls_first {
            acls.create(&mut cluster.client)?;
        }
        let caller = cluster.access.credentials.as_ref().map(|login| &login.user);
        let (own, others): (Vec<_>, Vec<_>) =
            self.passwords.iter().partition(|password| Some(&password.user.name) == caller);
        others.iter().try_for_each(|password| password.set(cluster))?;
        acls.remove(&mut cluster.client)?;
        let remaining = self.confirm(cluster, was_overtaken)?;
        // This closes the caller's connections.
        own.iter().try_for_each(|password| password.set(cluster))?;
        self.unresolved.extend(remaining);
        self.unresolved.sort_by_key(|difference| difference.line);
        Ok(self.unresolved)
    }

    /// Waits until the broker shows the changes, so that the next run finds nothing to do.
    fn confirm(&self, cluster: &mut Cluster, was_overtaken: bool) -> Result<Vec<Difference>> {
        let mut remaining = Vec::new();
        wait_until(&mut || {
            let changes = MetadataChanges::plan(cluster, self.file, self.allowed)?;
            if was_overtaken {
                // A producer may have created the topic with the broker's defaults.
                changes.topics.send(&mut cluster.client, false)?;
            }
            remaining = changes.differences;
            Ok(remaining.iter().all(|difference| difference.obstacle.is_some()))
        })?;
        match remaining.iter().find(|difference| difference.obstacle.is_none()) {
            None => Ok(remaining),
            Some(Difference { line, kind, name, detail, .. }) => Err(at_line(
                *line,
                format!(
                    "{kind} {name} was changed, but still differs ({detail}); check whether \
                     another program changes it back"
                ),
            )),
        }
    }
}

/// Brokers accept a name without their prefix, but then write no dead letters to that topic.
fn check_dead_letter_topics(client: &mut Client, file: &ClusterFile) -> Result<()> {
    const PREFIX: &str = "errors.deadletterqueue.topic.name.prefix";
    let brokers = client.ids()?;
    let reported = configs::of_one_broker(client, &brokers, &[PREFIX])?;
    let prefix = configs::value(reported.as_deref(), PREFIX).unwrap_or_default();
    for queue in file.queues.iter().filter(|queue| queue.topic.is_some()) {
        let name = &queue.settings.values[DEAD_LETTERS];
        if !name.value.is_empty() && !name.value.starts_with(prefix) {
            let why =
                format!("dead_letter_topic must begin with {prefix:?}, the brokers' {PREFIX}");
            return Err(at_line(name.line, why));
        }
    }
    Ok(())
}

/// The requests for users and ACLs cannot be validated, but their permission can.
fn check_may_alter(client: &mut Client) -> Result<()> {
    if !client.any().supports::<DescribeClusterRequest>(0) {
        return Ok(());
    }
    let request =
        DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
    let operations = client.any().call(0, &request)?.cluster_authorized_operations;
    if operations & (1 << Operation::Alter as i8) == 0 {
        let why = "changing users and ACLs requires Alter permission on the cluster; connect as an \
                   administrator with --command-config";
        return Err(Error::new(ErrorCode::ClusterAuthorizationFailed, why));
    }
    Ok(())
}

/// Whether `is_done` has become true in the time that a change takes to reach a broker.
pub(super) fn wait_until(is_done: &mut dyn FnMut() -> Result<bool>) -> Result<bool> {
    let started = clock::timer_now();
    while !is_done()? {
        if started.elapsed() > SPREAD_TIMEOUT {
            return Ok(false);
        }
        wait(async { tokio::time::sleep(SPREAD_PAUSE).await });
    }
    Ok(true)
}
