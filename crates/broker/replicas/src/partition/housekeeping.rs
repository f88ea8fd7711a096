//! Background work on logs: flushes, retention, checkpoints, compaction, expiry of producers,
//! removal of deleted directories, and checks for lagging followers.
//!
//! Each job has its own task, and checkpoints one per log directory, so that a slow job delays no
//! other. `Partitions` cancels and joins them. The work runs on blocking threads, and missed runs
//! are skipped. Intervals of whole seconds are aligned, so that an idle broker wakes once for all.

use std::time::Duration;

use gofka_core::config::broker_setting;
use gofka_node::clock::timer_now;
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_storage::{CompactionRun, StorageError};
use tokio::time::Instant;

use super::lag_trend::{self, Lags};
use super::partitions::Partitions;
use super::read::Isolation;
use super::replica::Partition;

/// How often free space is looked at beside the looks of appends: a producer that waits for room
/// hears of it, and so does who watches the log.
const SPACE_INTERVAL: Duration = Duration::from_secs(1);
/// How often the logs are asked whether they have found damage that no read has reported.
const DAMAGE_INTERVAL: Duration = Duration::from_secs(1);

/// How often recovery points are written where they have moved: what was written since is read
/// whole by a start after a crash.
const RECOVERY_POINT_INTERVAL: Duration = Duration::from_secs(5);
/// How often deleted folders are looked for whose delay is over.
const PURGE_INTERVAL: Duration = Duration::from_secs(1);
/// How often what is in memory is compared once more before it is given to a client: what others
/// than this process have read from a disk may have changed there.
const TRUST_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// How often idle producers are removed while their state is close to its limit.
const EARLY_EXPIRY_INTERVAL: Duration = Duration::from_secs(5);
/// How often logs that could not be made are tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// How often followers are looked for that lag, at least twice in the time that they may.
const LAG_INTERVAL_MAX: Duration = Duration::from_secs(2);
/// Kafka takes intervals of nothing and of centuries.
const INTERVAL_MIN: Duration = Duration::from_millis(1);
const INTERVAL_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

/// Starts every task.
pub(super) fn spawn(partitions: &Partitions) {
    let start = timer_now();
    let every = |interval: Interval, work| repeat(partitions, start, interval, work);
    flush_when_due(partitions);
    report_lag_trends(partitions);
    every(|_| SPACE_INTERVAL, Work::Inline(look_at_space));
    every(|_| DAMAGE_INTERVAL, Work::Inline(Partitions::report_new_damage));
    every(|p| p.settings().replica_lag_max.min(LAG_INTERVAL_MAX) / 2, Work::Inline(look_at_lag));
    every(|p| p.settings().retention_interval, Work::Blocking(apply_retention));
    for dir in 0..partitions.dirs().count() {
        let interval = |p: &Partitions| p.settings().checkpoint_interval;
        every(interval, Work::InDirectory(checkpoint, dir));
        // What a start has found and synced is not looked at again by the next one.
        let first = partitions.clone();
        partitions.tasks().0.spawn(blocking(move || checkpoint_recovery_points(&first, dir)));
        let work = Work::InDirectory(checkpoint_recovery_points, dir);
        every(|_| RECOVERY_POINT_INTERVAL, work);
        every(
            |_| Partitions::FILES_INTERVAL,
            Work::InDirectory(Partitions::find_removed_files, dir),
        );
        every(Partitions::scrub_interval, Work::InDirectory(Partitions::scrub, dir));
    }
    every(|p| p.settings().producer_check_interval, Work::Blocking(Partitions::expire_producers));
    let expire_early =
        Work::BlockingIf(Partitions::has_many_producers, Partitions::expire_producers_early);
    every(|_| EARLY_EXPIRY_INTERVAL, expire_early);
    every(|_| PURGE_INTERVAL, Work::BlockingIf(|p| p.dirs().has_deleted(), purge));
    every(|_| TRUST_INTERVAL, Work::Blocking(let_trust_age));
    every(|_| RETRY_INTERVAL, Work::MakeFailed);
    if partitions.settings().cleaner_enabled {
        every(|p| p.millis_now(broker_setting::LOG_CLEANER_BACKOFF_MS), Work::Blocking(compact));
    }
}

