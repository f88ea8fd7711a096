//! The keeper's backups: when one is due, and what it consists of (ADR 30).
//!
//! The keeper takes a cut (`cut.rs`), has the leaders upload their partitions up to it
//! (`member.rs`), and then writes the backup and names it in the `owner` object.

mod cut;
mod member;
mod messages;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::{ConfigKey, broker_setting, key_of_broker_or_listener};
use gofka_core::ids::{NodeId, TopicId};
use gofka_core::secrets::holds_secret;
use gofka_core::time::TimestampMs;
use gofka_node::tasks::blocking;
use gofka_raft::MetadataImage;
use gofka_tiered::backup::{Backup, Cut};
use gofka_tiered::history::{self, unless_damaged};
use gofka_tiered::layout::PartitionId;
use gofka_tiered::tail::{Slice, Tail};
use gofka_tiered::topic_history::name_number;
use gofka_tiered::upload::Runtime;

use self::cut::{Inconsistency, Marks, STEP_LIMIT};
pub(super) use self::member::is_backed_up;
pub(super) use self::messages::{BackupRequest, ask_all, respond};
use self::messages::{Part, Write};
use super::connection::Settings;
use super::keeper::{BACKUP_INTERVAL_PARTS, has_changed};
use super::ownership::{self, Claim, Found};
use super::shared::Shared;
use super::snapshot::{Snapshot, name_of};
use super::state::Latest;

/// How long leaders may upload for one backup, unless half the interval is longer.
const PATIENCE_MIN: Duration = Duration::from_secs(10);
/// If no consistent cut succeeds for this long and for two intervals, the keeper backs up what it
/// can. An election ends well within this time.
const FAILING_MIN: Duration = Duration::from_secs(10);

/// Why there is no new backup.
#[derive(Debug)]
pub(super) enum Failure {
    /// The next attempt will probably succeed.
    Unsettled(String),
    /// An operator should know.
    Failed(String),
}

impl From<String> for Failure {
    fn from(why: String) -> Self {
        Self::Failed(why)
    }
}

/// Writes a backup if something has changed and half the `interval` has passed. Fails for as long
/// as the latest backup is not a consistent cut.
pub(super) async fn back_up_if_due(
    shared: &Arc<Shared>,
    interval: Duration,
) -> Result<(), Failure> {
    let result = try_if_due(shared, interval).await;
    let latest = shared.latest.lock();
    let cut = latest.snapshot.as_ref().and_then(|snapshot| snapshot.backup.cut.as_ref());
    if cut.is_none_or(|cut| cut.is_consistent) {
        return result;
    }
    let why = match result {
        Err(Failure::Unsettled(why) | Failure::Failed(why)) => Some(why),
        Ok(()) => latest.inconsistency.clone(),
    };
    let why = why.as_deref().unwrap_or("a part of the cluster was unavailable");
    Err(Failure::Failed(format!("the latest backup is not a consistent cut: {why}")))
}

async fn try_if_due(shared: &Arc<Shared>, interval: Duration) -> Result<(), Failure> {
    let _turn = shared.publish_turn.lock().await;
    if !shared.latest.lock().is_loaded {
        load(shared).await?;
    }
    let (now, image) = (shared.options.clock.monotonic(), shared.options.controller.image());
    let (nodes, has_more) = compare(shared, &image).await;
    let has_more = shared.has_records_to_erase(now) || has_more;
    let comparing = shared.clone();
    let is_current = !has_more && blocking(move || has_metadata(&comparing, image)).await;
    let (snapshot, is_early, failing_for) = {
        let latest = shared.latest.lock();
        let pause = shared.task_interval().min(interval / BACKUP_INTERVAL_PARTS);
        let is_early = latest.started_at.is_some_and(|at| now.since(at) + pause / 2 < interval / 2);
        (latest.snapshot.clone(), is_early, latest.failing_since.map(|since| now.since(since)))
    };
    if let Some(keeping) = &mut *shared.keeping.lock() {
        if let Some(it) = snapshot.filter(|it| is_current && it.is_consistent()) {
            keeping.note_published(it.image.clone(), Some(it.backup.taken_at));
            return Ok(());
        }
        keeping.changed_since.get_or_insert(now);
    }
    if is_early {
        return Ok(());
    }
    let is_overdue =
        failing_for.is_some_and(|time| time > FAILING_MIN.max(interval.saturating_mul(2)));
    match back_up(shared, &nodes, is_overdue && !is_current).await {
        Err(Failure::Unsettled(why)) => {
            shared.latest.lock().failing_since.get_or_insert(now);
            Err(if is_overdue { Failure::Failed(why) } else { Failure::Unsettled(why) })
        }
        result => result,
    }
}

