//! What the tasks of one mirror share on one broker. A changed definition gets a new [`Run`].

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use gofka_client::Client;
use gofka_core::ids::{LeaderEpoch, NodeId, Offset};
use gofka_core::time::TimestampMs;
use gofka_mirror::api::SeenTopic;
use gofka_mirror::local_state::View;
use gofka_mirror::readiness::Readiness;
use gofka_mirror::{Change, CutOver, Definition, State};
use gofka_node::tasks::Tasks;
use gofka_raft::MetadataImage;
use gofka_raft::image::PartitionId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use super::checks::Checks;
use super::copy::PartitionCopy;
use super::options::MirrorOptions;
use super::pacer::Pacer;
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
    pub(super) rate: Mutex<Pacer>,
    /// The partitions that this broker fetches.
    pub(super) copies: Mutex<HashMap<PartitionId, Arc<PartitionCopy>>>,
    /// The epoch in which this broker has sealed a partition, and the end of its log then.
    pub(super) sealed: Mutex<HashMap<PartitionId, (LeaderEpoch, Offset)>>,
    /// What this broker has seen as the keeper.
    pub(super) kept: Mutex<KeeperReport>,
    pub(super) checks: Checks,
    /// What each planned cut-over is waiting for.
    pub(super) waits: Mutex<BTreeMap<CutOver, String>>,
    /// Since when the keeper has seen a lag of each topic that is not fetched.
    pub(super) behind_since: Mutex<BTreeMap<String, TimestampMs>>,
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
        let (known_brokers, rate, copies, sealed, kept, checks, idle_client) = Default::default();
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
            checks,
            waits: Mutex::default(),
            behind_since: Mutex::default(),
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
        self.tasks.spawn(stop.clone().run_until_cancelled_owned(task));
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

    pub(super) fn view(&self) -> View {
        let image = self.image();
        let enforces_acls =
            self.options.config.authorizer.is_some() || image.trust.policy.has_tls_listener;
        let rules = self.options.config.authorizer.as_ref();
        let denies_without_acls = rules.is_none_or(|rules| !rules.allow_everyone_if_no_acl_found);
        View { denies_without_acls, ..image.mirror_view(&self.name, enforces_acls) }
    }

    /// What this broker has seen as the keeper, with what each cut-over is waiting for.
    pub(super) fn keeper_report(&self) -> KeeperReport {
        let mut report = self.kept.lock().clone();
        let waits = self.waits.lock();
        for (topic, copy) in self.image().mirrored_topics(&self.name) {
            let why = match &copy.state {
                State::Draining(cut_over) => waits.get(cut_over).map(String::as_str),
                State::Sealing(_) => {
                    Some("the replicas here have not committed the end of the copy yet")
                }
                _ => continue,
            };
            report.topics.entry(topic.name.to_string()).or_default().waits_for =
                why.map(str::to_owned);
        }
        report
    }

    /// On the keeper: the result of a new round.
    pub(super) async fn check(&self, limit: Duration) -> Readiness {
        let fresh = async {
            // The request may follow a change that another node has made.
            self.options.controller.refresh().await.ok()?;
            let is_current =
                self.image().mirrors.get(&self.name)?.mirror.definition == self.definition;
            self.checks.fresh().await.filter(|_| is_current)
        };
        let why = match tokio::time::timeout(limit, fresh).await {
            Ok(Some(readiness)) => return Arc::unwrap_or_clone(readiness),
            Ok(None) => {
                "the mirror is starting, or this cluster has no active controller".to_owned()
            }
            Err(_) => format!("the source has not responded in {} s", limit.as_secs()),
        };
        self.checks.latest().outdated(&why)
    }
}
