//! Tests that each documented metric family has its name and labels, and changes.

mod reference;

use super::*;
use gofka_auth::authorizer::ResourceType;
use gofka_core::error::ErrorCode;
use std::time::Duration;

fn moved() -> Metrics {
    let metrics = Metrics::new();
    let orders = metrics.partition(&TopicPartition::new("orders", 3));
    orders.produced(4, 400);
    orders.consumed("readers", 3, 300);
    orders.consumed("", 1, 100);
    orders.synced(Duration::from_millis(3));
    orders.isr_changed(3, 1);
    orders.isr_changed(1, 2);
    orders.isr_changed(2, 3);
    orders.isr_changed(3, 3);
    metrics.rebalanced("readers", "member joined");
    metrics.transaction_ended("timed_out");
    metrics.requests.received(0, 9);
    metrics.requests.finished(0, Duration::from_micros(70));
    metrics.requests.spent(0, [(gofka_core::trace::Stage::Sync, 40)].into_iter());
    metrics.requests.failed(0, ErrorCode::NotLeaderOrFollower);
    metrics.requests.throttled("producer_byte_rate", Duration::from_millis(250));
    let old_client = ("legacy", [127, 0, 0, 1].into());
    let fetch = (gofka_wire::ApiKey::Fetch, 3);
    metrics.old_clients.note_served(old_client, fetch, gofka_core::time::MonotonicMs(0));
    metrics.access.accepted("PLAIN");
    metrics.access.refused(UNKNOWN_LOGIN);
    metrics.access.denied(ResourceType::Topic);
    metrics.schemas.responded(409);
    metrics.rest.responded("write", 200);
    metrics.rest.waiting.inc();
    metrics.bytes_received.inc_by(11);
    metrics.streamed_bytes.inc_by(31);
    metrics.bytes_sent.inc_by(12);
    metrics.offset_commits.inc();
    metrics.active_connections.inc();
    metrics.connections_accepted.inc_by(2);
    metrics.connections_closed.inc();
    metrics.broker_up.set(1);
    metrics.observe_state(|| StateMetrics {
        raft: Some(RaftMetrics {
            role: RaftRole::Leader,
            term: 5,
            commit_index: 6,
            applied_index: 7,
            peers: 1,
        }),
        replication: replication(),
        topics: vec![("orders".into(), 4)],
        log_segments: 8,
        log_size_bytes: 9,
        partition_sizes: vec![PartitionSize { topic: "orders".into(), partition: 3, bytes: 29 }],
        groups: 1,
        group_members: vec![("readers".into(), 2)],
        lags: vec![Lag {
            group: "readers".into(),
            topic: "orders".into(),
            partition: 3,
            records: 10,
            age: Duration::from_millis(1_500),
        }],
        shares: shares(),
        log_dirs: vec![LogDirSpace { path: "/data".into(), free_bytes: 27, total_bytes: 28 }],
        disk_waits: vec![DiskWait {
            dir: "/data".into(),
            wait: Duration::from_millis(7_500),
            is_stalled: true,
        }],
        transactions: TransactionMetrics {
            by_state: [("Ongoing", 30)].into(),
            late_partitions: 31,
        },
        certificates: vec![("SSL".into(), 13.5)],
        pushed: PushedMetrics::default(),
        schemas: Some(gofka_registry::StoreSize { subjects: 53, versions: 54, bytes: 55 }),
        remote: Some(remote()),
        mirrors: vec![mirror()],
    });
    metrics
}

fn replication() -> ReplicationMetrics {
    ReplicationMetrics {
        active_controller: 1,
        offline_partitions: 20,
        replicas: 21,
        leaders: 22,
        under_replicated: 23,
        under_min_isr: 24,
        offline_replicas: 25,
        follower_lag: [(2, 26)].into(),
        waiting_partitions: [(3, 51)].into(),
        awaited_voters: [(4, 1)].into(),
        kept_truncations: 52,
        damage: DamageMetrics {
            replicas: vec![gofka_core::tagged_fields::DamagedReplica {
                topic: "t".to_owned(),
                partition: 1,
                offsets: vec![(5, 9), (20, 21)],
                undecided: None,
                reused_from: None,
                repair_error: None,
            }],
            repairs: 53,
            scrub_passes: 54,
        },
    }
}

fn remote() -> RemoteMetrics {
    let orders = RemoteTopic { stored_bytes: 60, lag_bytes: 61, lag: Duration::from_secs(62) };
    RemoteMetrics {
        operations: vec![RemoteOperation { name: "upload", requests: 63, errors: 64, bytes: 65 }],
        topics: [("orders".into(), orders)].into(),
        backup_interval: Some(Duration::from_secs(66)),
        metadata_lag: Duration::from_secs(1),
        is_unusable: false,
        damaged_objects: 0,
        has_lost_ownership: true,
        memory_bytes: 67,
    }
}

fn mirror() -> MirrorMetrics {
    let (lag, state, left_behind) = (Some((68, 69_000)), Some("MIRRORING"), Some(71));
    let orders = MirrorTopicMetrics { topic: "orders".into(), lag, missed: 70, state, left_behind };
    MirrorMetrics { name: "old".into(), topics: vec![orders], items: vec![("missing", 72)] }
}

