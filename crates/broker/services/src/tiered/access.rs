//! Keeps this broker and the metadata in agreement about the object store. The broker offers the
//! settings that it was started with, follows the cluster's location, and reports whether it can
//! use the store.
//!
//! It makes requests only at the start, after a failure, and before it takes partitions over.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use gofka_core::config::{BACKUP_SETTINGS, any_broker_key, broker_setting};
use gofka_core::time::MonotonicMs;
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_raft::decisions::has_partitions_to_relieve;
use gofka_raft::{BACKUP_FEATURE, ConfigResource, MetadataImage, TieringChange};
use gofka_tiered::probe;
use gofka_tiered::upload::Runtime;

use super::connection::{Settings, location_in, url_of};
use super::ownership::{self, Denied};
use super::shared::Shared;

/// How often files with credentials are read, and a store that has failed is tried.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// A single failed test does not make the broker give up its partitions.
const FAILURES_MIN: u32 = 2;

/// What the task remembers.
#[derive(Default)]
struct Access {
    problem: Option<String>,
    failures: u32,
    checked_at: Option<MonotonicMs>,
    told_ignored: bool,
    has_offered_location: bool,
    /// All write tests use one name, so one that succeeds deletes the object of a failed one.
    test_name: u64,
}

pub(super) async fn run(shared: Arc<Shared>) {
    let (controller, node) = (&shared.options.controller, shared.options.partitions.node());
    let mut images = controller.subscribe();
    let problem = controller.image().bucket.brokers.get(&node).and_then(|it| it.problem.clone());
    let mut access = Access { problem, test_name: shared.random(), ..Access::default() };
    loop {
        images.mark_unchanged();
        let now = shared.options.clock.monotonic();
        let pause = shared.task_interval().min(CHECK_INTERVAL);
        let is_due = access.checked_at.is_none_or(|at| now.since(at) >= pause);
        if is_due || !controller.image().bucket.has_location() {
            access.offer_settings(&shared).await;
        }
        shared.follow_location();
        access.report(&shared, false).await;
        if is_due {
            access.check(&shared).await;
            access.checked_at = Some(now);
        }
        if matches!(tokio::time::timeout(pause, images.changed()).await, Ok(Err(_))) {
            return;
        }
    }
}

/// Whether all brokers know that the metadata has the location of the store.
pub(super) fn is_upgraded(image: &MetadataImage) -> bool {
    image.brokers.values().all(|broker| broker.features.contains_key(BACKUP_FEATURE))
}

/// The backup settings that this broker was started with.
fn own_settings(shared: &Shared) -> Settings {
    let value = |name: &&str| {
        let value = any_broker_key(name)?.normal(shared.options.config.fixed.0.get(*name)?.clone());
        Some(((*name).to_owned(), value))
    };
    BACKUP_SETTINGS.iter().filter_map(value).collect()
}

/// A sentence for each setting that this broker was started with and that does not apply.
pub(super) fn ignored_settings(shared: &Shared, image: &MetadataImage) -> Vec<String> {
    let (own, mut ignored) = (location_in(&shared.options.config.fixed), Vec::new());
    if let Some((own, used)) = url_of(&own).zip(url_of(&image.bucket.location))
        && own != used
    {
        ignored.push(format!(
            "this node was started with remote.storage.url={own}, but the cluster uses {used}. \
             Remove the setting, or move the cluster with: gofka storage move {own}"
        ));
    }
    let present = image.configs_of(&ConfigResource::all_brokers());
    for (name, own) in own_settings(shared).into_iter().filter(|_| image.bucket.has_location()) {
        let used = present.get(&name).zip(any_broker_key(&name));
        let used = used.map(|(value, key)| key.normal(value.clone())).filter(|used| *used != own);
        ignored.extend(used.map(|used| {
            format!(
                "this node was started with {name}={own}, but the cluster-wide value {used} \
                 applies. To change it on all nodes, run: gofka config set --brokers {name}={own}"
            )
        }));
    }
    ignored
}

