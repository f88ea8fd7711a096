//! No task of a streams group is given out before its internal topics are there, the changelog with
//! a partition for each of the source.

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::plan::{CHANGELOG_TOPIC, REPARTITION_TOPIC, SOURCE_TOPIC};

pub(super) struct TopicsBeforeTasks;

impl Invariant for TopicsBeforeTasks {
    fn name(&self) -> &'static str {
        "no task before its topics"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Holds { client, tasks, .. } = fact else { return Ok(()) };
        let topics = [SOURCE_TOPIC, CHANGELOG_TOPIC, REPARTITION_TOPIC];
        let counts = topics.map(|topic| history.partitions(topic));
        let [source, changelog, _] = counts;
        holds(tasks.is_empty() || (!counts.contains(&0) && changelog == source), || {
            format!("{client} has tasks while {topics:?} have {counts:?} partitions")
        })
    }
}
