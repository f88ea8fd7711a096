//! The table of the APIs that this broker supports: key, versions and handler.
//!
//! ApiVersions, request dispatch, the protocol support page and the tests all use this table.

use std::sync::LazyLock;

use bytes::Bytes;
use kafka_protocol::protocol::Decodable;

use super::{Api, BoxFuture, Outcome, RequestContext, UndecodableBody};

/// Decodes a body that the grammar has accepted, and runs stage one of its handler.
pub type Handler =
    for<'a> fn(&'a RequestContext, Bytes) -> BoxFuture<'a, Result<Outcome, UndecodableBody>>;

/// One row of the table.
#[derive(Debug)]
pub struct Entry {
    /// Key and versions.
    pub api: &'static Api,
    /// Stage one.
    pub handler: Handler,
}

macro_rules! apis {
    ($($area:ident::$module:ident,)*) => {
        /// Every supported API, ordered by key.
        pub static TABLE: &[Entry] = &[$(Entry {
            api: &super::$area::$module::API,
            handler: {
                fn run(
                    context: &RequestContext,
                    body: Bytes,
                ) -> BoxFuture<'_, Result<Outcome, UndecodableBody>> {
                    Box::pin(async move {
                        let request = decode(context.api_version, body)?;
                        Ok(super::$area::$module::handle(context, request).await)
                    })
                }
                run
            },
        },)*];
    };
}

// In the order of their keys.
apis! {
    records::produce,
    records::fetch,
    records::list_offsets,
    topics::metadata,
    groups::offset_commit,
    groups::offset_fetch,
    groups::find_coordinator,
    groups::join_group,
    groups::heartbeat,
    groups::leave_group,
    groups::sync_group,
    groups::describe_groups,
    groups::list_groups,
    security::sasl_handshake,
    cluster::api_versions,
    topics::create_topics,
    topics::delete_topics,
    records::delete_records,
    transactions::init_producer_id,
    records::offset_for_leader_epoch,
    transactions::add_partitions_to_txn,
    transactions::add_offsets_to_txn,
    transactions::end_txn,
    transactions::write_txn_markers,
    transactions::txn_offset_commit,
    security::describe_acls,
    security::create_acls,
    security::delete_acls,
    configs::describe_configs,
    configs::alter_configs,
    cluster::alter_replica_log_dirs,
    cluster::describe_log_dirs,
    security::sasl_authenticate,
    topics::create_partitions,
    security::create_delegation_token,
    security::renew_delegation_token,
    security::expire_delegation_token,
    security::describe_delegation_token,
    groups::delete_groups,
    topics::elect_leaders,
    configs::incremental_alter_configs,
    topics::alter_partition_reassignments,
    topics::list_partition_reassignments,
    groups::offset_delete,
    security::describe_client_quotas,
    security::alter_client_quotas,
    security::describe_user_scram_credentials,
    security::alter_user_scram_credentials,
    cluster::describe_quorum,
    cluster::update_features,
    cluster::describe_cluster,
    records::describe_producers,
    cluster::unregister_broker,
    transactions::describe_transactions,
    transactions::list_transactions,
    groups::consumer_group_heartbeat,
    groups::consumer_group_describe,
    cluster::get_telemetry_subscriptions,
    cluster::push_telemetry,
    configs::list_config_resources,
    topics::describe_topic_partitions,
    shares::share_group_heartbeat,
    shares::share_group_describe,
    shares::share_fetch,
    shares::share_acknowledge,
    cluster::add_raft_voter,
    cluster::remove_raft_voter,
    shares::initialize_share_group_state,
    shares::read_share_group_state,
    shares::write_share_group_state,
    shares::delete_share_group_state,
    shares::read_share_group_state_summary,
    groups::streams_group_heartbeat,
    groups::streams_group_describe,
    shares::describe_share_group_offsets,
    shares::alter_share_group_offsets,
    shares::delete_share_group_offsets,
    groups::streams_group_topology_description_update,
    cluster::unregister_controller,
}

static BY_KEY: LazyLock<Vec<Option<&'static Entry>>> = LazyLock::new(|| {
    let mut by_key = Vec::new();
    for entry in TABLE {
        let key = usize::try_from(entry.api.key()).expect("keys are not negative");
        by_key.resize(by_key.len().max(key + 1), None);
        by_key[key] = Some(entry);
    }
    by_key
});

/// The row of `key`, if that API is supported.
pub fn find(key: i16) -> Option<&'static Entry> {
    *BY_KEY.get(usize::try_from(key).ok()?)?
}

/// Decodes a body that the grammar has accepted.
pub fn decode<R: Decodable>(version: i16, mut body: Bytes) -> Result<R, UndecodableBody> {
    R::decode(&mut body, version).map_err(|error| UndecodableBody(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_rise_so_none_is_listed_twice() {
        for pair in TABLE.windows(2) {
            assert!(pair[0].api.key() < pair[1].api.key(), "{:?} {:?}", pair[0].api, pair[1].api);
        }
    }

    #[test]
    fn every_body_has_a_grammar() {
        for entry in TABLE {
            assert!(gofka_wire::grammar::limits(entry.api.key()).is_some(), "{:?}", entry.api);
        }
    }

    #[test]
    fn every_key_is_found() {
        for entry in TABLE {
            let found = find(entry.api.key()).expect("the key is in the table");
            assert_eq!(found.api.key(), entry.api.key());
        }
        assert!(find(-1).is_none());
    }
}
