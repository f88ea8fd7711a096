//! The checks of queues for `gofka doctor`: settings that can lose jobs, and topics that a queue
//! keeps from expiring.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_client::blocking::Client;
use gofka_client::{Offsets, name_of};

use super::create::compacted_dead_letters;
use super::overview::Queue;
use super::settings::{
    DEAD_LETTERS, ISOLATION, TAKES_DEAD_LETTERS, TopicRetention, WAITS_FOR, quoted,
};
use crate::groups::{shares, unread};
use crate::{Result, clock, configs, list};

/// The number of queues, and a warning for each finding.
pub fn warnings(client: &mut Client) -> Result<(usize, Vec<String>)> {
    let queues = Queue::all(client)?;
    let mut warnings = Vec::new();
    let mut retentions = BTreeMap::new();
    let topics = client.topics(None)?;
    let names: Vec<&str> = topics.iter().map(name_of).collect();

    for queue in &queues {
        let group = &queue.group;
        if queue.settings.own(ISOLATION).is_none() {
            warnings.push(format!(
                "queue {group} runs the jobs of aborted transactions; to leave them out, run gofka \
                 config set --group {} {ISOLATION}=read_committed",
                quoted(group)
            ));
        }

        if queue.topics().is_empty() {
            warnings.push(format!(
                "queue {group} has not begun to read a topic, so its depth and the retention of \
                 its jobs are unknown; run gofka queue create {} TOPIC",
                quoted(group)
            ));
        }
        if let Some(name) = queue.settings.own(DEAD_LETTERS).filter(|name| !names.contains(name)) {
            warnings.push(format!(
                "the dead-letter topic {name} of queue {group} does not exist, so failed jobs stay \
                 unfinished; run gofka topic create {} -c {TAKES_DEAD_LETTERS}=true -c \
                 retention.ms=-1",
                quoted(name)
            ));
        }
        if let Some(name) = queue.settings.own(DEAD_LETTERS) {
            warnings.extend(compacted_dead_letters(client, name));
        }

        for topic in queue.topics() {
            if !retentions.contains_key(topic) {
                retentions.insert(topic, TopicRetention::read(client, topic)?);
            }
            warnings.extend(retentions[topic].risks(group, topic));
        }
    }

    let mut waiting = configs::values_of_topics(client, &names, WAITS_FOR)?;
    waiting.retain(|_, queues| !queues.is_empty());
    for topic in waiting.keys() {
        let known = retentions.remove(topic.as_str());
        let retention = known.map_or_else(|| TopicRetention::read(client, topic), Ok)?;
        for group in retention.queues.iter().flatten() {
            warnings.extend(held_back(client, topic, &retention, group)?);
        }
    }
    Ok((queues.len(), warnings))
}

/// A warning if `group` keeps records of `topic` beyond its `retention.ms`.
fn held_back(
    client: &mut Client,
    topic: &str,
    retention: &TopicRetention,
    group: &str,
) -> Result<Option<String>> {
    let Some(limit_ms) = retention.ms else { return Ok(None) };
    let starts = shares::starts(client, group)?;
    let name = quoted(group);

    let mut unfinished: Offsets = starts.offsets;
    unfinished.retain(|(name, _), _| name == topic);
    if unfinished.is_empty() {
        return Ok(Some(format!(
            "no record of topic {topic} expires, because it waits for group {group}, which has \
             not begun to read it; run gofka queue create {name} {topic}, or gofka queue delete \
             {name} if you do not need the queue"
        )));
    }

    unfinished.retain(|partition, _| starts.lags.get(partition).is_some_and(|lag| *lag > 0));
    let times = unread::next_timestamps(client, &unfinished)?;
    let oldest = times.into_values().map(|time| time.0).filter(|ms| *ms >= 0).min();
    let age_ms = oldest.map_or(0, |ms| clock::now().0 - ms);

    Ok((age_ms > limit_ms).then(|| {
        format!(
            "queue {group} keeps topic {topic} beyond its retention.ms, with an unfinished job \
             that is {} old; see gofka queue list, and gofka queue jobs {name}",
            list::duration(Duration::from_secs(age_ms as u64 / 1_000))
        )
    }))
}
