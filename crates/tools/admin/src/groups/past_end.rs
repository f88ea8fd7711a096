//! Groups whose position is past the end of a partition, as after an unclean election.
//!
//! Such a group has a lag of 0, and skips the next records that are written.

use gofka_client::{Offsets, PartitionName};

use crate::queue::settings::quoted;

/// The result of a check of many groups.
#[derive(Debug, Default)]
pub struct PastEnds {
    pub found: Vec<PastEnd>,
    /// The error of the first group that could not be checked.
    pub why_incomplete: Option<String>,
}

/// A group's position in one partition.
#[derive(Debug)]
pub struct PastEnd {
    group: String,
    partition: PartitionName,
    position: i64,
    end: i64,
}

impl PastEnd {
    /// Compares `positions` with `ends`. If the partitions accept writes, the ends must have been
    /// read after the positions.
    pub(super) fn find(group: &str, positions: &Offsets, ends: &Offsets) -> Vec<Self> {
        let mut found = Vec::new();

        for (partition, &position) in positions {
            if let Some(&end) = ends.get(partition)
                && position > end
            {
                let partition = partition.clone();
                found.push(Self { group: group.to_owned(), partition, position, end });
            }
        }
        found
    }

    pub fn partition(&self) -> &PartitionName {
        &self.partition
    }

    /// The warning if the end is the first lost offset.
    pub fn warning_at_loss(&self) -> String {
        self.warning_with(&self.end.to_string())
    }

    /// The warning at a later time. A reset to the current end would skip what was written since.
    pub fn warning(&self) -> String {
        let warning = self.warning_with("POSITION");
        format!("{warning}, with a time before the loss, or the first lost offset")
    }

    fn warning_with(&self, target: &str) -> String {
        let Self { group, partition: (topic, index), position, end } = self;

        format!(
            "group {group} is at offset {position} of {topic}-{index}, past its end at {end}, so \
             the group can skip new records; stop its members, and run gofka group reset {} \
             --topic={topic} -p {index} --to {target}",
            quoted(group)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_position_above_a_known_end_is_reported() {
        let offsets = |values: &[i64]| -> Offsets {
            (0..).map(|index| ("orders".to_owned(), index)).zip(values.iter().copied()).collect()
        };

        let found = PastEnd::find("my app", &offsets(&[9, 10, 11, 12]), &offsets(&[10, 10, 10]));
        let [found] = &found[..] else { panic!("{found:?}") };
        let command = "gofka group reset 'my app' --topic=orders -p 2 --to";
        assert!(found.warning_at_loss().ends_with(&format!("{command} 10")), "{found:?}");
        assert!(found.warning().contains(&format!("{command} POSITION")), "{found:?}");
    }
}