fn shares() -> ShareMetrics {
    let partition = TopicPartition::new("orders", 3);
    let [locked, waiting, archiving, given_up, size_percent] =
        [32, 33, 34, 35, 36].map(|records| {
            vec![ShareRecords { group: "q".into(), partition: partition.clone(), records }]
        });
    ShareMetrics { locked, waiting, archiving, given_up, size_percent }
}

/// Every family of the promise, as one line of the text that must be there.
const PROMISED: &[&str] = &[
    "gofka_messages_produced_total{topic=\"orders\",partition=\"3\"} 4",
    "gofka_messages_consumed_total{topic=\"orders\",partition=\"3\",group=\"readers\"} 3",
    "gofka_messages_consumed_total{topic=\"orders\",partition=\"3\",group=\"\"} 1",
    "gofka_topic_bytes_in_total{topic=\"orders\"} 400",
    "gofka_topic_bytes_out_total{topic=\"orders\"} 400",
    "gofka_partition_size_bytes{topic=\"orders\",partition=\"3\"} 29",
    "gofka_log_flush_duration_seconds_count 1",
    concat!("gofka_build_info{version=\"", env!("CARGO_PKG_VERSION"), "\"} 1"),
    "gofka_message_size_bytes_count 4",
    "gofka_message_size_bytes_sum 400.0",
    "gofka_consumer_group_members{group=\"readers\"} 2",
    "gofka_consumer_group_rebalances_total{group=\"readers\",reason=\"member joined\"} 1",
    "gofka_consumer_lag{group=\"readers\",topic=\"orders\",partition=\"3\"} 10",
    "gofka_consumer_lag_seconds{group=\"readers\",topic=\"orders\",partition=\"3\"} 1.5",
    "gofka_share_records_locked{group=\"q\",topic=\"orders\",partition=\"3\"} 32",
    "gofka_share_records_waiting{group=\"q\",topic=\"orders\",partition=\"3\"} 33",
    "gofka_share_records_archiving{group=\"q\",topic=\"orders\",partition=\"3\"} 34",
    "gofka_share_records_given_up_total{group=\"q\",topic=\"orders\",partition=\"3\"} 35",
    "gofka_share_backlog_size_percent{group=\"q\",topic=\"orders\",partition=\"3\"} 36",
    "gofka_disk_stalled{dir=\"/data\"} 1",
    "gofka_disk_wait_seconds{dir=\"/data\"} 7.5",
    "gofka_log_dir_free_bytes{log_dir=\"/data\"} 27",
    "gofka_log_dir_total_bytes{log_dir=\"/data\"} 28",
    "gofka_log_segments 8",
    "gofka_log_size_bytes 9",
    "gofka_offset_commits_total 1",
    "gofka_requests_received_total{api_key=\"Produce\",api_version=\"9\"} 1",
    "gofka_request_duration_seconds_count{api_key=\"Produce\"} 1",
    "gofka_request_stage_seconds_count{api_key=\"Produce\",stage=\"sync\"} 1",
    "gofka_request_stage_seconds_sum{api_key=\"Produce\",stage=\"sync\"} 0.00004",
    "gofka_request_errors_total{api_key=\"Produce\",error_code=\"NOT_LEADER_OR_FOLLOWER\"} 1",
    "gofka_throttle_time_seconds_count{quota=\"producer_byte_rate\"} 1",
    "gofka_throttle_time_seconds_sum{quota=\"producer_byte_rate\"} 0.25",
    "gofka_logins_total{result=\"accepted\",mechanism=\"PLAIN\"} 1",
    "gofka_logins_total{result=\"refused\",mechanism=\"SCRAM-SHA-512\"} 0",
    "gofka_logins_total{result=\"refused\",mechanism=\"unknown\"} 1",
    "gofka_denials_total{resource=\"Topic\"} 1",
    "gofka_denials_total{resource=\"TransactionalId\"} 0",
    "gofka_certificate_days_left{listener=\"SSL\"} 13.5",
    "gofka_bytes_received_total 11",
    "gofka_bytes_sent_total 12",
    "gofka_replication_streamed_bytes_total 31",
    "gofka_raft_state 2",
    "gofka_raft_term 5",
    "gofka_raft_commit_index 6",
    "gofka_raft_applied_index 7",
    "gofka_raft_peers 1",
    "gofka_broker_up 1",
    "gofka_topics_total 1",
    "gofka_partitions_total{topic=\"orders\"} 4",
    "gofka_active_connections 1",
    "gofka_connections_accepted_total 2",
    "gofka_connections_closed_total 1",
    "gofka_active_controller 1",
    "gofka_offline_partitions 20",
    "gofka_replicas 21",
    "gofka_leaders 22",
    "gofka_under_replicated_partitions 23",
    "gofka_under_min_isr_partitions 24",
    "gofka_offline_replicas 25",
    "gofka_follower_lag{replica=\"2\"} 26",
    "gofka_waiting_partitions{replica=\"3\"} 51",
    "gofka_raft_waiting_for_voter{replica=\"4\"} 1",
    "gofka_kept_truncations_total 52",
    "gofka_damaged_replicas 1",
    r#"gofka_damaged_offsets{topic="t",partition="1",first_offset="5",last_offset="21"} 7"#,
    "gofka_replica_repairs_total 53",
    "gofka_scrub_passes_total 54",
    "gofka_isr_shrinks_total 1",
    "gofka_isr_expands_total 2",
    "gofka_transactions{state=\"Ongoing\"} 30",
    "gofka_transactions_ended_total{result=\"committed\"} 0",
    "gofka_transactions_ended_total{result=\"timed_out\"} 1",
    "gofka_partitions_with_late_transactions 31",
    "gofka_registry_requests_total{status=\"2xx\"} 0",
    "gofka_registry_requests_total{status=\"4xx\"} 1",
    "gofka_registry_subjects 53",
    "gofka_registry_versions 54",
    "gofka_registry_schema_bytes 55",
    "gofka_rest_requests_total{operation=\"write\",status=\"2xx\"} 1",
    "gofka_rest_requests_total{operation=\"write\",status=\"5xx\"} 0",
    "gofka_rest_waiting_requests 1",
];

