//! The table of the APIs that this broker supports: key, versions and handler.
//!
//! ApiVersions, request dispatch, the protocol support page and the tests all use this table.

use std::sync::LazyLock;

use gofka_requests::{Entry, entry, records};

use crate::{cluster, configs, groups, security, shares, topics, transactions};

/// Every supported API, ordered by key.
pub static TABLE: &[Entry] = &[
    records::PRODUCE,
    records::FETCH,
    records::LIST_OFFSETS,
    entry!(topics::metadata),
    entry!(groups::offset_commit),
    entry!(groups::offset_fetch),
    entry!(groups::find_coordinator),
    entry!(groups::join_group),
    entry!(groups::heartbeat),
    entry!(groups::leave_group),
    entry!(groups::sync_group),
    entry!(groups::describe_groups),
    entry!(groups::list_groups),
    entry!(security::sasl_handshake),
    entry!(cluster::api_versions),
    entry!(topics::create_topics),
    entry!(topics::delete_topics),
    records::DELETE_RECORDS,
    entry!(transactions::init_producer_id),
    records::OFFSET_FOR_LEADER_EPOCH,
    entry!(transactions::add_partitions_to_txn),
    entry!(transactions::add_offsets_to_txn),
    entry!(transactions::end_txn),
    entry!(transactions::write_txn_markers),
    entry!(transactions::txn_offset_commit),
    entry!(security::describe_acls),
    entry!(security::create_acls),
    entry!(security::delete_acls),
    entry!(configs::describe_configs),
    entry!(configs::alter_configs),
    entry!(cluster::alter_replica_log_dirs),
    entry!(cluster::describe_log_dirs),
    entry!(security::sasl_authenticate),
    entry!(topics::create_partitions),
    entry!(security::create_delegation_token),
    entry!(security::renew_delegation_token),
    entry!(security::expire_delegation_token),
    entry!(security::describe_delegation_token),
    entry!(groups::delete_groups),
    entry!(topics::elect_leaders),
    entry!(configs::incremental_alter_configs),
    entry!(topics::alter_partition_reassignments),
    entry!(topics::list_partition_reassignments),
    entry!(groups::offset_delete),
    entry!(security::describe_client_quotas),
    entry!(security::alter_client_quotas),
    entry!(security::describe_user_scram_credentials),
    entry!(security::alter_user_scram_credentials),
    entry!(cluster::describe_quorum),
    entry!(cluster::update_features),
    entry!(cluster::describe_cluster),
    records::DESCRIBE_PRODUCERS,
    entry!(cluster::unregister_broker),
    entry!(transactions::describe_transactions),
    entry!(transactions::list_transactions),
    entry!(groups::consumer_group_heartbeat),
    entry!(groups::consumer_group_describe),
    entry!(cluster::get_telemetry_subscriptions),
    entry!(cluster::push_telemetry),
    entry!(configs::list_config_resources),
    entry!(topics::describe_topic_partitions),
    entry!(shares::share_group_heartbeat),
    entry!(shares::share_group_describe),
    entry!(shares::share_fetch),
    entry!(shares::share_acknowledge),
    entry!(cluster::add_raft_voter),
    entry!(cluster::remove_raft_voter),
    entry!(shares::initialize_share_group_state),
    entry!(shares::read_share_group_state),
    entry!(shares::write_share_group_state),
    entry!(shares::delete_share_group_state),
    entry!(shares::read_share_group_state_summary),
    entry!(groups::streams_group_heartbeat),
    entry!(groups::streams_group_describe),
    entry!(shares::describe_share_group_offsets),
    entry!(shares::alter_share_group_offsets),
    entry!(shares::delete_share_group_offsets),
    entry!(groups::streams_group_topology_description_update),
    entry!(cluster::unregister_controller),
];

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
