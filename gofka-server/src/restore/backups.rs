//! Finds and reads the metadata backups in the object store, and summarizes them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::TryStreamExt;
use gofka_auth::sasl::NOBODY;
use gofka_cli::commands::restore::Summary;
use gofka_core::ids::Uuid;
use gofka_core::tiered::StoredKind;
use gofka_core::time::TimestampMs;
use gofka_core::topic_name::{is_internal, is_valid};
use gofka_raft::record::MetadataRecord;
use gofka_raft::{MetadataImage, TopicImage};
use gofka_tiered::backup::Backup;
use gofka_tiered::owner::Owner;
use gofka_tiered::{Bucket, StoreError, layout};

/// The pauses before a failed or corrupt download is repeated.
pub(super) const RETRY_PAUSES: [Duration; 3] =
    [Duration::from_millis(50), Duration::from_millis(250), Duration::from_secs(1)];

/// What to do about an object that cannot be read.
pub(super) const REPAIR: &str = "Check the store and its credentials, then run the command again";

/// The latest backup of one cluster.
pub(super) struct Candidate {
    pub(super) image: MetadataImage,
    taken_at: TimestampMs,
    /// Whether the original had `authorizer.class.name`.
    pub(super) has_authorizer: bool,
    /// The restored cluster that now owns this cluster's objects.
    pub(super) taken_over_by: Option<String>,
}

/// The backup of the `named` cluster, or else those of all clusters that were not taken over. The
/// result is never empty.
pub(super) async fn find(
    bucket: &Bucket,
    url: &str,
    named: Option<&str>,
) -> Result<Vec<Candidate>, String> {
    let listed = retrying(async || bucket.store().directories().await).await;
    let mut clusters = listed.map_err(|error| format!("cannot list {url}: {error}"))?;
    clusters.sort_unstable();
    let mut found = Vec::new();
    for cluster in clusters.iter().filter(|it| named.is_none_or(|named| named == *it)) {
        // An unreadable backup is never skipped, because another cluster would be chosen instead.
        let read = retrying(async || read(bucket, cluster, named.is_some()).await).await;
        let unreadable = |why: String| {
            let other = "To restore another cluster, name it with --cluster ID";
            let remedy = if named.is_none() && clusters.len() > 1 { other } else { REPAIR };
            format!("cannot read the backup of cluster {cluster}: {why}. {remedy}")
        };
        if let Some((owner, backup)) = read.map_err(|error| unreadable(error.to_string()))? {
            found.push(decode(cluster, owner, &backup).map_err(unreadable)?);
        }
    }
    match named {
        _ if !found.is_empty() => Ok(found),
        Some(named) => Err(format!(
            "{url} has no backup of cluster {named:?}. Omit --cluster to see which backups it has"
        )),
        None => Err(format!(
            "{url} has no backup. Check that this is the cluster's remote.storage.url, and that \
             the cluster had remote.backup.interval.ms set"
        )),
    }
}

async fn retrying<T>(request: impl AsyncFn() -> Result<T, StoreError>) -> Result<T, StoreError> {
    for pause in RETRY_PAUSES {
        if let Ok(response) = request().await {
            return Ok(response);
        }
        tokio::time::sleep(pause).await;
    }
    request().await
}

/// A running cluster may replace its backup between the two requests, so a retry repeats both.
async fn read(
    bucket: &Bucket,
    cluster: &str,
    is_named: bool,
) -> Result<Option<(Owner, Backup)>, StoreError> {
    let owner = match Owner::read(bucket, cluster).await {
        Ok(None) | Err(StoreError::Corrupt { .. }) if is_named => listed(bucket, cluster).await?,
        read => read?.map(|(owner, _)| owner),
    };
    let Some(owner) = owner else { return Ok(None) };
    let key = owner.backup.as_ref().filter(|_| is_named || owner.taken_over_by.is_none());
    let Some(key) = key else { return Ok(None) };
    let backup = Backup::read(bucket, key).await?;
    Ok(Some((owner, backup)))
}

/// Stands in for a lost `owner` object: it names the latest backup that the store lists.
async fn listed(bucket: &Bucket, cluster: &str) -> Result<Option<Owner>, StoreError> {
    let keys: Vec<String> = bucket.store().list(&layout::backups(cluster)).try_collect().await?;
    let complete = keys.into_iter().filter(|key| key.ends_with(".backup"));
    let latest = complete.filter_map(|key| Some((layout::parse_backup(&key)?, key))).max();
    Ok(latest.map(|(metadata_offset, key)| Owner {
        claim: Uuid::nil(),
        metadata_offset,
        backup: Some(key),
        taken_over_by: None,
    }))
}

fn decode(cluster: &str, owner: Owner, backup: &Backup) -> Result<Candidate, String> {
    let key = owner.backup.unwrap_or_default();
    if backup.cluster_id != cluster {
        return Err(format!("the object {key} belongs to cluster {:?}", backup.cluster_id));
    }
    let mut image = MetadataImage { cluster_id: cluster.into(), ..MetadataImage::default() };
    for record in &backup.records {
        let record = MetadataRecord::decode(record)
            .map_err(|error| format!("the object {key} may be from a newer release: {error}"))?;
        image.replay(&record).map_err(|error| format!("the object {key} is corrupt: {error}"))?;
    }
    // Topic names and cluster ids become paths.
    let is_plain = |id: &String| !["", ".", ".."].contains(&id.as_str()) && !id.contains('/');
    if !image.topics.keys().all(|name| is_valid(name.as_str()))
        || !image.bucket.origins.iter().all(is_plain)
    {
        return Err(format!(
            "the object {key} is corrupt: it has an invalid topic name or cluster ID"
        ));
    }
    let Backup { taken_at, has_authorizer, .. } = *backup;
    Ok(Candidate { image, taken_at, has_authorizer, taken_over_by: owner.taken_over_by })
}

impl Candidate {
    /// Leaves out the records of `topic`, which is then restored empty.
    pub(super) fn skip_records(&mut self, topic: &str) -> Result<(), String> {
        let id = self.image.topic(topic).map(|topic| topic.id);
        let id =
            id.ok_or_else(|| format!("--skip-topic names {topic:?}, which is not in the backup"))?;
        Arc::make_mut(&mut self.image.stored_logs).remove(&id);
        Ok(())
    }

    /// What would be restored.
    pub(super) fn summary(&self) -> Summary {
        let image = &self.image;
        let topics = || image.topics.values().filter(|topic| !is_internal(topic.name.as_str()));
        let is_empty = |topic: &TopicImage| {
            let mut logs = image.stored_logs.get(&topic.id).into_iter().flat_map(|it| it.values());
            logs.all(|log| log.record_bytes == 0 && log.unstable.is_empty())
        };
        let mut summary = Summary {
            cluster: image.cluster_id.to_string(),
            restored_from: image.bucket.origins.last().cloned(),
            taken_at: self.taken_at,
            topics: topics().count(),
            partitions: topics().map(|topic| topic.partitions.len()).sum(),
            users: image.users.keys().filter(|name| *name != NOBODY).count(),
            acls: image.acls.all().count(),
            empty_topics: topics()
                .filter(|it| is_empty(it))
                .map(|it| it.name.to_string())
                .collect(),
            ..Summary::default()
        };
        for log in image.stored_logs.values().flat_map(|logs| logs.values()) {
            let unstable: u64 = log.unstable.iter().map(|it| it.record_bytes).sum();
            let is_backup = log.kind == StoredKind::Backup;
            summary.size_bytes += log.record_bytes + unstable;
            summary.download_bytes += if is_backup { log.record_bytes } else { unstable };
        }
        summary
    }
}
