//! `gofka topic`: creates, lists, describes, alters, trims, deletes and restores topics.

mod replication_factor;
mod restore;
mod trim;

use clap::{Args, Subcommand};
use gofka_admin::log_dirs::{LogDirs, SHORT_WAIT};
use gofka_admin::queue::delete::topic_warnings;
use gofka_admin::queue::order;
use gofka_admin::queue::overview::Queue;
use gofka_admin::storage::Stored;
use gofka_admin::topics::{self, add_partitions, create, overview};
use gofka_admin::{List, OffsetSpec, Result, configs, offsets};
use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{Offsets, name_of};
use gofka_core::config::units;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{BrokerId, DescribeClusterRequest};
use kafka_protocol::protocol::StrBytes;
use serde_json::Value;

use super::config;
use super::partition::waiting::MoveOptions;
use crate::{ClusterFlags, Output, Stop, Subcommands, confirm, output, say};
use restore::RestoreTopic;
use trim::Trim;

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Create topics
    ///
    /// Example: gofka topic create orders --partitions 6 -c retention.ms=1d
    Create {
        /// The topic names
        #[arg(value_name = "NAME", required = true)]
        names: Vec<String>,
        /// The number of partitions of each topic [default: the broker's num.partitions]
        #[arg(short, long, value_name = "N", default_value_t = -1, hide_default_value = true)]
        partitions: i32,
        /// The number of replicas of each partition [default: the broker's
        /// default.replication.factor]
        #[arg(short, long, value_name = "N", default_value_t = -1, hide_default_value = true)]
        replication_factor: i16,
        /// A topic setting, such as retention.ms=1d or segment.bytes=100MiB; can be repeated
        #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = config::pair)]
        config: Vec<(String, String)>,
        /// Succeed if a topic already exists; its partitions and settings are not changed
        #[arg(long)]
        if_not_exists: bool,
    },
    /// List topics
    ///
    /// The size counts one replica of each partition. It is missing if the user lacks the Describe
    /// permission on the cluster, or if no replica of a partition is reachable. It is the size on
    /// the disk. If a topic is tiered, another column has the size in the object store.
    ///
    /// Example: gofka topic list
    List {
        /// Include internal topics
        #[arg(long)]
        internal: bool,
    },
    /// Show the leader, replicas, offsets and size of each partition
    ///
    /// The size is the size on the disk. If a topic is tiered, another column has the size in the
    /// object store. A record may be in both places.
    ///
    /// Example: gofka topic describe orders
    Describe {
        /// The topic names
        #[arg(value_name = "NAME", required = true)]
        names: Vec<String>,
    },
    /// Add partitions to a topic, or change its replication factor or settings
    ///
    /// Adding partitions changes which partition a key is written to.
    ///
    /// Example: gofka topic alter orders --partitions 12 -c retention.ms=1h
    Alter(Alter),
    /// Delete the records before an offset or a time
    ///
    /// The number of records is a difference of offsets, so it also counts transaction markers and
    /// records that compaction has removed.
    ///
    /// Example: gofka topic trim orders --before 7d --dry-run
    Trim(Trim),
    /// Delete topics and all their records
    ///
    /// Example: gofka topic delete orders --yes
    Delete {
        /// The topic names
        #[arg(value_name = "NAME", required = true)]
        names: Vec<String>,
        /// Do not ask for confirmation; required when there is no terminal
        #[arg(short, long)]
        yes: bool,
    },
    /// Bring a topic back from the cluster's backups
    ///
    /// The command creates the topic with its old partitions and settings, and fills it with its
    /// records at their old offsets. A topic that keeps its name also gets the offsets of its
    /// groups and the state of its queues back. Clients wait until that is done, and the cluster
    /// finishes it even if you interrupt the command. At the end, the command names how the result
    /// differs from the original. An existing topic is never overwritten. The command requires
    /// Alter permission on the cluster.
    ///
    /// Example: gofka topic restore orders --at 2h --as orders-before
    Restore(RestoreTopic),
}

