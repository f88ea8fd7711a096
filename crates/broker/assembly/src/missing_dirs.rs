//! Finds the log directories that this broker had at its previous start, and now lacks.
//!
//! A disk that is not mounted looks like a new one. Its partitions would start again empty, and the
//! mount would later hide their new records. So only an operator can give up a partition's only
//! complete replica.

use gofka_config::ServerConfig;
use gofka_core::config::broker_setting;
use gofka_core::ids::{NodeId, PartitionIndex, TopicId, TopicPartition, Uuid};
use gofka_core::topic_name::CONSUMER_OFFSETS;
use gofka_node::log;
use gofka_raft::{Controller, MetadataImage, PartitionImage};
use gofka_storage::{LogDirs, encode_id};

use super::RunError;

/// A replica that is in none of the directories from the previous start.
struct MissingReplica {
    topic_id: TopicId,
    name: TopicPartition,
    /// The partition has no other replica.
    is_sole: bool,
    /// No other replica is known to have all acknowledged records.
    is_needed: bool,
    /// A disk that was away at the previous start has an older log of it.
    has_older_log: bool,
}

/// The partitions whose logs are gone with a log directory. Fails if records may be lost.
pub(super) fn check(
    config: &ServerConfig,
    controller: &Controller,
    dirs: &LogDirs,
) -> Result<Vec<(TopicId, PartitionIndex)>, RunError> {
    let image = controller.image();
    let node = controller.node();
    let present: Vec<Uuid> = dirs.describe().iter().map(|dir| dir.id).collect();
    let earlier = image.brokers.get(&node).map(|broker| broker.log_dirs.as_slice());
    let earlier = earlier.unwrap_or_default();

    let given_up = config.list(broker_setting::LOG_DIRS_LOST);
    if present.iter().any(|id| given_up.contains(&encode_id(*id))) {
        log::warn!(
            "log.dirs.lost names a directory that is in use, so the node would start without it: \
             remove that setting"
        );
    }

    let gone = earlier.iter().filter(|id| !present.contains(id));
    let gone: Vec<String> = gone.map(|id| encode_id(*id)).collect();
    if gone.is_empty() {
        return Ok(Vec::new());
    }

    let mut missing = missing_replicas(&image, node, dirs, earlier, &present);
    let partitions = missing.iter().map(|replica| (replica.topic_id, replica.name.partition));
    let partitions: Vec<_> = partitions.collect();

    // Beside an offline directory, no missing log is created.
    if dirs.is_any_offline() {
        return Ok(partitions);
    }

    // A member without any of its directories replaces a lost node, which needs no operator.
    let is_replacement = gone.len() == earlier.len() && !controller.is_alone();
    if is_replacement {
        missing.retain(|replica| replica.is_sole && replica.has_older_log);
    } else {
        missing.retain(|replica| replica.is_needed);
    }

    if missing.is_empty() {
        log::warn!(
            directories = gone.len(),
            replicas = partitions.len(),
            "log directories from the previous start are missing, and so are their replicas. If a \
             disk is not mounted, stop the node, mount the disk, and start the node again"
        );
    } else if gone.iter().all(|id| given_up.contains(id)) {
        log::error!(
            replicas = missing.len(),
            "the node continues without the directories of log.dirs.lost, and any records that \
             only they had are lost; you can remove that setting"
        );
        dirs.note_lost_dir();
    } else {
        return Err(refusal(dirs, earlier, &gone, &missing));
    }
    Ok(partitions)
}

fn missing_replicas(
    image: &MetadataImage,
    node: NodeId,
    dirs: &LogDirs,
    earlier: &[Uuid],
    present: &[Uuid],
) -> Vec<MissingReplica> {
    let mut missing = Vec::new();

    for topic in image.topics.values() {
        for (index, partition) in (0..).map(PartitionIndex).zip(&topic.partitions) {
            let name = TopicPartition { topic: topic.name.clone(), partition: index };
            if !partition.replicas.contains(&node) || dirs.has_folder(&name, earlier) {
                continue;
            }

            let is_sole = partition.replicas.len() == 1;
            missing.push(MissingReplica {
                topic_id: topic.id,
                is_sole,
                is_needed: is_sole || is_last_in_sync(partition, node),
                has_older_log: dirs.has_folder(&name, present),
                name,
            });
        }
    }
    missing
}

fn is_last_in_sync(partition: &PartitionImage, node: NodeId) -> bool {
    let mut complete = [partition.isr.as_slice(), &partition.elr].concat();
    if complete.is_empty() {
        complete.clone_from(&partition.last_known_elr);
    }
    complete == [node]
}

fn refusal(
    dirs: &LogDirs,
    earlier: &[Uuid],
    gone: &[String],
    needed: &[MissingReplica],
) -> RunError {
    let new = dirs.describe().into_iter().filter(|dir| !earlier.contains(&dir.id));
    let new: Vec<String> = new.map(|dir| dir.path.display().to_string()).collect();
    let advice = if new.is_empty() {
        "Add it to log.dirs again, and move its replicas before you remove it".to_owned()
    } else {
        format!("Check that the right disk is mounted for {}", new.join(" and "))
    };

    // A user knows their own topics better than the internal ones.
    let example = needed.iter().min_by_key(|replica| replica.name.topic.as_str().starts_with('_'));
    let example = example.map(|replica| replica.name.to_string()).unwrap_or_default();
    let others = match needed.len() - 1 {
        0 => String::new(),
        count => format!(" and of {count} more"),
    };

    let has_offsets = needed.iter().any(|replica| replica.name.topic.as_str() == CONSUMER_OFFSETS);
    let offsets =
        if has_offsets { ", including any offsets that groups have committed" } else { "" };

    let alternative = if needed.iter().any(|replica| replica.has_older_log) {
        format!(
            "Only if its meta.properties was damaged or rewritten, replace that file's \
             directory.id with the line directory.id={}. Otherwise the disk has an older replica, \
             which lacks the newest records. To use the older replica, and give up the newest \
             records",
            gone.join(" or directory.id=")
        )
    } else {
        "To give up its records".to_owned()
    };

    RunError(format!(
        "a log directory from the previous start is missing, with the only in-sync replica of \
         {example}{others}{offsets}. {advice}. {alternative}, start the node with --{}={}",
        broker_setting::LOG_DIRS_LOST,
        gone.join(",")
    ))
}
