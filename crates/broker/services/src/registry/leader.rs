//! Serves the registry's queries at the leader of `_schemas`.
//!
//! A lookup is decided on the caller's thread. Other requests get a thread with a large stack, and
//! few of them run at once, so that parsing schemas cannot take the broker's cores. Changes are
//! decided one at a time, and each sees the records of the one before.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use gofka_auth::access::{self, Action, Caller, Identity};
use gofka_auth::authorizer::{Operation, PatternType, Permission, ResourceType};
use gofka_config::ServerConfig;
use gofka_coordinators::coordinator::{Pending, SchemaCoordinator, SchemaLeader};
use gofka_core::containment::contain;
use gofka_core::error::ErrorCode;
use gofka_core::ids::PartitionIndex;
use gofka_core::topic_name::SCHEMAS;
use gofka_node::audit;
use gofka_node::clock::Clock;
use gofka_node::log;
use gofka_node::security::policy;
use gofka_node::tasks::blocking;
use gofka_raft::{Controller, MIRROR_FEATURE, MetadataImage};
use gofka_registry::limits::BODY_BYTES_MAX;
use gofka_registry::{
    Call, Commit, Decision, Effort, Permissions, QualifiedId, Response, SchemaShard, Store,
    StoreSize,
};
use tokio::sync::{Semaphore, oneshot};

use super::messages::{
    self, Answer, Client, Digests, NoReply, Query, Registration, Reply, Revision,
};

/// The requests that parse or list schemas at the same time, beside one change.
const COMPUTING_MAX: usize = 2;

/// The registry's state on one broker, and the threads that work on it.
#[derive(Debug)]
pub struct Leader {
    coordinator: SchemaCoordinator,
    controller: Controller,
    config: Arc<ServerConfig>,
    clock: Clock,
    changing: Arc<Semaphore>,
    computing: Arc<Semaphore>,
}

/// A request that is decided, and whose records are appended.
struct Decided {
    reply: Reply,
    /// What the records change, for the audit log.
    change: Option<String>,
    /// `None` while there is no topic.
    pending: Option<Pending<SchemaShard>>,
}

impl Leader {
    pub(super) fn new(
        coordinator: SchemaCoordinator,
        controller: Controller,
        config: Arc<ServerConfig>,
        clock: Clock,
    ) -> Self {
        let (changing, computing) =
            (Semaphore::new(1).into(), Semaphore::new(COMPUTING_MAX).into());
        Self { coordinator, controller, config, clock, changing, computing }
    }

    /// Responds to another node.
    pub fn respond<'a>(self: &'a Arc<Self>, message: &'a Bytes) -> BoxFuture<'a, Vec<u8>> {
        Box::pin(async move {
            messages::encode_answer(match Query::decode(message) {
                Some(query) => self.answer(&query).await,
                None => {
                    Ok(Response::error(50003, "The leader cannot read the forwarded request")
                        .into())
                }
            })
        })
    }

    /// How much the registry holds, if this broker leads it.
    pub fn size(&self) -> Option<StoreSize> {
        Some(self.coordinator.leader()?.snapshot()?.0.size())
    }

    /// Stops the coordinator. Requests that wait are sent to the next leader.
    pub async fn stop(&self) {
        self.coordinator.stop().await;
    }

    pub(super) async fn answer(self: &Arc<Self>, query: &Query) -> Answer {
        let shard = self.coordinator.leader();
        if shard.is_none() {
            // Another node may just have created the topic.
            let has_topic = || self.controller.image().topic(SCHEMAS).is_some();
            if has_topic() || self.controller.refresh().await.is_err() || has_topic() {
                return Err(NoReply::NotReady);
            }
        }
        if let Some(damage) = shard.as_ref().and_then(SchemaLeader::lasting_damage) {
            let why = format!("The registry is unavailable, because {damage}. Run gofka doctor");
            return Ok(Response::error(50001, &why).into());
        }
        match query {
            Query::Http(client, call) => self.answer_request(shard, client, call).await,
            Query::Registration(registration) => self.is_registered(shard, registration).await,
            Query::Digests(ids) => self.digests(shard, ids.clone()).await,
        }
    }

    async fn is_registered(&self, shard: Option<SchemaLeader>, asked: &Registration) -> Answer {
        let mut status = 404;
        if let Some(shard) = shard {
            let (store, _) = shard.snapshot().ok_or(NoReply::NotReady)?;
            let stored_at = store.registration(&asked.topic, asked.is_key, asked.id);
            let commit =
                Commit { based_on: stored_at.or(store.last_record()), records: Vec::new() };
            drop(store);
            shard.commit(self.clock.now(), commit).reply().await.map_err(|_| NoReply::NotReady)?;
            status = stored_at.map_or(status, |_| 200);
        }
        Ok(Response { status, body: Bytes::new() }.into())
    }

