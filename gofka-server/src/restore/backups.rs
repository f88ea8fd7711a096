//! Finds the backups in the object store, chooses the newest complete one, and summarizes it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use gofka_auth::sasl::NOBODY;
use gofka_cli::restore::{Request, Summary};
use gofka_core::ids::TopicId;
use gofka_core::tiered::StoredKind;
use gofka_core::topic_name::{TRANSACTION_STATE, is_internal};
use gofka_services::tiered::{Snapshot, name_of, shown_time};
use gofka_tiered::history::{self, Entry};
use gofka_tiered::move_notice::MoveNotice;
use gofka_tiered::owner::Owner;
use gofka_tiered::tail::Tail;
use gofka_tiered::verify::{Damage, Verifier};
use gofka_tiered::{Bucket, StoreError};

/// The pauses before a failed or corrupt download is repeated.
pub(super) const RETRY_PAUSES: [Duration; 3] =
    [Duration::from_millis(50), Duration::from_millis(250), Duration::from_secs(1)];

/// What to do about an object that cannot be read.
pub(super) const REPAIR: &str = "Check the store and its credentials, then run the command again";

const REMEDY: &str = "To restore all other records, pass --accept-missing. To restore a topic \
                      without its records, pass --skip-topic NAME";

const GAPS: &str =
    "Reads of those offsets will fail. gofka storage verify lists them on the new node";

/// One backup of one cluster.
pub(super) struct Candidate {
    pub(super) snapshot: Snapshot,
    /// Its digest with all its records.
    pub(super) digest: u32,
    /// All backups of the cluster, the newest first.
    entries: Vec<Entry>,
    /// Why the newest backup that the request allows was passed over, if it was.
    passed_over: Option<String>,
    /// What this backup lacks, if that was accepted.
    incomplete: Option<String>,
    /// The restored cluster that now owns this cluster's objects.
    taken_over_by: Option<String>,
    /// The store to which the cluster has moved after its last backup here.
    moved_to: Option<String>,
}

/// The newest readable backup of the cluster that `request` names, or else those of all clusters
/// that were not taken over. The result is never empty.
pub(super) async fn find(
    bucket: &Bucket,
    url: &str,
    request: &Request,
) -> Result<Vec<Candidate>, String> {
    let listed = retrying(async || bucket.store().directories().await).await;
    let mut clusters = listed.map_err(|error| format!("cannot list {url}: {error}"))?;
    clusters.sort_unstable();
    let (named, mut found) = (request.cluster.as_deref(), Vec::new());
    for cluster in clusters.iter().filter(|it| named.is_none_or(|named| named == *it)) {
        // An unreadable backup is never skipped, because another cluster would be chosen instead.
        let read = retrying(async || newest(bucket, cluster, request).await).await;
        found.extend(read.map_err(|error| {
            let other = "To restore another cluster, name it with --cluster ID";
            let remedy = if named.is_none() && clusters.len() > 1 { other } else { REPAIR };
            format!("cannot read the backup of cluster {cluster}: {error}. {remedy}")
        })?);
    }
    match (named, request.at) {
        _ if !found.is_empty() => Ok(found),
        (_, Some(at)) => Err(format!(
            "{url} has no backup from {} or earlier. Omit --at to see how far back its backups go",
            shown_time(at)
        )),
        (Some(named), _) => Err(format!(
            "{url} has no backup of cluster {named:?}. Omit --cluster to see which backups it has"
        )),
        (None, _) => Err(format!(
            "{url} has no backup. Check that this is the cluster's remote.storage.url, and that \
             the cluster had remote.backup.interval.ms set"
        )),
    }
}

async fn retrying<T>(
    mut request: impl AsyncFnMut() -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    for pause in RETRY_PAUSES {
        if let Ok(response) = request().await {
            return Ok(response);
        }
        tokio::time::sleep(pause).await;
    }
    request().await
}