/// Hands partitions to the flusher as they become due.
fn flush_when_due(partitions: &Partitions) {
    let (tasks, stop) = partitions.tasks();
    let (unsynced, stop) = (partitions.unsynced().clone(), stop.clone());
    tasks.spawn(async move {
        loop {
            let now = timer_now();
            let next = unsynced.flush_due(now, Partition::background_flush);
            let next = next.unwrap_or(now + INTERVAL_MAX);
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep_until(next) => {}
                () = unsynced.earlier() => {}
            }
        }
    });
}

fn report_lag_trends(partitions: &Partitions) {
    let (tasks, stop) = partitions.tasks();
    let partitions = partitions.clone();

    tasks.spawn(stop.clone().run_until_cancelled_owned(async move {
        let mut earlier = Lags::new();
        loop {
            tokio::time::sleep(lag_trend::INTERVAL).await;

            let (lags, now) = (lags(&partitions), partitions.now().monotonic);
            lag_trend::report(&earlier, &lags, &partitions.metrics().shortages, now);
            earlier = lags;
        }
    }));
}

fn lags(partitions: &Partitions) -> Lags {
    let mut lags = Lags::new();
    if partitions.applied().borrow().brokers.len() < 2 {
        return lags;
    }

    for partition in partitions.snapshot().here().filter(|partition| !partition.leads()) {
        if let Some(lag @ 1..) = partition.lacks() {
            lags.insert(partition.name().clone(), lag);
        }
    }
    lags
}

/// Tries again where a log could not be made: the disk may have room by now.
async fn make_failed(partitions: &Partitions) {
    if partitions.snapshot().has_failed() {
        let image = partitions.applied().borrow().clone();
        partitions.apply(image).await;
    }
}

type Interval = fn(&Partitions) -> Duration;

#[derive(Clone, Copy)]
enum Work {
    /// Short; done by the task itself.
    Inline(fn(&Partitions)),
    /// Waits for the disk.
    Blocking(fn(&Partitions)),
    /// The same, if the first function finds anything to do.
    BlockingIf(fn(&Partitions) -> bool, fn(&Partitions)),
    /// Follows the metadata once more.
    MakeFailed,
    /// Waits for the disk of one log directory, and for no other.
    InDirectory(fn(&Partitions, usize), usize),
}

/// Does `work` again and again, `interval` after it was done last; whole seconds count from the
/// second since `start` in which it was. An interval that changes holds from that moment on.
fn repeat(partitions: &Partitions, start: Instant, interval: Interval, work: Work) {
    let (tasks, stop) = partitions.tasks();
    let (partitions, stop) = (partitions.clone(), stop.clone());
    let mut images = partitions.applied();
    tasks.spawn(async move {
        let mut last = start;
        loop {
            let wait = interval(&partitions).clamp(INTERVAL_MIN, INTERVAL_MAX);
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep_until(last + wait) => {}
                changed = images.changed() => if changed.is_ok() { continue } else { return },
            }
            match work {
                Work::Inline(work) => work(&partitions),
                Work::MakeFailed => make_failed(&partitions).await,
                Work::BlockingIf(is_needed, _) if !is_needed(&partitions) => {}
                Work::Blocking(work) | Work::BlockingIf(_, work) => {
                    let partitions = partitions.clone();
                    blocking(move || work(&partitions)).await;
                }
                Work::InDirectory(work, dir) => {
                    let partitions = partitions.clone();
                    blocking(move || work(&partitions, dir)).await;
                }
            }
            last = timer_now();
            if wait.subsec_nanos() == 0 {
                last = start + Duration::from_secs((last - start).as_secs());
            }
        }
    });
}

