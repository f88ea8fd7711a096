//! Finds the log directories that this broker had at its previous start, and now lacks.
//!
//! A disk that is not mounted looks like a new one. Its partitions would start again at offset 0,
//! and the mount would later hide the new records. So only an operator can give up a sole replica.

use gofka_config::ServerConfig;
use gofka_core::config::{ConfigValue, broker_setting};
use gofka_core::ids::{PartitionIndex, TopicId, TopicPartition, Uuid};
use gofka_node::log;
use gofka_raft::Controller;
use gofka_storage::{LogDirs, encode_id};

use super::RunError;

/// The partitions whose logs are gone with a log directory. Fails if one had no other replica.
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

    let gone = earlier.iter().filter(|id| !present.contains(id));
    let gone: Vec<String> = gone.map(|id| encode_id(*id)).collect();
    if gone.is_empty() {
        return Ok(Vec::new());
    }

    let mut missing = Vec::new();
    let mut sole = Vec::new();
    for topic in image.topics.values() {
        for (index, partition) in (0..).map(PartitionIndex).zip(&topic.partitions) {
            let name = TopicPartition { topic: topic.name.clone(), partition: index };
            // A disk that comes back after others have gone on has an older copy.
            if partition.replicas.contains(&node) && !dirs.has_folder(&name, earlier) {
                missing.push((topic.id, index));
                if partition.replicas.len() == 1 {
                    sole.push(name);
                }
            }
        }
    }

    // Beside an offline directory, no missing log is created.
    if dirs.is_any_offline() {
        return Ok(missing);
    }

    // A member without any of its directories replaces a lost node, which needs no operator.
    let is_replacement = gone.len() == earlier.len() && !controller.is_alone();
    if !sole.is_empty() && !is_replacement {
        if !are_given_up(config, &gone) {
            return Err(refusal(&gone, &sole));
        }
        dirs.note_lost_dir();
    }

    log::error!(
        "{} of the log directories from the previous start are missing, so partitions that were \
         stored only there are recreated empty. If a disk is not mounted, stop the node, mount \
         the disk, and start the node again",
        gone.len()
    );
    Ok(missing)
}

fn are_given_up(config: &ServerConfig, ids: &[String]) -> bool {
    match config.value(broker_setting::LOG_DIRS_LOST) {
        Some(ConfigValue::List(lost)) => ids.iter().all(|id| lost.contains(id)),
        _ => false,
    }
}

fn refusal(ids: &[String], sole: &[TopicPartition]) -> RunError {
    let partitions = match sole.len() - 1 {
        0 => sole[0].to_string(),
        more => format!("{} and of {more} more partitions", sole[0]),
    };

    RunError(format!(
        "a log directory from the previous start is missing, with the only replica of \
         {partitions}. If a disk is not mounted, mount it, check log.dirs, and start the node \
         again. If its records are lost, start the node with --{}={}, which recreates those \
         partitions empty",
        broker_setting::LOG_DIRS_LOST,
        ids.join(",")
    ))
}
