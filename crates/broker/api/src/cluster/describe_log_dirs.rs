//! DescribeLogDirs (35), versions 1-5: the log directory and size of each partition (KIP-113).
//!
//! Behaviour: one result per log directory, with the requested partitions, or all for null. A
//! partition that is being moved appears in both directories, as a future replica in the new one.
//! An offline directory reports only KAFKA_STORAGE_ERROR. Sizes come from the file system, so the
//! work runs on a blocking thread. With `tagged_fields::NODE_FACTS`, the response also includes the
//! node's status.
//!
//! ACLs: Describe on the cluster.
//!
//! Version notes: 2 flexible, 3 a top-level error, 4 total and usable bytes (KIP-827), 5 whether a
//! directory is cordoned (KIP-1066).

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::Ordering;

use gofka_auth::authorizer::Operation;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{TopicName, TopicPartition};
use gofka_core::tagged_fields::NodeFacts;
use gofka_node::platform;
use gofka_node::tasks::blocking;
use gofka_requests::{Api, Outcome, RequestContext};
use gofka_storage::DirDescription;
use gofka_wire::messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsPartition, DescribeLogDirsRequest,
    DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use kafka_protocol::protocol::StrBytes;
use rustix::process::{Resource, getrlimit};

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescribeLogDirsRequest>(1, 5);

/// Responds from a blocking thread.
#[allow(clippy::unused_async, reason = "every handler has this signature")]
pub async fn handle(context: &RequestContext, request: DescribeLogDirsRequest) -> Outcome {
    if !context.may_on_cluster(Operation::Describe) {
        let code = ErrorCode::ClusterAuthorizationFailed;
        let response = DescribeLogDirsResponse { error_code: code.code(), ..Default::default() };
        return Outcome::Now(context.reply(&response).with_error(code));
    }
    let context = context.clone();
    Outcome::later(blocking(move || {
        let wants_facts = request.node_facts.0.is_some();
        // `gofka doctor` must get the facts, and a blocked thread may hold the list of logs.
        let dirs = if wants_facts && context.broker.is_blocked.load(Ordering::Relaxed) {
            Vec::new()
        } else {
            context.broker.partitions.dirs().describe()
        };
        let mut response = answer(&dirs, request.topics);
        if wants_facts && let Some(facts) = node_facts(&context, &dirs) {
            let json = serde_json::to_vec(&facts).expect("plain numbers");
            response.node_facts.0 = Some(json.into());
        }
        context.reply(&response)
    }))
}

fn node_facts(context: &RequestContext, dirs: &[DirDescription]) -> Option<NodeFacts> {
    let broker = &context.broker;
    let full = dirs.iter().filter(|dir| dir.low_on_space);
    let damaged = broker.partitions.damaged();
    let unreadable = damaged.iter().filter_map(|replica| {
        Some((format!("{}-{}", replica.topic, replica.partition), replica.offsets.first()?.0))
    });
    Some(NodeFacts {
        node: broker.node.0,
        time_ms: context.now.wall.0,
        open_files: platform::open_files()?,
        open_files_max: getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX),
        full_dirs: full.map(|dir| dir.path.display().to_string()).collect(),
        stalls: broker.disks().iter().filter_map(|disk| disk.describe_stall()).collect(),
        is_cut_off: broker.partitions.may_be_replaced() && !broker.controller.hears_quorum(),
        has_lost_synced_records: broker.partitions.dirs().has_lost_synced_records(),
        kept_truncations: broker.partitions.dirs().kept_truncations(),
        unreadable_offsets: unreadable.collect(),
        damaged_replicas: Some(damaged),
        refused_truncations: broker.partitions.refused_truncations(),
        shortages: broker.metrics.shortages.describe(broker.clock.monotonic()),
        old_clients: broker.metrics.old_clients.describe(broker.clock.monotonic()),
    })
}

/// The requested partitions by topic; `None` means all partitions.
struct Wanted(Option<HashMap<String, HashSet<i32>>>);

impl Wanted {
    fn new(topics: Option<Vec<DescribableLogDirTopic>>) -> Self {
        let mut wanted: HashMap<String, HashSet<i32>> = HashMap::new();
        let Some(topics) = topics else {
            return Self(None);
        };
        for topic in topics {
            wanted.entry(topic.topic.to_string()).or_default().extend(topic.partitions);
        }
        Self(Some(wanted))
    }

    fn contains(&self, name: &TopicPartition) -> bool {
        self.0.as_ref().is_none_or(|topics| {
            topics
                .get(name.topic.as_str())
                .is_some_and(|partitions| partitions.contains(&name.partition.0))
        })
    }
}

fn answer(
    dirs: &[DirDescription],
    topics: Option<Vec<DescribableLogDirTopic>>,
) -> DescribeLogDirsResponse {
    let wanted = Wanted::new(topics);
    let results = dirs.iter().map(|dir| {
        let log_dir = dir.path.to_string_lossy().into_owned().into();
        let mut result = DescribeLogDirsResult { log_dir, ..Default::default() };
        if dir.offline.is_some() {
            result.error_code = ErrorCode::KafkaStorageError.code();
        } else {
            result.total_bytes = saturating(dir.total_bytes);
            result.usable_bytes = saturating(dir.usable_bytes);
            result.is_cordoned = dir.is_cordoned;
            result.topics = describe(dir, &wanted);
        }
        result
    });
    DescribeLogDirsResponse { results: results.collect(), ..Default::default() }
}

fn describe(dir: &DirDescription, wanted: &Wanted) -> Vec<DescribeLogDirsTopic> {
    let mut topics: BTreeMap<TopicName, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    let logs = dir.logs.iter().map(|log| (log.partition(), log.size_bytes(), None));
    let futures = dir.futures.iter().map(|it| (&it.partition, it.bytes, Some(it.lag)));
    for (name, bytes, lag) in logs.chain(futures).filter(|(name, ..)| wanted.contains(name)) {
        let partition = DescribeLogDirsPartition {
            partition_index: name.partition.0,
            partition_size: saturating(bytes),
            offset_lag: lag.unwrap_or(0),
            is_future_key: lag.is_some(),
        };
        topics.entry(name.topic.clone()).or_default().push(partition);
    }
    topics
        .into_iter()
        .map(|(name, mut partitions)| {
            partitions.sort_by_key(|partition| partition.partition_index);
            let name = StrBytes::from_string(name.to_string());
            DescribeLogDirsTopic { name: name.into(), partitions }
        })
        .collect()
}

fn saturating(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

#[cfg(test)]
#[path = "describe_log_dirs_tests.rs"]
mod tests;