#[test]
fn every_promised_family_moves() {
    let metrics = moved();
    for text in [metrics.open_metrics(), metrics.prometheus_text()] {
        for line in PROMISED {
            assert!(text.lines().any(|found| found == *line), "{line} is not in\n{text}");
        }
    }
}

#[test]
fn a_family_without_series_still_shows_its_type() {
    let text = Metrics::new().prometheus_text();
    for line in PROMISED {
        let name = line.split(['{', ' ']).next().unwrap();
        let family = name.trim_end_matches("_count").trim_end_matches("_sum");
        let kind = format!("# TYPE {family} ");
        assert!(text.contains(&kind), "{kind} is not in\n{text}");
    }
}

#[test]
fn prometheus_text_names_counters_in_full_and_has_no_end_mark() {
    let text = moved().prometheus_text();
    assert!(text.contains("# TYPE gofka_bytes_sent_total counter\n"), "{text}");
    assert!(text.contains("# HELP gofka_bytes_sent_total Bytes written to clients.\n"), "{text}");
    assert!(!text.contains("# EOF"));
}

#[test]
fn series_go_with_their_topic_and_group() {
    let metrics = moved();
    metrics.remove_group("readers");
    let text = metrics.open_metrics();
    assert!(!text.contains("rebalances_total{"), "{text}");
    assert!(!text.contains("partition=\"3\",group=\"readers\"} 3"), "{text}");
    metrics.remove_topic(&"orders".into());
    let text = metrics.open_metrics();
    assert!(!text.contains("messages_produced_total{"), "{text}");
    assert!(!text.contains("topic_bytes_in_total{"), "{text}");
    assert!(!text.contains("messages_consumed_total{"), "{text}");
}

#[test]
fn label_values_are_escaped() {
    let metrics = Metrics::new();
    metrics.rebalanced("a\"b\nc\\", "expired");
    let text = metrics.open_metrics();
    assert!(text.contains("group=\"a\\\"b\\nc\\\\\""), "{text}");
}

#[test]
fn unknown_apis_and_versions_are_counted_together() {
    let metrics = Metrics::new();
    metrics.requests.received(9999, 1);
    metrics.requests.received(-1, 1);
    metrics.requests.received(3, 500);
    metrics.requests.failed(9999, ErrorCode::UnsupportedVersion);
    let text = metrics.open_metrics();
    let unknown = "gofka_requests_received_total{api_key=\"unknown\",api_version=\"-1\"} 2";
    assert!(text.contains(unknown), "{text}");
    assert!(text.contains("{api_key=\"Metadata\",api_version=\"-1\"} 1"), "{text}");
}

#[test]
fn rebalances_of_very_many_groups_share_a_series() {
    let metrics = Metrics::new();
    for group in 0..REBALANCE_SERIES_MAX + 10 {
        metrics.rebalanced(&format!("g{group}"), "expired");
    }
    metrics.rebalanced("g0", "expired");
    let text = metrics.open_metrics();
    assert_eq!(text.matches("rebalances_total{").count(), REBALANCE_SERIES_MAX + 1);
    assert!(text.contains("rebalances_total{group=\"\",reason=\"expired\"} 10"));
    assert!(text.contains("rebalances_total{group=\"g0\",reason=\"expired\"} 2"));
}

#[test]
fn groups_beyond_the_limit_count_as_none() {
    let metrics = Metrics::new();
    let partition = metrics.partition(&TopicPartition::new("t", 0));
    for group in 0..GROUPS_PER_PARTITION_MAX + 10 {
        partition.consumed(&format!("g{group}"), 1, 10);
    }
    let series = metrics.open_metrics().matches("messages_consumed_total{").count();
    assert_eq!(series, GROUPS_PER_PARTITION_MAX + 1);
}