pub(super) fn apply_retention(partitions: &Partitions) {
    let now = partitions.now().wall;
    for partition in partitions.snapshot().here() {
        if stopping(partitions) {
            return;
        }
        // What a full disk keeps from the one, the other may make room for.
        let rolled = partition.log().roll_if_old(now).map(drop);
        let up_to = partition.high_watermark();
        let removed = partition.trimming(|log| log.apply_retention(now, up_to)).map(drop);
        let tiering = partition.config().tiering;
        let tiered = tiering.map_or(Ok(()), |it| partition.apply_local_retention(&it, now));
        for done in [rolled, removed, tiered] {
            match done {
                // The log tells what it removes, or was deleted since it was looked up.
                Ok(()) | Err(StorageError::Closed) => {}
                Err(error) => {
                    log::error!(
                        partition = %partition.name(), %error,
                        "could not apply log retention"
                    );
                }
            }
        }
    }
}

fn checkpoint(partitions: &Partitions, dir: usize) {
    let dirs = partitions.dirs();
    if let Err(error) = dirs.checkpoint(dir, |name| partitions.high_watermark_of(name)) {
        log::error!(%error, "could not write the checkpoint files");
    }
}

fn checkpoint_recovery_points(partitions: &Partitions, dir: usize) {
    match partitions.dirs().checkpoint_recovery_points(dir) {
        Err(error) if !error.is_transient() => {
            log::error!(%error, "could not write the recovery point checkpoint");
        }
        // A full disk was logged when it was met.
        _ => {}
    }
    if let Err(error) = partitions.dirs().summarize(dir, partitions.now().wall) {
        log::warn!(%error, "could not summarize the idle logs, so the next start may be slower");
    }
}

fn look_at_space(partitions: &Partitions) {
    partitions.dirs().look_at_space();
    if partitions.dirs().is_any_offline() {
        // Nobody may have written to its logs since.
        partitions.unavailable_replicas().wake();
    }
}

fn look_at_lag(partitions: &Partitions) {
    let now = partitions.now().monotonic;
    for partition in partitions.unsettled().take() {
        if partitions.must_keep_isr(&partition) || partition.has_busy_followers(now) {
            partitions.unsettled().add(&partition);
        } else {
            partition.tell_time(now);
        }
    }
}

fn let_trust_age(partitions: &Partitions) {
    partitions.snapshot().here().for_each(|partition| partition.log().expire_verified_ranges());
}

fn purge(partitions: &Partitions) {
    partitions.dirs().purge_deleted(partitions.now().monotonic, || stopping(partitions));
}

pub(super) fn compact(partitions: &Partitions) {
    for partition in partitions.snapshot().compacted() {
        if stopping(partitions) {
            return;
        }
        compact_one(partitions, partition);
    }
}

fn compact_one(partitions: &Partitions, partition: &Partition) {
    // Only what is sealed is compacted, and nobody may write to the log any more. What keeps it
    // from being sealed, retention tells.
    let _ = partition.log().roll_if_old(partitions.now().wall);
    let up_to = partition.readable_end(Isolation::ReadCommitted);
    let per_second = || {
        partitions
            .number_now(broker_setting::LOG_CLEANER_IO_MAX_BYTES_PER_SECOND)
            .unwrap_or(f64::MAX)
    };
    let now = || partitions.now().monotonic;
    let started = partitions.now().wall;
    if partitions.has_lagging_replica(partition) {
        partition.log().keep_tombstones_until(started);
    }
    let run = CompactionRun {
        now: started,
        up_to,
        map_bytes: partitions.cleaner_map_bytes(),
        pace: &|bytes, wanted| partitions.cleaner_throttle().pass(bytes, per_second(), now, wanted),
    };
    match partition.trimming(|log| partitions.dirs().compact(log, &run)) {
        // Deleted since it was looked up.
        Ok(None) | Err(StorageError::Closed) => {}
        Ok(Some(outcome)) => log::info!(
            partition = %partition.name(),
            before = outcome.bytes_before,
            after = outcome.bytes_after,
            "compacted"
        ),
        Err(error) => {
            log::error!(partition = %partition.name(), %error, "compaction failed");
            partition.suspect(&error);
        }
    }
}

fn stopping(partitions: &Partitions) -> bool {
    partitions.tasks().1.is_cancelled()
}
