//! Serves the request versions that Kafka 4 removed (KIP-896) by translation (ADR 49).
//!
//! An old request becomes one of the lowest version that its handler has, and the response is
//! translated back. So handlers, ACLs, quotas and logs know only today's forms. Called by
//! `net::reader` after the grammar has accepted the body.

mod call;
mod fetch;
mod list_offsets;
mod produce;
mod stuck;
mod workspace;

use bytes::Bytes;
use gofka_core::config::ConfigSource;
use gofka_node::transport::MemoryPermit;
use gofka_raft::ResourceKind;
use gofka_requests::{Api, BoxFuture, Entry, Outcome, RequestContext, UndecodableBody};
use gofka_wire::ApiKey;
use gofka_wire::messages::old;
use gofka_wire::messages::old::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResponse,
};

use self::call::Call;
use self::workspace::Workspace;

/// The lowest version of `api` that a client may send.
pub fn oldest(api: &Api) -> i16 {
    match api.api_key() {
        // Version 0 of these two kept offsets in ZooKeeper, through any broker.
        ApiKey::OffsetCommit | ApiKey::OffsetFetch => 1,
        // The lower versions of these were only for Kafka's own brokers, or were previews.
        ApiKey::WriteTxnMarkers
        | ApiKey::ShareGroupHeartbeat
        | ApiKey::ShareGroupDescribe
        | ApiKey::ShareFetch
        | ApiKey::ShareAcknowledge => api.lowest(),
        _ => 0,
    }
}

/// Whether requests of `version` need [`handle`].
pub fn is_old(api: &Api, version: i16) -> bool {
    (oldest(api)..api.lowest()).contains(&version)
}

/// Runs stage one of an old request. `permit` holds `held_bytes` for it, and grows if needed.
pub fn handle<'a>(
    entry: &'static Entry,
    context: &'a RequestContext,
    body: Bytes,
    permit: &'a mut MemoryPermit,
    held_bytes: usize,
) -> BoxFuture<'a, Result<Outcome, UndecodableBody>> {
    let client = (context.client_shown(), context.peer().ip());
    let request = (context.api_key, context.api_version);
    context.broker.metrics.old_clients.note_served(client, request, context.now.monotonic);

    let call = Call::new(entry, context);
    match context.api_key {
        ApiKey::Produce => {
            Box::pin(produce::handle(call, body, Workspace::new(permit, held_bytes)))
        }
        ApiKey::Fetch => Box::pin(async move { fetch::handle(call, body) }),
        ApiKey::ListOffsets => Box::pin(list_offsets::handle(call, body)),
        ApiKey::OffsetCommit => call.recode::<old::offset_commit::OffsetCommitRequest>(body),
        ApiKey::CreateTopics => call.recode::<old::create_topics::CreateTopicsRequest>(body),
        ApiKey::DeleteTopics => call.recode::<old::delete_topics::DeleteTopicsRequest>(body),
        ApiKey::OffsetForLeaderEpoch => {
            call.recode::<old::offset_for_leader_epoch::OffsetForLeaderEpochRequest>(body)
        }
        ApiKey::DescribeAcls => call.recode::<old::describe_acls::DescribeAclsRequest>(body),
        ApiKey::CreateAcls => call.recode::<old::create_acls::CreateAclsRequest>(body),
        ApiKey::DeleteAcls => call.recode::<old::delete_acls::DeleteAclsRequest>(body),
        ApiKey::DescribeConfigs => call.recode_with::<DescribeConfigsRequest>(body, mark_defaults),
        // The versions of the other APIs differ only in when a throttled response is sent.
        _ => Box::pin(async move { call.send_encoded(body).await }),
    }
}

/// Version 0 has a flag instead of the source. Clients take any other value of a topic for its own.
fn mark_defaults(response: &mut DescribeConfigsResponse) {
    for result in &mut response.results {
        let is_topic = result.resource_type == ResourceKind::Topic as i8;

        for config in &mut result.configs {
            config.is_default = if is_topic {
                config.config_source != ConfigSource::Topic as i8
            } else {
                config.config_source == ConfigSource::Default as i8
            };
        }
    }
}