/// Writes a consistent backup now. The caller has the `publish_turn`.
pub(super) async fn back_up_now(shared: &Arc<Shared>) -> Result<(), String> {
    let (nodes, _) = compare(shared, &shared.options.controller.image()).await;
    back_up(shared, &nodes, false)
        .await
        .map_err(|(Failure::Unsettled(why) | Failure::Failed(why))| why)
}

/// Writes a backup now, and fails unless it has all records of `topics`. If other partitions keep
/// preventing a consistent cut, they stay behind.
pub(super) async fn back_up_topics(shared: &Arc<Shared>, topics: &[TopicId]) -> Result<(), String> {
    const ATTEMPTS: usize = 4;
    const PAUSE: Duration = Duration::from_millis(300);
    let _turn = shared.publish_turn.lock().await;
    if shared.keeping.lock().is_none() {
        return Err("the broker that makes the backups is changing".to_owned());
    }
    for attempt in 1.. {
        let (nodes, _) = compare(shared, &shared.options.controller.image()).await;
        match back_up(shared, &nodes, attempt == ATTEMPTS).await {
            Ok(()) => break,
            Err(Failure::Unsettled(_)) if attempt < ATTEMPTS => tokio::time::sleep(PAUSE).await,
            Err(Failure::Unsettled(why) | Failure::Failed(why)) => return Err(why),
        }
    }
    let latest = shared.latest.lock();
    match latest.snapshot.as_ref().and_then(|snapshot| snapshot.backup.cut.as_ref()) {
        Some(cut) if cut.behind.keys().all(|(topic, _)| !topics.contains(topic)) => Ok(()),
        _ => Err(latest.inconsistency.clone().unwrap_or("its uploads are behind".to_owned())),
    }
}

/// Reads the `owner` object, and the backup that it names unless that is known. Claims the
/// directory if it has no owner yet, because leaders upload only after that.
async fn load(shared: &Shared) -> Result<Found, String> {
    let mut found = ownership::check_now(shared).await?;
    if found.owner.is_none() {
        Claim::announce(shared, found.claim()).await?.publish(shared, &found, None).await?;
        found = ownership::check_now(shared).await?;
    }
    let known = shared.latest.lock().snapshot.clone();
    if known.is_some_and(|known| Some(&*known.key) == found.backup()) {
        return Ok(found);
    }
    let (image, mut snapshot) = (shared.options.controller.image(), None);
    if let Some(key) = found.backup() {
        let read = Snapshot::read(shared.bucket(), &image.cluster_id, key).await;
        snapshot = unless_damaged(read).map_err(|error| shared.store_failure(&error))?;
    }
    let is_own =
        |found: &Snapshot| history::is_own(found.backup.taken_at, image.bucket.history_since);
    let mut latest = shared.latest.lock();
    let (snapshot, failing_since) = (snapshot.filter(is_own).map(Arc::new), latest.failing_since);
    *latest = Latest { snapshot, is_loaded: true, failing_since, ..Latest::default() };
    Ok(found)
}

/// Tells the leaders what the latest backup has. Returns those that respond, and whether any has
/// more records.
async fn compare(shared: &Arc<Shared>, image: &MetadataImage) -> (Vec<NodeId>, bool) {
    let snapshot = shared.latest.lock().snapshot.clone();
    let ends = |node| {
        let logs =
            snapshot.iter().flat_map(|it| it.image.all_stored_logs().map(move |(id, _)| (id, it)));
        let led = logs.filter(|(id, _)| is_led_by(image, *id, node));
        BackupRequest::Compare(led.map(|(id, snapshot)| (id, snapshot.end(id))).collect())
    };
    let nodes: Vec<NodeId> =
        image.brokers.values().filter(|it| !it.fenced).map(|it| it.id).collect();
    let mut replies = ask_all(shared, &nodes, STEP_LIMIT, ends).await;
    replies.retain(|_, reply| reply.is_ok());
    (replies.keys().copied().collect(), replies.values().flatten().any(|reply| reply.is_true))
}

fn is_led_by(image: &MetadataImage, partition: PartitionId, node: NodeId) -> bool {
    image.partition_by_id(partition).is_some_and(|partition| partition.leader == Some(node))
}

