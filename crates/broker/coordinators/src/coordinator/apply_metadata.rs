//! Applies the metadata: the broker has a shard for each partition that it leads of the
//! coordinator's topic, and the shards forget topics that were deleted.
//!
//! One task, which sees an image once the partitions of the image can be used.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use gofka_core::ids::{LeaderEpoch, PartitionIndex, TopicId, TopicName, TopicPartition};
use gofka_node::log;
use gofka_raft::MetadataImage;
use tokio::sync::watch;

use super::shard::ShardRuntime;
use super::{CoordinatorType, Inner, load};

/// The pause before a shard that failed is loaded again, so that a lasting failure costs little.
const RELOAD_PAUSE: Duration = Duration::from_millis(200);

/// The pause after a log could not be loaded.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Applies each image until the coordinator stops.
pub(super) async fn run<C: CoordinatorType>(
    inner: Arc<Inner<C>>,
    mut images: watch::Receiver<Arc<MetadataImage>>,
) {
    let mut last: Option<Arc<MetadataImage>> = None;
    loop {
        let image = images.borrow_and_update().clone();
        reconcile(&inner, &image);
        if let Some(last) = last.replace(image.clone()) {
            forget_deleted_topics(&inner, &last, &image);
        }
        tokio::select! {
            () = inner.shared.stop.cancelled() => return,
            changed = images.changed() => if changed.is_err() {
                return;
            },
            () = inner.shared.reload.notified() => tokio::time::sleep(RELOAD_PAUSE).await,
        }
    }
}

/// Brings the shards into line with `image`. Also called where the topic was just made.
pub(super) fn reconcile<C: CoordinatorType>(inner: &Arc<Inner<C>>, image: &Arc<MetadataImage>) {
    let mut shards = inner.shards.write();
    // Where the topic was just made, its image may be newer than the one that the task has now.
    if inner.shared.stop.is_cancelled() || image.offset < shards.image {
        return;
    }
    shards.image = image.offset;
    let shards = &mut shards.by_partition;
    let topic = C::topic_in(image);
    let partitions = topic.map(|topic| topic.partitions.as_slice()).unwrap_or_default();
    let count = i32::try_from(partitions.len()).unwrap_or(i32::MAX);
    inner.partition_count.store(count, Ordering::Release);
    let mut led = Vec::new();
    for (index, partition) in (0..).map(PartitionIndex).zip(partitions) {
        if partition.leader == Some(inner.options.node) {
            led.push((index, partition.leader_epoch));
        }
    }
    let options = &inner.options;
    let config = image.topic_config(C::TOPIC, options.node, &options.fixed);
    let message_bytes_max = config.max_message_bytes;
    shards.retain(|index, shard| {
        let stays = led.contains(&(*index, shard.epoch()))
            && shard.message_bytes_max() == message_bytes_max
            && !shard.is_stopped();
        if !stays {
            shard.stop();
        }
        stays
    });
    for (index, epoch) in led {
        if !shards.contains_key(&index)
            && let Some(shard) = begin(inner, index, epoch, message_bytes_max)
        {
            shards.insert(index, shard);
        }
    }
    // Before a new shard can be asked anything.
    if let Some(follow) = C::follow(&inner.shared.reporter, image) {
        let now = options.clock.now();
        for shard in shards.values() {
            shard.command(now, follow.clone());
        }
    }
}

/// Begins to load a shard; one without records is in service at once.
fn begin<C: CoordinatorType>(
    inner: &Arc<Inner<C>>,
    index: PartitionIndex,
    epoch: LeaderEpoch,
    message_bytes_max: u32,
) -> Option<Arc<ShardRuntime<C>>> {
    let name = TopicPartition { topic: TopicName::new(C::TOPIC), partition: index };
    let partition = inner.options.partitions.get(&name).ok()?;
    // A batch has a header, too, and its record a key.
    let record_bytes_max = (message_bytes_max as usize).saturating_sub(RECORD_ROOM);
    let options = &inner.options;
    let image = options.controller.image();
    let layers = image.broker_layers(options.node, &options.fixed);
    let limits = Arc::new(C::limits(&layers, record_bytes_max));
    let log = partition.log();
    let is_blank = log.log_end_offset() == log.log_start_offset();
    let now = options.clock.now();
    let shard = ShardRuntime::new(
        partition.clone(),
        epoch,
        now.monotonic,
        message_bytes_max,
        inner.shared.clone(),
    );
    if is_blank {
        shard.activate(C::new(limits), now);
        return Some(shard);
    }
    let (loading, inner) = (shard.clone(), inner.clone());
    // A repair can take long, and must not keep new groups out of other shards.
    let log_bytes = if log.is_damaged() { 0 } else { log.size_bytes() as usize };
    let expected = inner.shared.state_budget.expect(log_bytes * STATE_PER_LOG_BYTE);
    let tasks = inner.shared.tasks.clone();
    tasks.spawn(async move {
        tokio::select! {
            () = inner.shared.stop.cancelled() => {}
            loaded = load::load(partition.clone(), limits) => match loaded {
                Ok(loaded) => {
                    loading.activate(loaded, inner.options.clock.now());
                    log::debug!(partition = %name, "loaded the coordinator state");
                }
                Err(error) => {
                    log::error!(
                        partition = %name, %error,
                        "could not load the coordinator state; retrying"
                    );
                    drop(expected);
                    loading.stop();
                    let pause = tokio::time::timeout(RETRY_PAUSE, load::end_of_damage(&partition));
                    inner.shared.stop.run_until_cancelled(pause).await;
                    inner.shared.reload.notify_one();
                }
            }
        }
    });
    Some(shard)
}

const RECORD_ROOM: usize = 1024;
/// The worst case: a group with one offset takes 3 kB of memory, and about 120 bytes of the log.
const STATE_PER_LOG_BYTE: usize = 25;

/// Has the shards forget what they keep of deleted topics. A topic that is made anew under the same
/// name has another id.
fn forget_deleted_topics<C: CoordinatorType>(
    inner: &Inner<C>,
    old: &MetadataImage,
    new: &MetadataImage,
) {
    let deleted = new.topic_changes(old).deleted.into_iter();
    let gone: Vec<(TopicName, TopicId)> = deleted.map(|it| (it.name.clone(), it.id)).collect();
    if gone.is_empty() {
        return;
    }
    let Some(forget) = C::forget(gone) else { return };
    let now = inner.options.clock.now();
    for shard in inner.all_shards() {
        shard.command(now, forget.clone());
    }
}
