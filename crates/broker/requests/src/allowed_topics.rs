//! Caches the topics that ACLs allow a connection to read and write, until the metadata changes.
//!
//! Used by `authorization.rs`: every produce and fetch request is authorized, and a search among
//! 10,000 ACLs costs a third of such a request.

use std::collections::HashSet;
use std::sync::{Arc, Weak};

use gofka_auth::authorizer::Operation;
use gofka_core::topic_name;
use gofka_raft::MetadataImage;
use parking_lot::Mutex;

/// The cache size for each of the two operations. Further topics need an ACL search every time.
const TOPICS_MAX: usize = 64;

/// The cache of one connection, whose principal and address do not change.
#[derive(Debug, Default)]
pub struct AllowedTopics(Mutex<Option<Box<Known>>>);

#[derive(Debug)]
struct Known {
    /// The image that the decisions are based on. The weak reference keeps no metadata alive, but
    /// prevents another image from reusing the memory address.
    image: Weak<MetadataImage>,
    read: HashSet<Box<str>>,
    written: HashSet<Box<str>>,
}

impl AllowedTopics {
    /// Whether `image` allows `operation` on `topic`. Calls `decide` on a cache miss.
    pub fn has(
        &self,
        image: &Arc<MetadataImage>,
        operation: Operation,
        topic: &str,
        decide: impl FnOnce() -> bool,
    ) -> bool {
        if !matches!(operation, Operation::Read | Operation::Write) {
            return decide();
        }
        let mut known = self.0.lock();
        known.take_if(|known| known.image.as_ptr() != Arc::as_ptr(image));
        let known = known.get_or_insert_with(|| {
            let (read, written) = (HashSet::new(), HashSet::new());
            Box::new(Known { image: Arc::downgrade(image), read, written })
        });
        let topics =
            if operation == Operation::Read { &mut known.read } else { &mut known.written };
        if topics.contains(topic) {
            return true;
        }
        let is_allowed = decide();
        // A name in a request may be far longer than a valid topic name.
        if is_allowed && topics.len() < TOPICS_MAX && topic_name::check(topic).is_ok() {
            topics.insert(topic.into());
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_allowed_holds_for_that_operation_topic_and_image_alone() {
        let (allowed, image) = (AllowedTopics::default(), Arc::default());
        assert!(allowed.has(&image, Operation::Write, "a", || true));
        assert!(allowed.has(&image, Operation::Write, "a", || unreachable!()));
        for (operation, topic) in
            [(Operation::Read, "a"), (Operation::Delete, "a"), (Operation::Write, "b")]
        {
            assert!(!allowed.has(&image, operation, topic, || false));
            assert!(!allowed.has(&image, operation, topic, || false));
        }
        drop(image);
        assert!(!allowed.has(&Arc::default(), Operation::Write, "a", || false));
    }

    #[test]
    fn few_and_short_names_are_kept() {
        let (allowed, image) = (AllowedTopics::default(), Arc::default());
        let is_kept = |topic: &str| {
            assert!(allowed.has(&image, Operation::Read, topic, || true));
            allowed.has(&image, Operation::Read, topic, || false)
        };
        assert!(!is_kept(&"a".repeat(250)));
        assert_eq!((0..100).filter(|number| is_kept(&number.to_string())).count(), TOPICS_MAX);
    }
}
