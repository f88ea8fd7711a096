//! Streams groups (KIP-1071): the tasks of their members, and the partitions that these read.
//!
//! Called by `members.rs`. A task is identified by a subtopology ID and a partition number, and
//! reads that partition of each source topic of the subtopology.

use std::collections::BTreeMap;

use gofka_client::blocking::Client;
use gofka_client::name_of;
use gofka_wire::messages::streams_group_describe::{self as wire, DescribedGroup};
use gofka_wire::messages::streams_group_heartbeat::TaskIds;
use kafka_protocol::messages::TopicName;

use super::members::{Described, Member};
use crate::Result;

/// The columns for [`Member::tasks`].
pub(crate) const TASKS: [&str; 3] = ["active_tasks", "standby_tasks", "warmup_tasks"];

/// The topics that each subtopology reads, by its id.
type Sources<'a> = BTreeMap<&'a str, Vec<&'a TopicName>>;

pub(super) fn described(client: &mut Client, found: &DescribedGroup) -> Result<Described> {
    let subtopologies = || found.topology.iter().flat_map(|it| it.subtopologies.iter().flatten());
    let repartitions = |of: &wire::Subtopology| -> Vec<String> {
        of.repartition_source_topics.iter().map(|it| it.name.as_str().to_owned()).collect()
    };
    let sources = subtopologies().map(|it| {
        let own = it.repartition_source_topics.iter().map(|topic| &topic.name);
        (it.subtopology_id.as_str(), it.source_topics.iter().chain(own).collect())
    });
    let sources: Sources<'_> = sources.collect();
    // There are as many tasks as the largest of their sources has partitions.
    let mut sizes = BTreeMap::new();
    if sources.values().any(|topics| topics.len() > 1) {
        let topics = client.topics(None)?;
        sizes.extend(topics.iter().map(|it| (name_of(it).to_owned(), it.partitions.len() as i32)));
    }
    let members = found.members.iter().map(|it| member(it, &sources, &sizes));
    let repartitions = subtopologies().flat_map(repartitions).collect();
    Ok(Described { repartitions, ..Described::new(&found.group_state, members) })
}

fn member(found: &wire::Member, sources: &Sources<'_>, sizes: &BTreeMap<String, i32>) -> Member {
    let wire::Assignment { active_tasks, standby_tasks, warmup_tasks } = &found.assignment;
    let mut partitions = Vec::new();
    for (subtopology, index) in each(active_tasks) {
        let topics = sources.get(subtopology).into_iter().flatten().map(|name| name.as_str());
        let has_it = |name: &&str| sizes.get(*name).is_none_or(|size| index < *size);
        partitions.extend(topics.filter(has_it).map(|name| (name.to_owned(), index)));
    }
    partitions.sort();
    // The same format as in the application's log.
    let named = |tasks| each(tasks).map(|(id, index)| format!("{id}_{index}")).collect();
    Member {
        tasks: Some([named(active_tasks), named(standby_tasks), named(warmup_tasks)]),
        ..Member::new(&found.member_id, &found.client_id, &found.client_host, partitions)
    }
}

/// Subtopology and number of each task, in order.
fn each(tasks: &[TaskIds]) -> impl Iterator<Item = (&str, i32)> {
    let mut all = Vec::new();
    for ids in tasks {
        all.extend(ids.partitions.iter().map(|index| (ids.subtopology_id.as_str(), *index)));
    }
    all.sort_unstable();
    all.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gofka_client::{text, topic};

    #[test]
    fn active_tasks_read_those_partitions_of_their_sources_that_exist() {
        let tasks = |id, partitions| vec![TaskIds { subtopology_id: text(id), partitions }];
        let assignment = wire::Assignment {
            active_tasks: tasks("0", vec![2, 0]),
            standby_tasks: tasks("0", vec![1]),
            warmup_tasks: Vec::new(),
        };
        let (large, small) = (topic("large"), topic("small"));
        let sources = [("0", vec![&large, &small])].into();
        let sizes = [("large".to_owned(), 3), ("small".to_owned(), 2)].into();
        let found = member(&wire::Member { assignment, ..Default::default() }, &sources, &sizes);
        let read = found.partitions.iter().map(|(name, index)| format!("{name}-{index}"));
        assert_eq!(read.collect::<Vec<_>>(), ["large-0", "large-2", "small-0"]);
        assert_eq!(found.tasks.unwrap().map(|tasks| tasks.join(",")), ["0_0,0_2", "0_1", ""]);
    }
}
