//! The topics in which two images differ.

use std::cmp::Ordering;
use std::sync::Arc;

use super::{MetadataImage, TopicImage};

/// What has happened to the topics since an earlier image.
#[derive(Debug, Default)]
pub struct TopicChanges<'a> {
    /// Those that are gone, even if a new topic has their name.
    pub deleted: Vec<&'a Arc<TopicImage>>,
    /// Those that are new, or whose partitions may differ.
    pub changed: Vec<&'a Arc<TopicImage>>,
}

impl MetadataImage {
    /// Compares with `earlier`. A topic that both images share costs one comparison of pointers.
    pub fn topic_changes<'a>(&'a self, earlier: &'a Self) -> TopicChanges<'a> {
        let mut changes = TopicChanges::default();
        if Arc::ptr_eq(&self.topics, &earlier.topics) {
            return changes;
        }
        let [mut old, mut new] = [earlier, self].map(|image| image.topics.values().peekable());
        while let (Some(before), Some(after)) = (old.peek().copied(), new.peek().copied()) {
            let is_shared = Arc::ptr_eq(before, after);
            match if is_shared { Ordering::Equal } else { before.name.cmp(&after.name) } {
                Ordering::Less => changes.deleted.extend(old.next()),
                Ordering::Greater => changes.changed.extend(new.next()),
                Ordering::Equal => {
                    changes
                        .deleted
                        .extend(old.next().filter(|_| !is_shared && before.id != after.id));
                    changes.changed.extend(new.next().filter(|_| !is_shared));
                }
            }
        }
        changes.deleted.extend(old);
        changes.changed.extend(new);
        changes
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::{TopicId, TopicName, Uuid};

    use super::*;

    #[test]
    fn shared_topics_are_skipped_and_a_replaced_topic_is_deleted_and_new() {
        let topic = |name, id| {
            let (id, name) = (TopicId(Uuid::from_u128(id)), TopicName::new(name));
            Arc::new(TopicImage { id, name, partitions: <_>::default() })
        };
        let image = |topics: [Arc<TopicImage>; 5]| {
            let topics = Arc::new(topics.map(|topic| (topic.name.clone(), topic)).into());
            MetadataImage { topics, ..MetadataImage::default() }
        };
        let shared = topic("c", 3);
        let old =
            image([topic("a", 1), shared.clone(), topic("d", 4), topic("e", 5), topic("f", 6)]);
        let new = image([topic("b", 2), shared, topic("d", 4), topic("e", 7), topic("g", 8)]);
        let ids = |topics: &[&Arc<TopicImage>]| -> Vec<u128> {
            topics.iter().map(|topic| topic.id.0.as_u128()).collect()
        };
        let TopicChanges { deleted, changed } = new.topic_changes(&old);
        assert_eq!((ids(&deleted), ids(&changed)), (vec![1, 5, 6], vec![2, 4, 7, 8]));
    }
}