/// A copy of a bucket may lack the `owner` object or have an old one, so the listing decides.
async fn newest(
    bucket: &Bucket,
    cluster: &str,
    request: &Request,
) -> Result<Option<Candidate>, StoreError> {
    let is_named = request.cluster.is_some();
    let owner = match Owner::read(bucket, cluster).await {
        Err(StoreError::Corrupt { .. }) if is_named => None,
        read => read?.map(|(owner, _)| owner),
    };
    let (latest, taken_over_by) = owner.map(|it| (it.backup, it.taken_over_by)).unwrap_or_default();
    if taken_over_by.is_some() && !is_named {
        return Ok(None);
    }
    let entries = history::list(bucket, cluster, latest.as_deref()).await?;
    let moved_to = moved_to(bucket, cluster, &entries).await?;
    let mut first_error = None;
    for entry in entries.iter().filter(|it| request.at.is_none_or(|at| it.taken_at <= at)) {
        match read(bucket, cluster, entry).await {
            Ok(snapshot) => {
                let (digest, passed_over) =
                    (snapshot.digest(), first_error.map(|it: StoreError| it.to_string()));
                return Ok(Some(Candidate {
                    snapshot,
                    digest,
                    entries,
                    passed_over,
                    incomplete: None,
                    taken_over_by,
                    moved_to,
                }));
            }
            Err(error) if error.is_damage() => drop(first_error.get_or_insert(error)),
            Err(error) => return Err(error),
        }
    }
    first_error.map_or(Ok(None), Err)
}

async fn moved_to(
    bucket: &Bucket,
    cluster: &str,
    entries: &[Entry],
) -> Result<Option<String>, StoreError> {
    let Some(last) = entries.iter().map(|entry| entry.offset).max() else { return Ok(None) };
    match MoveNotice::read(bucket, cluster).await {
        Ok(Some(notice)) if notice.metadata_offset >= last => Ok(Some(notice.url)),
        Ok(_) => Ok(None),
        Err(error) if error.is_damage() => Ok(Some("another store".to_owned())),
        Err(error) => Err(error),
    }
}

/// A second read tells a corrupt response from a corrupt object.
async fn read(bucket: &Bucket, cluster: &str, entry: &Entry) -> Result<Snapshot, StoreError> {
    match Snapshot::read(bucket, cluster, &entry.key).await {
        Err(StoreError::Corrupt { .. }) => Snapshot::read(bucket, cluster, &entry.key).await,
        read => read,
    }
}

/// The size of the records of `topic` in `snapshot`.
fn record_bytes(snapshot: &Snapshot, topic: TopicId) -> u64 {
    let logs = snapshot.image.stored_logs.get(&topic).into_iter().flat_map(|logs| logs.iter());
    let sizes = logs.map(|(index, log)| {
        let tail = snapshot.backup.tail((topic, *index)).map_or(0, Tail::record_bytes);
        log.record_bytes + log.unstable.iter().map(|it| it.record_bytes).sum::<u64>() + tail
    });
    sizes.sum()
}

/// Leaves out the records of `topics`, which are then restored empty.
fn skip_records(snapshot: &mut Snapshot, topics: &[String]) {
    let image = Arc::make_mut(&mut snapshot.image);
    for id in topics.iter().filter_map(|name| image.topics.get(name.as_str())).map(|it| it.id) {
        Arc::make_mut(&mut image.stored_logs).remove(&id);
    }
}

async fn damage_of(
    snapshot: &Snapshot,
    verifier: &mut Verifier,
    request: &Request,
) -> Result<Vec<Damage>, String> {
    let found =
        retrying(async || find_damage(snapshot, verifier, request.accept_missing).await).await;
    found.map_err(|error| format!("cannot check the backup: {error}. {REPAIR}"))
}

/// Fails if the store refuses an object, which is no reason to restore fewer records.
async fn find_damage(
    snapshot: &Snapshot,
    verifier: &mut Verifier,
    reads_tails: bool,
) -> Result<Vec<Damage>, StoreError> {
    // Forgets a failed attempt.
    verifier.take_damage();
    verifier.reads_content = false;
    snapshot.verify(verifier, |_| true).await?;
    if reads_tails {
        verifier.reads_content = true;
        for (partition, _) in snapshot.image.all_stored_logs() {
            if let Some(tail) = snapshot.backup.tail(partition) {
                verifier.tail(partition, tail).await?;
            }
        }
    }
    let damage = verifier.take_damage();
    match damage.iter().find(|damage| damage.error.is_refusal()) {
        Some(refused) => Err(refused.error.clone()),
        None => Ok(damage),
    }
}

