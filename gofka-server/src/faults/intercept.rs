//! Asks the injector about each client request, applies its decision, and reports the result.
//!
//! The report reaches the injector before the response reaches the client, so a test that has seen
//! a response finds its commit, its error and its hit.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::ids::TopicId;
use gofka_core::record::BatchHeader;
use gofka_core::tagged_fields::CONSOLE;
use gofka_faults::{
    Batch, ClientRequest, Completion, DEV_CLIENT_ID, Effect, Fault, NodeFaults, NodeMessage,
    Property, Subject, is_after_effect,
};
use gofka_raft::MetadataImage;
use gofka_requests::{
    BoxFuture, Cost, ListenerKind, Outcome, Reply, RequestContext, UndecodableBody, decode,
};
use gofka_wire::ApiKey;
use gofka_wire::messages as own;
use kafka_protocol::messages::{self as codec, FetchRequest, ProduceRequest};
use kafka_protocol::protocol::Decodable;

use super::inspected::{Failure, Inspected, Item, encoded};
use super::{group_protocol, older_release};

/// The handler of every API on a node with fault injection.
pub(super) fn handle(
    context: &RequestContext,
    body: Bytes,
) -> BoxFuture<'_, Result<Outcome, UndecodableBody>> {
    Box::pin(async move {
        let is_exempt = context.listener().kind != ListenerKind::Client
            || [CONSOLE, DEV_CLIENT_ID].contains(&context.client_id());
        match context.broker.faults.get().filter(|_| !is_exempt) {
            Some(faults) => intercept(context, faults, body).await,
            None => real_handler(context, body).await,
        }
    })
}

async fn real_handler(context: &RequestContext, body: Bytes) -> Result<Outcome, UndecodableBody> {
    let entry = gofka_api::find(context.api_key as i16).expect("both tables have the same APIs");
    (entry.handler)(context, body).await
}

async fn intercept(
    context: &RequestContext,
    faults: &NodeFaults,
    body: Bytes,
) -> Result<Outcome, UndecodableBody> {
    context.connection.mute.over(context.broker.clock, || !context.is_from_http()).await;
    if let Some(outcome) = faults.kafka_release.and_then(|it| older_release::refusal(context, it)) {
        return Ok(outcome);
    }
    let body = if context.api_key == ApiKey::Fetch { sessionless(context, body)? } else { body };
    let request = inspect(context.api_key, context.api_version, body.clone())?;
    let mut call = Call::new(context, request);
    let batches = batches(&call, &body)?;
    call.decide(faults, &batches).await;

    let handled = match (call.effect, &call.request) {
        (Some(Effect::Disconnect), _) => Outcome::Close,
        (Some(Effect::Error(code)), Some(request)) if !is_after_effect(code) => {
            match request.without(&call.selected, context.api_version) {
                Some(rest) => real_handler(&call.context, rest).await?,
                None => Outcome::Silent,
            }
        }
        _ => real_handler(&call.context, body).await?,
    };
    // Before authentication, ApiVersions has no second stage.
    let may_wait = context.api_key != ApiKey::ApiVersions;
    let is_delayed = matches!(call.effect, Some(Effect::Delay(_))) && may_wait;
    Ok(match handled {
        Outcome::Later(reply) => Outcome::later(async move { call.finish(reply.await).await }),
        Outcome::Now(reply) if is_delayed => Outcome::later(call.finish(reply)),
        Outcome::Now(reply) => Outcome::Now(call.finish(reply).await),
        Outcome::Close => {
            call.report().await;
            Outcome::Close
        }
        Outcome::Silent => call.finish_without_response().await,
    })
}

/// An incremental fetch does not name its partitions. A broker may always decline a session.
fn sessionless(context: &RequestContext, body: Bytes) -> Result<Bytes, UndecodableBody> {
    let request: FetchRequest = decode(context.api_version, body.clone())?;
    let asks_for_session = request.session_epoch == 0;
    let declined = || encoded(&request.with_session_epoch(-1), context.api_version);
    Ok(asks_for_session.then(declined).unwrap_or(body))
}