    async fn digests(&self, shard: Option<SchemaLeader>, ids: Vec<QualifiedId>) -> Answer {
        let turn = self.computing.clone().acquire_owned().await.expect("it is never closed");
        let topic = self.controller.image().topic(SCHEMAS).map(|topic| topic.id);
        let (store, _) = snapshot(shard.as_ref()).ok_or(NoReply::NotReady)?;
        let revision = Revision { topic, last_record: store.last_record() };
        if let Some(shard) = shard {
            let commit = Commit { based_on: revision.last_record, records: Vec::new() };
            shard.commit(self.clock.now(), commit).reply().await.map_err(|_| NoReply::NotReady)?;
        }
        let digests = blocking(move || {
            let _turn = turn;
            gofka_schema::on_large_stack(|| contain(|| store.digests(&ids)))
        });
        let response = match digests.await {
            Ok(digests) => {
                let body = serde_json::to_vec(&Digests { revision, digests });
                Response { status: 200, body: body.expect("all keys are strings").into() }
            }
            Err(error) => Response::error(500, &format!("The registry failed: {error}")),
        };
        Ok(response.into())
    }

    async fn answer_request(
        self: &Arc<Self>,
        shard: Option<SchemaLeader>,
        client: &Client,
        call: &Call,
    ) -> Answer {
        let turns = match call.effort() {
            Effort::Lookup => match self.look_up(shard.as_ref(), client, call)? {
                Some(decided) => return finish(decided, client).await,
                None => self.computing.clone(),
            },
            Effort::Compute => self.computing.clone(),
            Effort::Change => self.changing.clone(),
        };
        let turn = turns.acquire_owned().await.expect("it is never closed");
        let (leader, client, call) = (self.clone(), client.clone(), call.clone());
        let Some(shard) = shard else {
            let decided = blocking(move || {
                let _turn = turn;
                leader.decide_on_large_stack(None, &client, &call)
            });
            let Decided { reply, change, .. } = decided.await?;
            // Only a valid and permitted change creates the topic.
            return if change.is_some() { self.create_topic().await } else { Ok(reply) };
        };
        // The task outlives a client that disconnects, so that every change is audited.
        let (sender, receiver) = oneshot::channel();
        shard.clone().spawn(async move {
            let audited = client.clone();
            let decided = blocking(move || {
                let _turn = turn;
                leader.decide_on_large_stack(Some(&shard), &client, &call)
            });
            drop(sender.send(async { finish(decided.await?, &audited).await }.await));
        });
        receiver.await.unwrap_or(Err(NoReply::Uncertain))
    }

    async fn create_topic(&self) -> Answer {
        if self.coordinator.create_store().await.is_ok() {
            return Err(NoReply::NotReady);
        }
        let why = "The registry could not create its topic _schemas. All nodes must be upgraded, \
                   and enough brokers must be running. The broker's log has the reason";
        Ok(Response::error(50001, why).into())
    }

    fn decide_on_large_stack(
        &self,
        shard: Option<&SchemaLeader>,
        client: &Client,
        call: &Call,
    ) -> Result<Decided, NoReply> {
        let Some((store, record_bytes_max)) = snapshot(shard) else {
            return Err(NoReply::NotReady);
        };
        // A panic while a schema is parsed fails only its request.
        let decide = move || contain(|| self.decision(&store, record_bytes_max, client, call));
        let decision = gofka_schema::on_large_stack(decide).unwrap_or_else(|error| Decision {
            response: Response::error(
                500,
                &format!("The registry failed on this request: {error}"),
            ),
            commit: Commit::default(),
            denial: None,
            change: None,
        });
        Ok(self.submit(shard, decision))
    }

    /// Decides a lookup on this thread, unless it could take long.
    fn look_up(
        &self,
        shard: Option<&SchemaLeader>,
        client: &Client,
        call: &Call,
    ) -> Result<Option<Decided>, NoReply> {
        let (store, record_bytes_max) = snapshot(shard).ok_or(NoReply::NotReady)?;
        let decide = || self.submit(shard, self.decision(&store, record_bytes_max, client, call));
        Ok((!call.searches_widely(&store)).then(decide))
    }

    fn decision(
        &self,
        store: &Store,
        record_bytes_max: usize,
        client: &Client,
        call: &Call,
    ) -> Decision {
        let image = &self.controller.image();
        let acls = Acls { config: &self.config, image, client };
        let decision = match call.effort() {
            Effort::Change => {
                let store = for_new_ids(store, image, self.coordinator.leader().as_ref());
                call.decide(&store, &acls, record_bytes_max)
            }
            Effort::Lookup | Effort::Compute => call.decide(store, &acls, record_bytes_max),
        };
        if decision.commit.records.is_empty() || !image.is_mirrored(SCHEMAS) {
            return decision;
        }
        let why = "The schemas are a read-only mirror. Change them in the source's registry, or \
                   cut over with gofka mirror stop NAME --topics _schemas";
        let response = Response::error(42205, why);
        Decision { response, commit: Commit::default(), denial: None, change: None }
    }