/// Whether the latest backup is intact and has what `image` says. A restart alone changes nothing,
/// so a node that was only started takes no part of the store over.
fn has_metadata(shared: &Shared, image: Arc<MetadataImage>) -> bool {
    let (snapshot, same_as) = {
        let latest = shared.latest.lock();
        let is_intact = !latest.is_lost && latest.damage.is_empty();
        (latest.snapshot.clone().filter(|_| is_intact), latest.same_as.clone())
    };
    let Some(Snapshot { backup, image: old, .. }) = snapshot.as_deref() else { return false };
    if same_as.is_some_and(|same| !has_changed(&same, &image)) {
        return true;
    }
    let is_same = backup.cut.as_ref().is_some_and(|cut| cut.settings == static_settings(shared))
        && old.trust.policy == image.trust.policy
        && old.bucket.has_taken_over == image.bucket.has_taken_over
        && old.bucket.moved_at == image.bucket.moved_at
        && image.all_stored_logs().all(|(id, log)| old.stored_log(id) == Some(log))
        && old.digest([]) == image.digest([]);
    shared.latest.lock().same_as = is_same.then_some(image);
    is_same
}

/// Writes one backup with the help of `nodes`. Unless `may_be_partial`, it must be consistent.
async fn back_up(
    shared: &Arc<Shared>,
    nodes: &[NodeId],
    may_be_partial: bool,
) -> Result<(), Failure> {
    let tolerate = |why: Option<Inconsistency>| match why {
        Some(why) if !may_be_partial => Err(Failure::Unsettled(why.to_string())),
        why => Ok(why),
    };
    let obstacle = tolerate(cut::obstacle(shared, &shared.options.controller.image(), nodes))?;
    let (started_at, found) = (shared.options.clock.monotonic(), load(shared).await?);
    let marks = cut::take(shared, nodes).await;
    let claim = Claim::announce(shared, found.claim()).await?;
    let image = &claim.image;
    let mut behind = marks.missing(shared, image);
    let split = marks.may_split_a_commit(image).then_some(Inconsistency::SplitCommit);
    let split = tolerate(obstacle.or(split))?;
    tolerate(explain(image, &behind))?;
    let previous = previous_tails(shared);
    let parts = collect(shared, (nodes, &marks), image, &previous, &mut behind).await;
    let problem = tolerate(explain(image, &behind).or(split))?;

    let (patched, mut cut) =
        assemble(shared, image, parts, (previous, behind.into_keys().collect()));
    cut.is_consistent = problem.is_none();
    let (key, backup) = write(shared, patched.clone(), marks.taken_at, Some(cut)).await?;
    claim.publish(shared, &found, Some(key.clone())).await?;
    {
        let mut latest = shared.latest.lock();
        *latest = Latest {
            snapshot: Some(Arc::new(Snapshot { key, backup, image: patched.clone() })),
            is_loaded: true,
            same_as: Some(image.clone()),
            started_at: Some(started_at),
            failing_since: latest.failing_since.filter(|_| problem.is_some()),
            inconsistency: problem.as_ref().map(ToString::to_string),
            ..Latest::default()
        };
    }
    if let Some(keeping) = &mut *shared.keeping.lock() {
        keeping.note_published(patched, Some(marks.taken_at));
    }
    compare(shared, image).await;
    Ok(())
}

fn explain(image: &MetadataImage, behind: &BTreeMap<PartitionId, String>) -> Option<Inconsistency> {
    let (id, why) = behind.first_key_value()?;
    let more =
        if behind.len() > 1 { format!(" and {} more", behind.len() - 1) } else { String::new() };
    let partitions = format!("{}{more}", name_of(image, *id));
    Some(Inconsistency::Behind { partitions, reason: why.clone() })
}

/// The intact tails of the latest backup.
fn previous_tails(shared: &Shared) -> BTreeMap<PartitionId, Tail> {
    let latest = shared.latest.lock();
    let cut = latest.snapshot.as_ref().and_then(|snapshot| snapshot.backup.cut.as_ref());
    let mut tails = cut.map(|cut| cut.tails.clone()).unwrap_or_default();
    for damage in &latest.damage {
        if !damage.error.is_refusal() {
            tails.remove(&damage.partition);
        } else if let Some(tail) = tails.get_mut(&damage.partition) {
            // The refusal may end, so a partition that cannot write a new tail keeps this one.
            tail.slices.iter_mut().for_each(Slice::expire);
        }
    }
    shared.erasure.lock().mark(&mut tails);
    tails
}