/// The decoded request, if rules can select requests of its API by their content.
pub(super) fn inspect(
    api: ApiKey,
    version: i16,
    body: Bytes,
) -> Result<Option<Box<dyn Inspected>>, UndecodableBody> {
    type Decoded = Result<Box<dyn Inspected>, UndecodableBody>;
    fn boxed<R: Inspected + Decodable + 'static>(version: i16, body: Bytes) -> Decoded {
        Ok(Box::new(decode::<R>(version, body)?))
    }
    let decoder: fn(i16, Bytes) -> Decoded = match api {
        ApiKey::Produce => boxed::<ProduceRequest>,
        ApiKey::Fetch => boxed::<FetchRequest>,
        ApiKey::ListOffsets => boxed::<own::list_offsets::ListOffsetsRequest>,
        ApiKey::Metadata => boxed::<codec::MetadataRequest>,
        ApiKey::OffsetCommit => boxed::<own::offset_commit::OffsetCommitRequest>,
        ApiKey::OffsetFetch => boxed::<own::offset_fetch::OffsetFetchRequest>,
        ApiKey::FindCoordinator => boxed::<codec::FindCoordinatorRequest>,
        ApiKey::JoinGroup => boxed::<codec::JoinGroupRequest>,
        ApiKey::Heartbeat => boxed::<codec::HeartbeatRequest>,
        ApiKey::LeaveGroup => boxed::<codec::LeaveGroupRequest>,
        ApiKey::SyncGroup => boxed::<codec::SyncGroupRequest>,
        ApiKey::CreateTopics => boxed::<codec::CreateTopicsRequest>,
        ApiKey::DeleteTopics => boxed::<codec::DeleteTopicsRequest>,
        ApiKey::InitProducerId => boxed::<codec::InitProducerIdRequest>,
        ApiKey::AddPartitionsToTxn => boxed::<codec::AddPartitionsToTxnRequest>,
        ApiKey::AddOffsetsToTxn => boxed::<codec::AddOffsetsToTxnRequest>,
        ApiKey::EndTxn => boxed::<codec::EndTxnRequest>,
        ApiKey::TxnOffsetCommit => boxed::<own::txn_offset_commit::TxnOffsetCommitRequest>,
        ApiKey::ConsumerGroupHeartbeat => boxed::<codec::ConsumerGroupHeartbeatRequest>,
        ApiKey::ShareGroupHeartbeat => boxed::<codec::ShareGroupHeartbeatRequest>,
        ApiKey::ShareFetch => boxed::<own::share_fetch::ShareFetchRequest>,
        ApiKey::ShareAcknowledge => boxed::<own::share_acknowledge::ShareAcknowledgeRequest>,
        ApiKey::StreamsGroupHeartbeat => {
            boxed::<own::streams_group_heartbeat::StreamsGroupHeartbeatRequest>
        }
        _ => return Ok(None),
    };
    decoder(version, body).map(Some)
}

/// The batches of idempotent producers in a Produce request.
fn batches(call: &Call, body: &Bytes) -> Result<Vec<(Item, Batch)>, UndecodableBody> {
    if call.context.api_key != ApiKey::Produce {
        return Ok(Vec::new());
    }
    let request: ProduceRequest = decode(call.context.api_version, body.clone())?;
    let data = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let batches = request.items().into_iter().zip(data).filter_map(|(item, data)| {
        let header = BatchHeader::parse(data.records.as_ref()?).ok()?;
        let batch = Batch {
            partition: (call.topic_of(&item), item.index()),
            producer: (header.producer_id.0, header.producer_epoch.0),
            sequence: header.base_sequence.0,
        };
        (batch.producer.0 >= 0).then_some((item, batch))
    });
    Ok(batches.collect())
}

/// One request, from the injector's decision to the response.
struct Call {
    context: RequestContext,
    image: Arc<MetadataImage>,
    request: Option<Box<dyn Inspected>>,
    effect: Option<Effect>,
    selected: BTreeSet<Item>,
    /// What the injector has not been told yet.
    completion: Completion,
}

impl Call {
    fn new(context: &RequestContext, request: Option<Box<dyn Inspected>>) -> Self {
        let (node, api) = (context.broker.node.0, context.api_key as i16);
        let client_id = context.client_id().to_owned();
        Self {
            context: context.clone(),
            image: context.broker.controller.image(),
            request,
            effect: None,
            selected: BTreeSet::new(),
            completion: Completion { node, api, client_id, ..Completion::default() },
        }
    }

    fn topic_of(&self, item: &Item) -> String {
        let topic = self.image.topic_by_id(TopicId(item.id));
        topic.map_or(item.name.as_str(), |topic| topic.name.as_str()).to_owned()
    }