    fn submit(&self, shard: Option<&SchemaLeader>, decision: Decision) -> Decided {
        let Decision { response, commit, denial, change } = decision;
        let pending = shard.map(|shard| shard.commit(self.clock.now(), commit));
        Decided { reply: Reply { response, denial }, change, pending }
    }
}

/// `store`, set to avoid the IDs of a mirror's source, of a backup's original and of lost records.
fn for_new_ids<'a>(
    store: &'a Store,
    image: &MetadataImage,
    shard: Option<&SchemaLeader>,
) -> Cow<'a, Store> {
    let topic = image.topic(SCHEMAS).map(|topic| topic.id).unwrap_or_default();

    let loss = shard.and_then(SchemaLeader::last_loss).map(|loss| format!(" {loss}"));
    let election = image.partition(SCHEMAS, PartitionIndex(0)).and_then(|it| it.unclean_epoch);
    let election = election.map(|epoch| format!(" epoch {}", epoch.0));
    let losses: String = loss.into_iter().chain(election).collect();
    if !losses.is_empty() {
        return Cow::Owned(store.with_own_range(&format!("{}{losses}", image.cluster_id), topic));
    }

    // The first mirror sets this feature. It outlasts the mirror, and is part of a backup.
    if image.features.contains_key(MIRROR_FEATURE) {
        return Cow::Owned(store.with_own_range(&image.cluster_id, topic));
    }
    match image.bucket.origins.len() {
        0 => Cow::Borrowed(store),
        count => Cow::Owned(store.after_restores(count)),
    }
}

/// The state of `shard`. Without a shard there is no topic, and the registry is empty.
fn snapshot(shard: Option<&SchemaLeader>) -> Option<(Arc<Store>, usize)> {
    shard.map_or_else(|| Some((Arc::default(), BODY_BYTES_MAX)), SchemaLeader::snapshot)
}

/// Waits until the reply may be sent, and audits its change.
async fn finish(decided: Decided, client: &Client) -> Answer {
    let Decided { reply, change, pending } = decided;
    let Some(mut pending) = pending else { return Ok(reply) };
    let is_appended = pending.decided().is_some_and(Result::is_ok);
    let committed = pending.reply().await;
    let Some(change) = change else {
        return committed.map(|()| reply).map_err(|_| NoReply::NotReady);
    };
    if !is_appended {
        let lacks_replicas = committed == Err(ErrorCode::CoordinatorNotAvailable);
        return Err(if lacks_replicas { NoReply::TooFewReplicas } else { NoReply::NotReady });
    }
    let (principal, peer) = (audit::who(&client.principal()), client.address);
    let outcome = if committed.is_ok() { "made" } else { "not confirmed" };
    log::info!(target: audit::TARGET, change, principal, %peer, "schema change {outcome}");
    committed.map(|()| reply).map_err(|_| NoReply::Uncertain)
}

/// The permissions of one client.
struct Acls<'a> {
    config: &'a ServerConfig,
    image: &'a MetadataImage,
    client: &'a Client,
}

impl Acls<'_> {
    fn allow(&self, action: Action<'_>) -> bool {
        let identity = match &self.client.user {
            Some(name) if self.client.has_certificate => Identity::Certificate(name),
            Some(name) => Identity::User(name),
            None if self.client.owner.is_some() => Identity::Trusted,
            None => Identity::Anonymous,
        };
        let caller = Caller { identity, host: self.client.address.ip(), is_same_machine: false };
        let cluster = || Some(policy::of_cluster(self.image));
        access::decide(caller, action, &policy::of_node(self.config, &cluster))
    }
}

impl Permissions for Acls<'_> {
    fn may(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        self.allow(Action::Operate(operation, resource, name))
    }

    fn may_on_any_topic(&self, operation: Operation) -> bool {
        self.allow(Action::OperateOnAny(operation, ResourceType::Topic))
    }

    fn has_owner(&self, name: &str) -> bool {
        self.image.acls.all().any(|(_, acl)| {
            let is_named = match acl.pattern_type {
                PatternType::Prefixed => name.starts_with(&acl.resource_name),
                PatternType::Literal => name == acl.resource_name,
            };
            is_named
                && acl.resource_type == ResourceType::Topic
                && acl.permission == Permission::Allow
                && matches!(acl.operation, Operation::Write | Operation::All)
        })
    }
}