/// Has the leaders upload their partitions up to the cut. Those that fail are added to `behind`.
async fn collect(
    shared: &Arc<Shared>,
    (nodes, marks): (&[NodeId], &Marks),
    image: &MetadataImage,
    previous: &BTreeMap<PartitionId, Tail>,
    behind: &mut BTreeMap<PartitionId, String>,
) -> BTreeMap<PartitionId, Part> {
    let patience = PATIENCE_MIN.max(shared.backup_interval().unwrap_or_default() / 2);
    let timeout = shared.millis(broker_setting::REMOTE_STORAGE_TIMEOUT_MS);
    let request = |node| {
        let tails = previous.iter().filter(|(id, _)| is_led_by(image, **id, node));
        let tails = tails.map(|(id, tail)| (*id, tail.clone())).collect();
        BackupRequest::Write(Write { cut: marks.id, planned_at: image.offset, tails, patience })
    };
    let mut parts = BTreeMap::new();
    for (node, reply) in ask_all(shared, nodes, patience.saturating_add(4 * timeout), request).await
    {
        let results = match reply {
            Ok(reply) => reply.parts,
            Err(why) => {
                let all = cut::backed_up(shared, image).into_iter();
                all.map(|(id, _)| (id, Err(format!("node {node}: {why}")))).collect()
            }
        };
        for (id, result) in results.into_iter().filter(|(id, _)| is_led_by(image, *id, node)) {
            match result {
                Ok(part) => drop(parts.insert(id, part)),
                Err(why) => drop(behind.insert(id, why)),
            }
        }
    }
    parts.retain(|id, _| !behind.contains_key(id));
    parts
}

/// The metadata and the cut of a backup. The partitions that are `behind` keep their tails.
fn assemble(
    shared: &Shared,
    image: &MetadataImage,
    parts: BTreeMap<PartitionId, Part>,
    (mut previous, behind): (BTreeMap<PartitionId, Tail>, Vec<PartitionId>),
) -> (Arc<MetadataImage>, Cut) {
    let (latest, mut image) = (shared.latest.lock().snapshot.clone(), image.clone());
    let mut cut = Cut { settings: static_settings(shared), ..Cut::default() };
    cut.previous = latest.as_ref().map(|latest| latest.key.clone());
    for (id, Part { stored, tail }) in parts {
        image.set_stored_log(id, &Arc::new(stored));
        cut.tails.insert(id, tail);
    }
    for id in behind {
        let old = latest.as_ref().and_then(|latest| latest.image.stored_log(id));
        // The metadata has no stored log for a partition that has had only a tail so far.
        if let Some(old) =
            old.filter(|old| old.extents.is_empty() && image.stored_log(id).is_none())
        {
            image.set_stored_log(id, old);
        }
        let tail = previous.remove(&id).zip(image.stored_log(id));
        cut.tails.extend(tail.map(|(tail, stored)| (id, tail.after(stored))));
        cut.behind.insert(id, latest.as_ref().map_or(TimestampMs(0), |latest| latest.time_of(id)));
    }
    cut.tails.retain(|_, tail| !tail.slices.is_empty());
    (Arc::new(image), cut)
}

/// The settings that this broker was started with, except for secrets and unknown names.
fn static_settings(shared: &Shared) -> Settings {
    let mut settings = shared.options.config.fixed.0.clone();
    settings.retain(|name, value| {
        key_of_broker_or_listener(name).is_some_and(|key| !ConfigKey::is_sensitive(key))
            && !holds_secret(value)
    });
    settings
}

/// Writes the backup of `image`. Returns its key, and its content without the metadata records.
pub(super) async fn write(
    shared: &Shared,
    image: Arc<MetadataImage>,
    taken_at: TimestampMs,
    cut: Option<Cut>,
) -> Result<(String, Backup), String> {
    let has_authorizer = shared.options.config.authorizer.is_some();
    let (cluster_id, metadata_offset) = (image.cluster_id.to_string(), image.offset);
    let number = name_number(image.topics.values().map(|topic| topic.id), shared.random());
    let records = blocking(move || image.backup_records()).await;
    let backup = Backup { cluster_id, metadata_offset, taken_at, has_authorizer, records, cut };
    let written = backup.write(shared.bucket(), number).await;
    let key = written.map_err(|error| shared.store_failure(&error))?;
    Ok((key, Backup { records: Vec::new(), ..backup }))
}
