//! What the tasks of one mirror share on one broker. A changed definition gets a new [`Run`].

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::sync::Arc;

use gofka_client::Client;
use gofka_core::ids::{LeaderEpoch, NodeId, Offset, Uuid};
use gofka_core::rate::Rate;
use gofka_core::time::TimestampMs;
use gofka_mirror::api::SeenTopic;
use gofka_mirror::{Change, Definition};
use gofka_node::tasks::Tasks;
use gofka_raft::MetadataImage;
use gofka_raft::decisions::{Environment, change_mirror};
use gofka_raft::image::PartitionId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use super::copy::PartitionCopy;
use super::options::MirrorOptions;
use super::problem::Problem;

/// What the keeper has seen of the source.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct KeeperReport {
    /// The offset of the metadata when the keeper had first created all topics.
    pub(super) followed_at: Option<Offset>,
    pub(super) problem: Option<String>,
    pub(super) notes: Vec<String>,
    pub(super) topics: BTreeMap<String, SeenTopic>,
}

pub(super) struct Run {
    pub(super) options: Arc<MirrorOptions>,
    pub(super) name: String,
    pub(super) definition: Definition,
    /// The source's brokers in its last response. They are tried after the bootstrap servers.
    pub(super) known_brokers: Mutex<Vec<String>>,
    pub(super) rate: Mutex<Rate>,
    /// The partitions that this broker fetches.
    pub(super) copies: Mutex<HashMap<PartitionId, Arc<PartitionCopy>>>,
    /// The epoch in which this broker has sealed a partition, and the end of its log then.
    pub(super) sealed: Mutex<HashMap<PartitionId, (LeaderEpoch, Offset)>>,
    /// What this broker has seen as the keeper.
    pub(super) kept: Mutex<KeeperReport>,
    /// The source's groups in the last copy. The lock keeps an older copy from following a newer.
    pub(super) groups: tokio::sync::Mutex<BTreeSet<String>>,
    /// The connections of `gofka mirror verify` between its requests.
    pub(super) idle_client: Mutex<Option<Client>>,
    pub(super) stop: CancellationToken,
    tasks: Tasks,
}

impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)
    }
}

/// The broker that follows the metadata of all sources.
pub(super) fn keeper_of(image: &MetadataImage) -> Option<NodeId> {
    image.live_brokers().next().map(|broker| broker.id)
}

impl Run {
    pub(super) fn new(
        options: Arc<MirrorOptions>,
        name: &str,
        definition: Definition,
        (stop, tasks): (CancellationToken, Tasks),
    ) -> Self {
        let (known_brokers, rate, copies, sealed, kept, groups, idle_client) = Default::default();
        let name = name.to_owned();
        Self {
            options,
            name,
            definition,
            known_brokers,
            rate,
            copies,
            sealed,
            kept,
            groups,
            idle_client,
            stop,
            tasks,
        }
    }

    /// `stop` is [`Run::stop`], or a child of it.
    pub(super) fn spawn(
        &self,
        stop: &CancellationToken,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        self.tasks.spawn(stop.clone().run_until_cancelled_owned(Box::pin(task)));
    }

    pub(super) fn image(&self) -> Arc<MetadataImage> {
        self.options.controller.image()
    }

    pub(super) fn node(&self) -> NodeId {
        self.options.partitions.node()
    }

    pub(super) fn now(&self) -> TimestampMs {
        self.options.clock.now().wall
    }

    pub(super) async fn change(&self, change: Change) -> Result<Vec<String>, Problem> {
        Ok(self.options.controller.change_mirror(&self.name, change).await?)
    }

    /// Like `change`, but does not ask the controller if the metadata here has it already.
    pub(super) async fn change_if_new(&self, change: Change) -> Result<Vec<String>, Problem> {
        let tried = {
            let (node, fixed) = (self.node(), &*self.options.config.fixed);
            let environment = Environment { node, fixed, new_id: &Uuid::new_v4 };
            change_mirror(&self.image(), environment, &self.name, &change)
        };
        if tried.records.is_empty() { Ok(tried.answer?) } else { self.change(change).await }
    }
}