    async fn decide(&mut self, faults: &NodeFaults, batches: &[(Item, Batch)]) {
        let now = self.context.now.monotonic;
        for (item, batch) in batches {
            if let Some(error) = faults.refused_batches.error_for(batch, now) {
                self.selected.insert(item.clone());
                self.effect = Some(Effect::Error(error));
            }
        }
        let is_decided = self.effect.is_some();

        let (subject, items) =
            self.request.as_ref().map(|it| (it.subject(), it.items())).unwrap_or_default();
        let partitions = items.iter().map(|item| (self.topic_of(item), item.partition)).collect();
        self.completion.group = subject.groups.first().cloned();
        self.completion.transactional_id = subject.transactional_ids.first().cloned();
        let connection = &self.context.connection;
        let begin = NodeMessage::Begin(ClientRequest {
            node: self.completion.node,
            api: self.completion.api,
            version: self.context.api_version,
            client_id: self.completion.client_id.clone(),
            connection: (connection.id, connection.peer.port()),
            time_ms: self.context.now.wall.0,
            subject: Subject { partitions, ..subject.clone() }
                .with(Property::Idempotent, !batches.is_empty())
                .with(Property::NamedSoftware, connection.software.get().is_some()),
            is_decided,
        });
        let Ok(Some(Fault { rule, mut effect, selected })) = faults.link.call(begin).await else {
            return;
        };
        self.selected = selected.into_iter().filter_map(|at| items.get(at).cloned()).collect();
        if let Effect::Error(code) = effect {
            let code = group_protocol::error_for(&self.context, &subject, code).await;
            effect = Effect::Error(self.context.known(code));
        }
        self.effect = Some(effect);
        self.completion.rule = Some((rule, effect));
        match effect {
            Effect::Throttle(ms) => self.context.cost = Some(Arc::new(Cost::throttled(ms))),
            Effect::Error(code) if !is_after_effect(code) => {
                for (_, batch) in batches.iter().filter(|it| self.selected.contains(&it.0)) {
                    faults.refused_batches.add(batch, code, now);
                }
            }
            _ => {}
        }
    }

    /// `handled` is the handler's response, if a handler has run.
    fn with_error(&mut self, handled: Option<Reply>) -> Option<Reply> {
        let (Some(Effect::Error(code)), Some(request)) = (self.effect, &self.request) else {
            return handled;
        };
        let errors = handled.as_ref().map(|it| it.errors().to_vec()).unwrap_or_default();
        let handled = match handled.map(Reply::into_body) {
            Some(None) => return Some(Reply::close()),
            body => body.flatten(),
        };
        let failure = Failure { code, items: std::mem::take(&mut self.selected), handled };
        Some(request.fail(&self.context, &failure).with_errors(errors).with_error(code))
    }

    /// Notes the commits in a response, and removes what an older release would not say.
    fn inspect_response(&mut self, reply: Reply) -> Reply {
        let (api, version) = (self.context.api_key, self.context.api_version);
        let release = self.context.broker.faults.get().and_then(|it| it.kafka_release);
        let release = release.filter(|_| api == ApiKey::ApiVersions);
        let offsets = self.request.as_ref().map(|it| it.offsets()).unwrap_or_default();
        if reply.closes() || (offsets.is_empty() && release.is_none()) {
            return reply;
        }
        let errors = reply.errors().to_vec();
        let body = reply.into_body().expect("only records are sent from files");
        if let Some(release) = release {
            let mut response = decode(version, body).expect("a handler's response can be decoded");
            older_release::limit(&mut response, release);
            return self.context.reply(&response).with_errors(errors);
        }
        let accepted = self.request.as_ref().map(|it| it.accepted(body.clone(), version));
        let accepted = accepted.unwrap_or_default();
        let commits = offsets.iter().filter(|(item, _)| accepted.contains(item));
        self.completion.commits =
            commits.map(|(item, offset)| (self.topic_of(item), item.index(), *offset)).collect();
        Reply::parts([body]).with_errors(errors)
    }

    async fn finish(mut self, handled: Reply) -> Reply {
        let reply = self.with_error(Some(handled)).unwrap_or_else(Reply::close);
        self.respond(reply).await
    }

    /// For a Produce request with `acks=0`, and for a request that has failed before any handler.
    async fn finish_without_response(mut self) -> Outcome {
        if let Some(failed) = self.with_error(None) {
            return Outcome::Now(self.respond(failed).await);
        }
        self.report().await;
        if self.effect == Some(Effect::LoseResponse) { Outcome::Close } else { Outcome::Silent }
    }

    async fn respond(mut self, reply: Reply) -> Reply {
        let mut reply = self.inspect_response(reply);
        if self.effect == Some(Effect::LoseResponse) {
            reply = Reply::close();
        }
        self.completion.errors = reply.errors().to_vec();
        self.report().await;
        if let Some(Effect::Delay(ms)) = self.effect {
            let delay = tokio::time::sleep(Duration::from_millis(ms.into()));
            self.context.broker.stopping.run_until_cancelled(delay).await;
        }
        reply
    }

    async fn report(&mut self) {
        if let Some(Effect::Throttle(ms)) = self.effect {
            let now = self.context.broker.clock.monotonic();
            self.context.connection.mute.until(now.after(Duration::from_millis(ms.into())));
        }
        if let Some((faults, done)) = self.context.broker.faults.get().zip(self.completion.take()) {
            let _ = faults.link.call::<()>(NodeMessage::End(done)).await;
        }
    }
}

/// The rule has fired even if the client has closed its connection before the response.
impl Drop for Call {
    fn drop(&mut self) {
        if let Some((faults, done)) = self.context.broker.faults.get().zip(self.completion.take()) {
            faults.link.notify(NodeMessage::End(done));
        }
    }
}
