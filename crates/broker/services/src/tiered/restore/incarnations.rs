//! Lists the topics that have had one name in the backups of this cluster, and of the clusters that
//! it was restored from.

use std::collections::HashMap;

use gofka_core::ids::{Offset, PartitionIndex};
use gofka_raft::TopicImage;
use gofka_tiered::StoreError;
use gofka_tiered::history::{self, Entry, unless_damaged};
use gofka_tiered::layout::PartitionId;
use gofka_tiered::owner::Owner;
use gofka_tiered::tail::Tail;
use gofka_tiered::topic_history::{Search, Seen};
use gofka_wire::topic_restore::{Incarnation, TopicHistory, TopicState};

use crate::tiered::shared::Shared;
use crate::tiered::snapshot::Snapshot;

/// The backups of each cluster, the newest first.
pub(super) async fn histories(shared: &Shared) -> Result<Vec<Vec<Entry>>, StoreError> {
    let mut histories = Vec::new();
    for cluster in shared.options.controller.image().lineage().iter().rev() {
        let owner = unless_damaged(Owner::read(shared.bucket(), cluster).await)?.flatten();
        let latest = owner.and_then(|(owner, _)| owner.backup);
        histories.push(history::list(shared.bucket(), cluster, latest.as_deref()).await?);
    }
    Ok(histories)
}

/// A key begins with the ID of its cluster.
pub(super) async fn read(shared: &Shared, key: &str) -> Result<Snapshot, StoreError> {
    let (cluster, _) = key.split_once('/').unwrap_or_default();
    Snapshot::read(shared.bucket(), cluster, key).await
}

pub(in crate::tiered) async fn list(
    shared: &Shared,
    name: &str,
) -> Result<TopicHistory, StoreError> {
    let mut history = TopicHistory::default();
    let history_since = shared.options.controller.image().bucket.history_since;
    for entries in histories(shared).await? {
        let mut search = Search::new(&entries, history_since);
        let mut described = HashMap::new();
        while let Some(index) = search.next() {
            let Entry { key, taken_at, .. } = &entries[index];
            let Some(snapshot) = unless_damaged(read(shared, key).await)? else {
                history.damaged_ms.insert(taken_at.0);
                search.found(index, Seen::Damaged);
                continue;
            };
            let topic = snapshot.image.topic(name);
            described.extend(topic.map(|topic| (index, describe(shared, &snapshot, topic))));
            search.found(index, topic.map_or(Seen::Nothing, |topic| Seen::Topic(topic.id)));
        }
        for span in search.spans {
            let last = described.remove(&span.newest).expect("the search has read it");
            if let Some(next) = span.newest.checked_sub(1) {
                let next = unless_damaged(read(shared, &entries[next].key).await)?;
                let lost = next.as_ref().and_then(|next| next.lost_predecessor(&entries));
                history.damaged_ms.extend(lost.map(|(_, time)| time.0));
            }
            let first_ms = entries[span.oldest].taken_at.0;
            // A topic keeps its ID when its cluster is restored.
            match history.topics.iter_mut().find(|known| known.id == last.id) {
                Some(known) => known.first_ms = known.first_ms.min(first_ms),
                None => history.topics.push(Incarnation { first_ms, ..last }),
            }
        }
    }
    Ok(history)
}

pub(super) fn partitions(topic: &TopicImage) -> impl Iterator<Item = PartitionId> + use<> {
    let id = topic.id;
    (0..topic.partitions.len() as i32).map(move |index| (id, PartitionIndex(index)))
}

/// `topic` as this one backup has it.
pub(super) fn describe(shared: &Shared, snapshot: &Snapshot, topic: &TopicImage) -> Incarnation {
    let mut records = 0_i64;
    let mut bytes = 0_u64;
    let mut complete_until = snapshot.backup.taken_at;
    for partition in partitions(topic) {
        let stored = snapshot.image.stored_log(partition);
        let start = stored.map_or(Offset::ZERO, |stored| stored.start);
        records = records.saturating_add((snapshot.end(partition).0 - start.0).max(0));
        bytes += stored.map_or(0, |stored| stored.record_bytes);
        bytes += snapshot.backup.tail(partition).map_or(0, Tail::record_bytes);
        complete_until = complete_until.min(snapshot.time_of(partition));
    }
    let state = if snapshot.image.restore_source(topic.name.as_str()).is_some() {
        TopicState::Unfinished
    } else if shared.options.controller.image().topic_by_id(topic.id).is_some() {
        TopicState::Current
    } else {
        TopicState::Deleted
    };
    let config = snapshot.image.topic_config(
        topic.name.as_str(),
        shared.options.partitions.node(),
        &shared.options.config.fixed,
    );
    let has_uploads = config.tiering.is_none_or(|tiering| !tiering.is_copy_disabled);
    Incarnation {
        id: topic.id.to_string(),
        state,
        partitions: topic.partitions.len(),
        records,
        bytes,
        first_ms: snapshot.backup.taken_at.0,
        last_ms: snapshot.backup.taken_at.0,
        complete_until_ms: Some(complete_until.0).filter(|time| *time > 0 && has_uploads),
        key: snapshot.key.clone(),
    }
}