#[derive(Args, Debug)]
pub(crate) struct Alter {
    /// The topic name
    name: String,
    /// The new total number of partitions; the number can only increase
    #[arg(short, long, value_name = "N")]
    partitions: Option<i32>,
    /// A topic setting to change; can be repeated
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = config::pair)]
    config: Vec<(String, String)>,
    /// The new number of replicas of each partition
    ///
    /// New replicas go to the nodes with the fewest replicas, in other racks where possible.
    /// Replicas that are out of sync are removed first. A leader changes only if its node is
    /// being decommissioned.
    #[arg(short, long, value_name = "N", conflicts_with = "partitions")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    replication_factor: Option<u16>,
    /// Do not ask before replicas are removed
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    options: MoveOptions,
}

impl Alter {
    fn run(self, client: &mut Client, cluster: &ClusterFlags, output: Output) -> Result<(), Stop> {
        let Self { name, partitions, config, replication_factor, yes, options } = self;
        let config: Vec<_> = units::plain_values(config)?
            .into_iter()
            .map(|(key, value)| (key, Some(value)))
            .collect();
        if let Some(factor) = replication_factor {
            return replication_factor::change(
                client,
                (&name, factor.into()),
                config,
                (options, yes),
                cluster,
                output,
            );
        }
        if options != MoveOptions::default() {
            let why = "--dry-run, --wait and --throttle need --replication-factor";
            return Err(Stop::from(why));
        }
        if partitions.is_none() && config.is_empty() {
            let why = "nothing to change; specify --partitions, --replication-factor or --config";
            return Err(Stop::from(why));
        }

        if let Some(count) = partitions {
            add_partitions(client, &name, count, true)?;

            // The user may lack the permission to list the queues.
            let queues = Queue::all(client).unwrap_or_default();
            let ordered = queues.iter().filter(|queue| queue.settings.is_ordered());
            for warning in ordered.filter_map(|queue| order::growth_warning(queue, &name)) {
                say(&format!("gofka: warning: {warning}"));
            }
        }

        if !config.is_empty() {
            config::change(client, &configs::Resource::topic(&name), config, cluster)?;
        }
        // Add partitions last, because that cannot be undone.
        if let Some(count) = partitions {
            add_partitions(client, &name, count, false)?;
        }
        Ok(())
    }
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        match self.action {
            Action::Create { names, partitions, replication_factor, config, if_not_exists } => {
                let config = units::plain_values(config)?.into_iter().map(|(key, value)| {
                    let value = Some(StrBytes::from_string(value));
                    let key = StrBytes::from_string(key);
                    CreatableTopicConfig::default().with_name(key).with_value(value)
                });
                let model = CreatableTopic::default()
                    .with_num_partitions(partitions)
                    .with_replication_factor(replication_factor)
                    .with_configs(config.collect());
                Ok(create(&mut client, &names, &model, if_not_exists)?)
            }
            Action::List { internal } => {
                let mut topics = client.topics(None)?;
                topics.retain(|topic| internal || !topic.is_internal);
                let mut list = overview(&mut client, &topics);
                if !topics.is_empty() {
                    let (sizes, stored) = sizes(&mut client, &topics)?;
                    let column = topics.iter().map(|topic| sizes.topic_bytes(topic).into());
                    list.add_column("size_bytes", column.collect());
                    if !stored.is_empty() {
                        let column = topics.iter().map(|it| stored.of_topic(name_of(it)).into());
                        list.add_column("stored_bytes", column.collect());
                    }
                }
                let hint = "there are no topics; create one with gofka topic create NAME";
                self.output.print_or(&list, hint)
            }
            Action::Describe { names } => describe(&mut client, &names, self.output),
            Action::Alter(alter) => alter.run(&mut client, &self.cluster, self.output),
            Action::Trim(trim) => trim.run(&mut client, self.output),
            Action::Delete { names, yes } => delete(&mut client, &names, yes),
            Action::Restore(restore) => restore.run(&mut client, self.output),
        }
    }
}