/// Ends each tail before its first damaged slice, and describes what the restore will lack. A gap
/// could lose an abort marker, so that a later marker would commit the aborted records.
fn accept_damage(snapshot: &mut Snapshot, damage: &[Damage]) -> String {
    let whole = snapshot.clone();
    let mut shortened = BTreeSet::new();
    let mut has_gaps = false;
    for Damage { partition, extent, .. } in damage {
        let mut slices = whole.backup.tail(*partition).into_iter().flat_map(|tail| &tail.slices);
        if let Some(intact) = slices.position(|slice| slice.extent == *extent)
            && let Some(cut) = &mut snapshot.backup.cut
            && let Some(tail) = cut.tails.get_mut(partition)
        {
            tail.slices.truncate(intact);
            shortened.insert(*partition);
        } else {
            has_gaps = true;
        }
    }
    let mut sentences = Vec::new();
    if has_gaps {
        sentences.push(GAPS.to_owned());
    }
    for partition in &shortened {
        sentences.push(format!(
            "{} ends at offset {} instead of {}",
            name_of(&whole.image, *partition),
            snapshot.end(*partition),
            whole.end(*partition)
        ));
    }
    if !shortened.is_empty() {
        sentences.push("Transactions with the lost records may be incomplete".to_owned());
    }
    sentences.join(". ")
}

impl Candidate {
    /// This backup if the store has all its objects, and else the newest earlier one that is
    /// complete and has records of the affected topics.
    pub(super) async fn choose(
        mut self,
        bucket: &Bucket,
        request: &Request,
    ) -> Result<Self, String> {
        let (image, cluster) =
            (self.snapshot.image.clone(), self.snapshot.backup.cluster_id.clone());
        if let Some(topic) = request.skip_topic.iter().find(|it| image.topic(it).is_none()) {
            return Err(format!("--skip-topic names {topic:?}, which is not in the backup"));
        }
        skip_records(&mut self.snapshot, &request.skip_topic);
        let listed = retrying(async || Verifier::of_cluster(bucket, image.lineage()).await).await;
        let mut verifier = listed.map_err(|error| format!("cannot list the objects: {error}"))?;
        let damage = damage_of(&self.snapshot, &mut verifier, request).await?;
        let Some(first) = damage.first() else { return Ok(self) };
        let why = format!(
            "the backup from {} is incomplete (missing or corrupt objects: {}). The first is of \
             {}: {}",
            shown_time(self.snapshot.backup.taken_at),
            damage.len(),
            name_of(&image, first.partition),
            first.error
        );
        if request.accept_missing {
            let losses = accept_damage(&mut self.snapshot, &damage);
            return Ok(Self { incomplete: Some(format!("{why}. {losses}")), ..self });
        }
        let mut affected: Vec<TopicId> = damage.iter().map(|it| it.partition.0).collect();
        affected.retain(|id| image.topic_names.get(id).is_some_and(|it| !is_internal(it.as_str())));
        let mut remedy = REMEDY.to_owned();
        for entry in self.entries.iter().skip_while(|it| it.key != self.snapshot.key).skip(1) {
            let read = history::unless_damaged(read(bucket, &cluster, entry).await);
            let Some(mut snapshot) = read.map_err(|error| format!("{error}. {REPAIR}"))? else {
                continue;
            };
            let digest = snapshot.digest();
            skip_records(&mut snapshot, &request.skip_topic);
            if !damage_of(&snapshot, &mut verifier, request).await?.is_empty() {
                continue;
            }
            // Such a backup is complete only because it is from before the topic had records.
            if affected.iter().any(|topic| record_bytes(&snapshot, *topic) == 0) {
                let time = shown_time(entry.taken_at);
                remedy = format!("{remedy}. To go back to before those records, pass --at {time}");
                break;
            }
            return Ok(Self { snapshot, digest, passed_over: Some(why), ..self });
        }
        Err(format!("{why}. {remedy}"))
    }

