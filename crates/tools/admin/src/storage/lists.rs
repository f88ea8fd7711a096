//! The state of tiered storage, as lists of partitions and of nodes.

use gofka_core::topic_name::is_internal;
use gofka_wire::storage::{Partition, Status};
use serde_json::{Value, json};

use super::Reports;
use crate::{List, list};

/// A row for each partition of `topics`. Without `topics`, the partitions of internal topics are
/// listed only `with_internal`, or if they have an error.
pub fn partition_list(reports: &Reports, topics: &[String], with_internal: bool) -> List {
    let is_listed = |it: &Partition| match topics {
        [] => with_internal || !is_internal(&it.topic) || it.error.is_some(),
        _ => topics.contains(&it.topic),
    };
    let mut list = List::new(&[
        "topic",
        "partition",
        "leader",
        "kind",
        "log_start_offset",
        "local_start_offset",
        "next_upload_offset",
        "local_bytes",
        "stored_bytes",
        "lag_bytes",
        "lag_seconds",
        "error",
    ]);
    for (leader, it) in reports.partitions().into_iter().filter(|(_, it)| is_listed(it)) {
        list.push([
            it.topic.as_str().into(),
            it.partition.into(),
            leader.into(),
            if it.is_tiered { "tiered" } else { "backup" }.into(),
            it.log_start_offset.into(),
            it.local_start_offset.into(),
            it.next_upload_offset.into(),
            it.local_bytes.into(),
            it.stored_bytes.into(),
            it.lag_bytes.into(),
            (it.lag_ms / 1_000).into(),
            it.error.as_deref().into(),
        ]);
    }
    list
}

/// A row for each broker that has reported. Only the keeper knows the state of the backups.
pub fn node_list(reports: &Reports) -> List {
    let mut list = List::new(&[
        "node",
        "url",
        "backup_interval_ms",
        "last_backup",
        "backup_lag_seconds",
        "ownership",
        "restored_from",
        "error",
    ]);
    for (id, status) in &reports.with_store {
        let keeper = status.keeper.as_ref();
        let backups = keeper.filter(|_| status.backup_interval_ms.is_some());
        let error = keeper.and_then(|it| it.error.as_deref().or(it.sweep_error.as_deref()));
        let origins = &status.restored_from;
        list.push([
            (*id).into(),
            status.url.as_str().into(),
            status.backup_interval_ms.into(),
            backups.and_then(|it| it.last_backup_ms).map_or(Value::Null, list::time),
            backups.map(|it| it.lag_ms / 1_000).into(),
            ownership(status).into(),
            if origins.is_empty() { Value::Null } else { json!(origins) },
            status
                .ownership_problem
                .as_deref()
                .or(status.access_problem.as_deref())
                .or(error)
                .into(),
        ]);
    }
    for id in &reports.without_store {
        let mut row = vec![Value::Null; 8];
        (row[0], row[7]) = ((*id).into(), "remote.storage.url is not set".into());
        list.push_all(row);
    }
    list
}

fn ownership(status: &Status) -> &'static str {
    if status.ownership_problem.is_some() {
        "lost"
    } else if status.restored_from.is_empty() || status.has_taken_over {
        "owner"
    } else {
        "not taken over"
    }
}