fn describe(client: &mut Client, names: &[String], output: Output) -> Result<(), Stop> {
    let topics = client.topics(Some(names))?;
    let mut list = partition_rows(client, &topics)?;
    let (sizes, stored) = sizes(client, &topics)?;
    let column = topics.iter().flat_map(|found| {
        let mut indexes: Vec<i32> = found.partitions.iter().map(|it| it.partition_index).collect();
        indexes.sort_unstable();
        indexes.into_iter().map(|index| (name_of(found).to_owned(), index))
    });
    let local = column.clone().map(|name| sizes.partition_bytes(&name).into());
    list.add_column("size_bytes", local.collect());
    if !stored.is_empty() {
        let column = column.map(|(topic, index)| stored.of_partition(&topic, index).into());
        list.add_column("stored_bytes", column.collect());
    }
    output.print(&list)?;
    if output.is_table() {
        for name in names {
            let settings = configs::of_topic(client, name)?;
            if !settings.is_empty() {
                output::write(&format!("Settings of {name}: {}\n", settings.join(", ")))?;
            }
        }
    }
    Ok(())
}

/// The sizes of the partitions of `topics`, on the disks and in the object store. They are not
/// requested if the user lacks the Describe permission on the cluster, because every node would log
/// a denial.
fn sizes(client: &mut Client, topics: &[MetadataResponseTopic]) -> Result<(LogDirs, Stored)> {
    let connection = client.any();
    if connection.supports::<DescribeClusterRequest>(0) {
        let request =
            DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
        let allowed = connection.call(0, &request)?.cluster_authorized_operations;
        if allowed & (1 << (Operation::Describe as i8)) == 0 {
            return Ok((LogDirs::default(), Stored::default()));
        }
    }
    Ok((LogDirs::of_topics(client, topics, SHORT_WAIT)?, Stored::query(client, topics)))
}

/// The leader, replicas and offsets of every partition of these topics.
fn partition_rows(client: &mut Client, topics: &[MetadataResponseTopic]) -> Result<List> {
    let led = offsets::led(topics);
    let begins = offsets::resolve(client, &led, OffsetSpec::Beginning)?;
    let ends = offsets::resolve(client, &led, OffsetSpec::End)?;
    let mut list = List::new(&[
        "topic",
        "partition",
        "leader",
        "replicas",
        "in_sync",
        "log_start_offset",
        "high_watermark",
    ]);
    let ids =
        |client: &[BrokerId]| Value::Array(client.iter().map(|node| Value::from(node.0)).collect());
    for found in topics {
        let name = name_of(found);
        let mut partitions: Vec<_> = found.partitions.iter().collect();
        partitions.sort_by_key(|partition| partition.partition_index);
        for partition in partitions {
            let key = (name.to_owned(), partition.partition_index);
            let offset = |offsets: &Offsets| {
                offsets.get(&key).map_or(Value::Null, |offset| (*offset).into())
            };
            list.push([
                name.into(),
                partition.partition_index.into(),
                partition.leader_id.0.into(),
                ids(&partition.replica_nodes),
                ids(&partition.isr_nodes),
                offset(&begins),
                offset(&ends),
            ]);
        }
    }
    Ok(list)
}

fn delete(client: &mut Client, names: &[String], yes: bool) -> Result<(), Stop> {
    let mut warn = |why: String| say(&format!("gofka: warning: {why}"));
    topic_warnings(client, names).into_iter().for_each(warn);

    confirm::deletion(yes, || {
        let topics = offsets::led(&client.topics(Some(names))?);
        let begins = offsets::resolve(client, &topics, OffsetSpec::Beginning)?;
        let ends = offsets::resolve(client, &topics, OffsetSpec::End)?;
        let records = ends.values().sum::<i64>() - begins.values().sum::<i64>();
        Ok(format!("Permanently delete {} ({records} records)?", names.join(", ")))
    })?;
    Ok(topics::delete(client, names, &mut warn)?)
}