    /// Why the restore lacks records that the request asks for, if it does.
    pub(super) fn warning(&self) -> Option<String> {
        let time = shown_time(self.snapshot.backup.taken_at);
        let earlier = self.passed_over.iter().map(|why| {
            format!(
                "the earlier backup from {time} is used, and all later changes are left out, \
                 because {why}"
            )
        });
        let moved = self.moved_to.iter().map(|url| {
            format!(
                "the cluster has moved to {url}, so this store lacks all later changes. To get \
                 them, restore from there"
            )
        });
        moved
            .chain(earlier)
            .chain(self.incomplete.clone())
            .reduce(|one, other| format!("{one}. Also, {other}"))
    }

    /// What the user has to know about this backup.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if let [newest, .., oldest] = &self.entries[..] {
            let [from, to] = [oldest, newest].map(|entry| shown_time(entry.taken_at));
            let count = self.entries.len();
            notes.push(format!(
                "The store has {count} backups, from {from} to {to}. Choose one with --at TIME."
            ));
        }
        if self.snapshot.backup.cut.is_none() {
            let why = "This backup has the format of release 0.3.0. Partitions may be older than \
                       its time, and a transaction may be kept in one partition and aborted in \
                       another.";
            notes.push(why.to_owned());
        } else if !self.snapshot.is_consistent() {
            let risk = if self.snapshot.image.topic(TRANSACTION_STATE).is_some() {
                "a transaction may be kept in one partition and aborted in another"
            } else {
                "a group's offsets may be ahead of what its consumers have written"
            };
            notes.push(format!(
                "This backup is NOT a consistent cut, because a part of the \
                                cluster had failed: {risk}."
            ));
        }
        notes.extend(self.taken_over_by.iter().map(|other| {
            format!(
                "Cluster {other} has taken this cluster's objects over, and may have deleted some."
            )
        }));
        notes
    }

    /// A warning for each topic that the new cluster opens although it is incomplete.
    pub(super) fn unfinished_topics(&self) -> impl Iterator<Item = String> {
        let image = &self.snapshot.image;
        image.topics.keys().filter_map(|name| {
            let (_, id) = image.restore_source(name.as_str())?;
            Some(format!(
                "the topic {name} was still being restored, so this backup has only a part of it. \
                 Delete it in the new cluster, and repeat its gofka topic restore with --id {id}"
            ))
        })
    }

    /// What would be restored.
    pub(super) fn summary(&self) -> Summary {
        let Snapshot { image, backup, .. } = &self.snapshot;
        let topics = || image.topics.values().filter(|topic| !is_internal(topic.name.as_str()));
        let empty = topics().filter(|topic| record_bytes(&self.snapshot, topic.id) == 0);
        let behind = backup.cut.iter().flat_map(|cut| &cut.behind).min_by_key(|(_, time)| **time);
        let mut summary = Summary {
            cluster: image.cluster_id.to_string(),
            restored_from: image.bucket.origins.last().cloned(),
            taken_at: backup.taken_at,
            oldest_partition: behind.map(|(id, time)| (name_of(image, *id), *time)),
            topics: topics().count(),
            partitions: topics().map(|topic| topic.partitions.len()).sum(),
            users: image.users.keys().filter(|name| *name != NOBODY).count(),
            acls: image.acls.all().count(),
            empty_topics: empty.map(|topic| topic.name.to_string()).collect(),
            size_bytes: image.topics.values().map(|it| record_bytes(&self.snapshot, it.id)).sum(),
            download_bytes: 0,
        };
        let tiered = image.all_stored_logs().filter(|(_, log)| log.kind == StoredKind::Tiered);
        summary.download_bytes =
            summary.size_bytes - tiered.map(|(_, log)| log.record_bytes).sum::<u64>();
        summary
    }
}
