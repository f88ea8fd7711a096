//! What a broker reports about tiered storage and backups, for metrics, the console and
//! `gofka doctor`.

use std::time::Duration;

use gofka_core::config::broker_setting;
use gofka_raft::MetadataImage;
use gofka_tiered::verify::Damage;
use gofka_wire::storage::{DamagedObject, Restoring};

use super::access;
use super::shared::Shared;
use super::state::{KeeperStatus, Keeping, PartitionStatus, Progress};

/// The damaged objects that one response names.
pub(super) const DAMAGE_SHOWN: usize = 1_000;

/// One broker's view.
#[derive(Clone, Debug, Default)]
pub struct TieringStatus {
    /// `remote.storage.url`
    pub url: String,
    /// `remote.backup.interval.ms`; `None` if backups are off.
    pub backup_interval: Option<Duration>,
    /// The tiered and backed-up partitions that this broker leads, as of its last check.
    pub partitions: Vec<PartitionStatus>,
    /// The keeper's state, if this broker is the keeper.
    pub keeper: Option<KeeperStatus>,
    /// Why this cluster may not write to the store, if this broker has found that.
    pub ownership_problem: Option<String>,
    /// Why this broker cannot use the store, if it cannot.
    pub access_problem: Option<String>,
    /// The settings that this broker was started with and that do not apply.
    pub ignored_settings: Vec<String>,
    /// The number of objects that this broker knows to be missing or corrupt.
    pub damaged_count: usize,
    /// The first of them.
    pub damaged: Vec<DamagedObject>,
    /// The topics that `gofka topic restore` is filling.
    pub restoring: Vec<Restoring>,
    /// The memory that uploads, downloads and cached records take.
    pub memory_bytes: u64,
}

pub(super) fn of(shared: &Shared) -> TieringStatus {
    let (now, image) = (shared.options.clock.monotonic(), shared.options.controller.image());
    let of_partition = |progress: &Progress| PartitionStatus {
        lag: progress.due_since.front().map_or(Duration::ZERO, |(_, since)| now.since(*since)),
        ..progress.status.clone()
    };
    let of_keeper = |keeping: &Keeping| KeeperStatus {
        lag: keeping.changed_since.map_or(Duration::ZERO, |since| now.since(since)),
        ..keeping.status.clone()
    };
    let mut partitions: Vec<_> = shared.progress.lock().values().map(of_partition).collect();
    partitions.sort_unstable_by(|one, other| one.name.cmp(&other.name));
    let keeper = shared.keeping.lock().as_ref().map(of_keeper);
    let url = image.bucket.location.get(broker_setting::REMOTE_STORAGE_URL.name()).cloned();
    let own_url = || shared.options.config.text(broker_setting::REMOTE_STORAGE_URL);
    let restoring =
        image.topics.keys().filter(|name| image.restore_source(name.as_str()).is_some());
    let restoring = restoring.map(|name| Restoring {
        topic: name.to_string(),
        error: shared.fill_errors.lock().get(name).cloned(),
    });
    let (damage, restoring) = (known_damage(shared), restoring.collect());
    let ownership_problem = shared.ownership.lock().problem.clone();
    TieringStatus {
        url: url.unwrap_or_else(own_url).trim().to_owned(),
        backup_interval: shared.backup_interval(),
        partitions,
        keeper,
        ownership_problem,
        access_problem: shared.access_problem.lock().clone(),
        ignored_settings: access::ignored_settings(shared, &image),
        damaged_count: damage.len(),
        damaged: damage.iter().take(DAMAGE_SHOWN).map(|it| describe(&image, it)).collect(),
        restoring,
        memory_bytes: shared.memory_bytes(),
    }
}

fn known_damage(shared: &Shared) -> Vec<Damage> {
    let mut damage = shared.latest.lock().damage.clone();
    damage.extend(shared.scrubbed.lock().values().flat_map(|it| it.damage.iter().cloned()));
    damage.sort_unstable_by_key(|it| (it.partition, it.extent.start));
    damage
}

/// `damage`, which is in a partition of `image`, for a response.
pub(super) fn describe(image: &MetadataImage, damage: &Damage) -> DamagedObject {
    let (topic, index) = damage.partition;
    DamagedObject {
        topic: image.topic_names.get(&topic).map_or_else(|| topic.to_string(), ToString::to_string),
        partition: index.0,
        start_offset: damage.extent.start.0,
        end_offset: damage.extent.end.0,
        problem: damage.error.to_string(),
    }
}

pub(super) fn problems(shared: &Shared) -> Vec<String> {
    let access = shared.access_problem.lock().clone();
    let access = access.map(|why| format!("this node cannot use the object store: {why}"));
    let ownership = shared.ownership.lock().problem.clone();
    let damage = known_damage(shared);
    let refused = damage.iter().filter(|damage| damage.error.is_refusal()).count();
    let counts = [
        ("missing or corrupt objects", damage.len() - refused),
        ("objects that the store refuses to return", refused),
    ];
    let counts = counts.into_iter().filter(|(_, count)| *count > 0);
    let damaged = counts.map(|(what, count)| format!("{what}: {count}"));
    let failure = shared.scrubbed.lock().values().find_map(|scrubbed| scrubbed.failure.clone());
    let unchecked = failure.map(|error| format!("objects cannot be checked: {error}"));
    access.or(ownership).or(unchecked).into_iter().chain(damaged).collect()
}
