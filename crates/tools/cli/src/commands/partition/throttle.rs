//! Kafka's replication throttles (KIP-73): a rate on each node, and a list of replicas on each
//! topic.
//!
//! A node has only one rate, so a command refuses to overwrite a throttle that it did not set. It
//! can therefore delete all its settings afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use gofka_admin::configs::{self, Resource, Scope};
use gofka_admin::{List, Result, fail, first_errors};
use gofka_client::blocking::{Client, wait};
use gofka_client::{PartitionName, name_of};

use crate::{Stop, progress};

const LEADER_RATE: &str = "leader.replication.throttled.rate";
const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";
const LOG_DIR_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";
const ALL: [&str; 5] =
    [LEADER_RATE, FOLLOWER_RATE, LOG_DIR_RATE, LEADER_REPLICAS, FOLLOWER_REPLICAS];

/// What a throttle setting belongs to.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Owner {
    Node(i32),
    Topic(String),
}

/// The settings of one throttle.
pub(crate) struct Throttle(BTreeMap<Owner, Vec<(&'static str, String)>>);

impl Throttle {
    /// Limits the copying of each partition from its current replicas to its new replicas.
    pub(super) fn between_nodes<'a>(
        partitions: impl Iterator<Item = (&'a PartitionName, Vec<i32>, Vec<i32>)>,
        rate: u64,
    ) -> Self {
        let mut nodes = BTreeSet::new();
        let mut topics: BTreeMap<&str, [Vec<String>; 2]> = BTreeMap::new();
        for ((topic, index), current, new) in partitions {
            for (entries, replicas) in
                topics.entry(topic).or_default().iter_mut().zip([current, new])
            {
                entries.extend(replicas.iter().map(|node| format!("{index}:{node}")));
                nodes.extend(replicas);
            }
        }
        let rates = [LEADER_RATE, FOLLOWER_RATE].map(|name| (name, rate.to_string()));
        let nodes = nodes.into_iter().map(|node| (Owner::Node(node), rates.to_vec()));
        let topics = topics.into_iter().map(|(topic, [current, new])| {
            let lists =
                vec![(LEADER_REPLICAS, current.join(",")), (FOLLOWER_REPLICAS, new.join(","))];
            (Owner::Topic(topic.to_owned()), lists)
        });
        Self(nodes.chain(topics).collect())
    }

    /// Limits the copying between the log directories of `node`.
    pub(super) fn between_log_dirs(node: i32, rate: u64) -> Self {
        Self([(Owner::Node(node), vec![(LOG_DIR_RATE, rate.to_string())])].into())
    }

    /// Sets the throttle, runs `work`, and removes the throttle whatever the outcome is.
    pub(super) fn during(
        mut self,
        client: &mut Client,
        work: impl FnOnce(&mut Client) -> Result<(), Stop>,
    ) -> Result<(), Stop> {
        // Only a node itself can change its settings, and a node that is down copies nothing.
        let live = client.ids()?;
        self.0.retain(|owner, _| !matches!(owner, Owner::Node(node) if !live.contains(node)));
        for (owner, settings) in &self.0 {
            let existing = owner.throttle_settings(client)?;
            let is_set = |name: &str| existing.iter().any(|it| it.0 == name && !it.1.is_empty());
            if let Some((name, _)) = settings.iter().find(|(name, _)| is_set(name)) {
                return fail!(
                    "{owner} already has {name} set; wait for the move that uses it, omit \
                     --throttle, or remove all throttles with gofka partition unthrottle"
                );
            }
        }
        let mut changed = Vec::new();
        let set = self.0.iter().try_for_each(|(owner, settings)| {
            let values = settings.iter().map(|(name, it)| ((*name).to_owned(), Some(it.clone())));
            configs::change(client, &owner.resource(), values.collect())?;
            changed.push((owner, settings));
            Result::<()>::Ok(())
        });
        let outcome = set.map_err(Stop::from).and_then(|()| work(client));
        let removals = changed.into_iter().map(|(owner, settings)| {
            let remove = |client: &mut Client| owner.remove(client, settings);
            // A node may have restarted since the last request to it.
            remove(client).or_else(|_| {
                wait(client.reconnect())?;
                remove(client)
            })
        });
        let Err(why) = first_errors(removals) else { return outcome };
        if let Err(Stop::Failed(first)) = outcome {
            progress::say(&format!("gofka: {first}"));
        }
        fail!("could not remove the throttle, so run gofka partition unthrottle later: {why}")
    }
}

impl Owner {
    fn resource(&self) -> Resource {
        match self {
            Self::Node(node) => Resource::broker(node.to_string()),
            Self::Topic(name) => Resource::topic(name),
        }
    }

    /// The throttle settings that are set for exactly this node or topic.
    fn throttle_settings(&self, client: &mut Client) -> Result<Vec<(&'static str, String)>> {
        let rows = configs::list(client, &self.resource(), Scope::SetWhileRunning)?.to_json();
        let settings = rows.as_array().into_iter().flatten().filter_map(|row| {
            let name = ALL.into_iter().find(|name| row["setting"] == *name)?;
            // Some versions of Apache Kafka hide the rates.
            Some((name, row["value"].as_str().unwrap_or("hidden").to_owned()))
        });
        Ok(settings.collect())
    }

    fn remove(&self, client: &mut Client, settings: &[(&str, String)]) -> Result<()> {
        let names = settings.iter().map(|(name, _)| ((*name).to_owned(), None));
        configs::change(client, &self.resource(), names.collect())
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => write!(f, "node {node}"),
            Self::Topic(name) => write!(f, "topic {name}"),
        }
    }
}

/// Removes the throttle settings of all live nodes and all topics, and lists them.
pub(super) fn remove_all(client: &mut Client, dry_run: bool) -> Result<List> {
    let mut owners: Vec<Owner> = client.ids()?.into_iter().map(Owner::Node).collect();
    owners.extend(client.topics(None)?.iter().map(|it| Owner::Topic(name_of(it).to_owned())));
    let mut list = List::new(&["resource", "setting", "value"]);
    for owner in progress::over("nodes and topics", owners) {
        let settings = owner.throttle_settings(client)?;
        if !dry_run && !settings.is_empty() {
            owner.remove(client, &settings)?;
        }
        for (name, value) in settings {
            list.push([owner.to_string().into(), name.into(), value.into()]);
        }
    }
    Ok(list)
}
