//! The second step of a cut-over, on each leader: ends the copied log with its seal.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_mirror::State;
use gofka_mirror::cut_over::seal;
use gofka_node::tasks::blocking;

use super::copier::{Led, led};
use super::copy::open_transactions;
use super::run::Run;

const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn run(run: Arc<Run>) {
    let mut images = run.options.partitions.applied();
    loop {
        let image = images.borrow_and_update().clone();
        let mut led = led(&run, &image, |topic| matches!(topic.state, State::Sealing(_)));
        {
            let mut sealed = run.sealed.lock();
            if led.is_empty() {
                sealed.clear();
            }
            led.retain(|(it, epoch, _)| sealed.get(&it.id()).is_none_or(|(at, _)| at != epoch));
        }
        let own = run.clone();
        if !led.is_empty() && !blocking(move || seal_all(&own, &led)).await {
            tokio::time::sleep(RETRY_PAUSE).await;
        } else if images.changed().await.is_err() {
            return;
        }
    }
}

/// Returns whether all are sealed. Waits for the disk.
fn seal_all(run: &Run, led: &[Led]) -> bool {
    // No later fetch would raise the log start offsets again after a crash.
    let dirs = run.options.partitions.dirs();
    let mut numbers: Vec<_> = led.iter().map(|(it, ..)| dirs.number_of(it.log())).collect();
    numbers.sort_unstable();
    numbers.dedup();
    let mut is_done = true;
    numbers.retain(|number| dirs.checkpoint_log_starts(*number).is_ok());
    for one in led {
        let end =
            numbers.contains(&dirs.number_of(one.0.log())).then(|| seal_one(run, one)).flatten();
        is_done &= end.is_some();
        run.sealed.lock().extend(end.map(|end| (one.0.id(), (one.1, end))));
    }
    is_done
}

fn seal_one(run: &Run, (partition, epoch, topic): &Led) -> Option<Offset> {
    let State::Sealing(epochs) = &topic.state else { return None };
    let copied = epochs.get(partition.id().1.0 as usize).unwrap_or(epoch);
    // In this order: if a client can have appended since, the seal does not fit the log.
    let end = partition.log().log_end_offset();
    // Until a follower has fetched in this epoch, it may have more of the source's batches from an
    // earlier leader, and could lead with them. An empty seal is committed without that fetch.
    if partition.ask_leader(|leader| leader.kept_by_followers(end) < end) == Some(true) {
        return None;
    }
    let batches = seal(end, &open_transactions(partition), *copied, *epoch, run.now());
    partition.config().read_only?;
    partition.append_numbered(run.options.partitions.dirs(), &batches, *epoch, run.now()).ok()
}