impl Access {
    async fn offer_settings(&mut self, shared: &Shared) {
        let image = shared.options.controller.image();
        let (mut location, mut settings) =
            (location_in(&shared.options.config.fixed), own_settings(shared));
        let present = image.configs_of(&ConfigResource::all_brokers());
        let interval = broker_setting::REMOTE_BACKUP_INTERVAL_MS.name();
        // A start never turns anything off.
        settings.retain(|name, value| {
            !present.contains_key(name) && value != "false" && (name != interval || value != "0")
        });
        let may_correct = !self.has_offered_location
            && image.is_store_unused()
            && image.bucket.location != location;
        if image.bucket.has_location() && !may_correct {
            location.clear();
        }
        if (location.is_empty() && settings.is_empty()) || !is_upgraded(&image) {
            self.has_offered_location |= image.bucket.has_location();
            return;
        }
        match shared.change(TieringChange::Adopt { location, settings }).await {
            Ok(()) => self.has_offered_location = true,
            Err(error) => log::debug!("the object store is not in the metadata: {error}"),
        }
    }

    async fn check(&mut self, shared: &Arc<Shared>) {
        let image = shared.options.controller.image();
        if image.bucket.has_location() && !std::mem::replace(&mut self.told_ignored, true) {
            for sentence in ignored_settings(shared, &image) {
                log::warn!("{sentence}");
            }
        }
        let files = [
            broker_setting::REMOTE_STORAGE_CREDENTIALS_FILE,
            broker_setting::REMOTE_STORAGE_SERVICE_ACCOUNT_FILE,
        ];
        if files.iter().any(|file| shared.options.config.value(*file).is_some()) {
            let refreshing = shared.clone();
            blocking(move || refreshing.reconnect()).await;
        }
        let has_failed = shared.has_store_failed.swap(false, Relaxed)
            || self.failures > 0
            || self.problem.is_some();
        let may_relieve = has_partitions_to_relieve(&image, shared.environment());
        let opened = shared.connection().client().map(drop);
        if !has_failed && !may_relieve && self.checked_at.is_some() && opened.is_ok() {
            return;
        }
        let is_certain = opened.is_err();
        match opened.and(test(shared, has_failed, self.test_name).await) {
            Ok(()) => {
                if self.problem.take().is_some() {
                    log::info!("this node can use the object store again");
                }
                self.failures = 0;
            }
            Err(why) => self.note_failure(why, is_certain),
        }
        shared.access_problem.lock().clone_from(&self.problem);
        self.report(shared, may_relieve && self.failures == 0).await;
    }

    fn note_failure(&mut self, why: String, is_certain: bool) {
        self.failures = self.failures.saturating_add(1);
        if !is_certain && self.failures < FAILURES_MIN {
            return;
        }
        if self.problem.is_none() {
            log::error!(
                "this node cannot use the object store, so other replicas lead its tiered and \
                 backed-up partitions where they can: {why}"
            );
        }
        self.problem = Some(why);
    }

    /// Sends a report if the metadata lacks one, if another broker waits to be accepted, or if
    /// `is_wanted`.
    async fn report(&self, shared: &Shared, is_wanted: bool) {
        let (image, node) = (shared.options.controller.image(), shared.options.partitions.node());
        let (bucket, directory) = (&image.bucket, shared.identity());
        let is_known = bucket.brokers.get(&node).is_some_and(|known| {
            known.directory == directory && known.problem.is_some() == self.problem.is_some()
        });
        let can_accept =
            bucket.accepts(node, directory) && bucket.brokers.values().any(|it| !it.is_accepted);
        if bucket.has_location() && (is_wanted || !is_known || can_accept) {
            let change = TieringChange::Access { node, directory, problem: self.problem.clone() };
            if let Err(error) = shared.change(change).await {
                log::debug!("cannot report the access to the object store: {error}");
            }
        }
    }
}

/// Reads the `owner` object. If `writes`, it also writes and deletes the small object `name`.
async fn test(shared: &Shared, writes: bool, name: u64) -> Result<(), String> {
    match ownership::check_now(shared).await {
        Err(Denied::Unusable(why)) => Err(why),
        Ok(_) if writes => {
            let (image, node) =
                (shared.options.controller.image(), shared.options.partitions.node());
            let store = shared.bucket().store();
            let written = probe::write_one(store, &image.cluster_id, node, name).await;
            written.map_err(|error| error.to_string())
        }
        Ok(_) | Err(Denied::NotOwner(_)) => Ok(()),
    }
}
