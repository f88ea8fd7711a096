//! `kafka-get-offsets`.

use std::ops::Range;

use gofka_admin::{Result, fail, offsets};
use gofka_client::name_of;

use super::connection::connect;
use super::flags::{Flags, Tool, number};
use super::java::TopicPattern;
use crate::output::print;
use crate::{Stop, say};

pub(super) const TOOL: Tool = Tool {
    name: "kafka-get-offsets",
    instead: "gofka topic describe",
    flags: "topic= partitions= topic-partitions= time= exclude-internal-topics",
    run,
};

fn run(mut flags: Flags) -> Result<(), Stop> {
    let rules = rules(&mut flags)?;
    let timestamp = match flags.value("time")?.as_deref() {
        None | Some("latest") => -1,
        Some("earliest") => -2,
        Some("max-timestamp") => -3,
        Some("earliest-local") => -4,
        Some("latest-tiered") => -5,
        Some(other) => match other.parse() {
            Ok(timestamp @ -5..) => timestamp,
            _ => return Err(flags.unsupported(&format!("--time {other}")).into()),
        },
    };
    let with_internal = !flags.switch("exclude-internal-topics");
    let mut client = connect(flags)?;
    let mut topics = client.topics(None)?;
    for topic in &mut topics {
        let mut ranges = Vec::new();
        for (pattern, range) in &rules {
            if (with_internal || !topic.is_internal) && pattern.matches(name_of(topic))? {
                ranges.push(range);
            }
        }
        topic.partitions.retain(|partition| {
            ranges.iter().any(|range| range.contains(&partition.partition_index))
        });
        for offline in topic.partitions.iter().filter(|partition| partition.leader_id.0 < 0) {
            let index = offline.partition_index;
            say(&format!("gofka: skipped {}:{index}, which has no leader", name_of(topic)));
        }
    }
    topics.retain(|topic| !topic.partitions.is_empty());
    if topics.is_empty() {
        return fail!("no partition matches these flags; gofka topic list shows the topics");
    }
    let found = offsets::at_timestamp(&mut client, &offsets::led(&topics), timestamp)?;
    // Kafka sorts by this text, so partition 10 comes before partition 2.
    let mut lines = std::collections::BTreeMap::new();
    for ((topic, index), offset) in found.into_iter().filter(|(_, offset)| *offset >= 0) {
        lines.insert(format!("{topic}-{index}"), format!("{topic}:{index}:{offset}"));
    }
    lines.values().try_for_each(|line| print(line))
}

/// A partition is selected if one of these rules matches it.
fn rules(flags: &mut Flags) -> Result<Vec<(TopicPattern, Range<i32>)>> {
    let mut rules = Vec::new();
    if let Some(list) = flags.value("topic-partitions")? {
        for rule in list.split(',') {
            let (topic, partitions) = rule.split_once(':').unwrap_or((rule, ""));
            let pattern = TopicPattern::new(if topic.is_empty() { ".*" } else { topic })?;
            rules.push((pattern, range("topic-partitions", partitions)?));
        }
    } else {
        let topic = flags.value("topic")?;
        let partitions = flags.value("partitions")?.unwrap_or_default();
        for index in partitions.trim_end_matches(',').split(',') {
            rules.push((
                TopicPattern::new(topic.as_deref().unwrap_or(".*"))?,
                range("partitions", index)?,
            ));
        }
    }
    Ok(rules)
}

/// Reads `N` or `START-END`. The end is exclusive, and each number is optional.
fn range(flag: &str, text: &str) -> Result<Range<i32>> {
    if !text.is_empty() && !text.contains('-') {
        let index: i32 = number(flag, text)?;
        return Ok(index..index.saturating_add(1));
    }
    let (start, end) = text.split_once('-').unwrap_or_default();
    let start = if start.is_empty() { 0 } else { number(flag, start)? };
    Ok(start..if end.is_empty() { i32::MAX } else { number(flag, end)? })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn fuzzed_partition_lists_give_one_rule_for_each_item() {
        fuzz(&["a:1,b:2-5", "a:-3,b:4-,c"], |input| {
            let text = str::from_utf8(input).ok()?;
            let mut flags = Flags::parse(&TOOL, &[format!("--topic-partitions={text}")]).ok()?;
            let rules = rules(&mut flags).ok()?;
            assert_eq!(rules.len(), text.split(',').count());
            assert!(rules.iter().all(|(_, range)| range.start >= 0));
            Some(())
        });
    }
}
