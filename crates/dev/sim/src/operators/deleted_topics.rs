//! An operator deletes a topic, a producer creates it again, and the operator looks for the topics
//! that can be restored.
//!
//! **Invariant:** the search, which skips backups, finds what reading every backup finds.

use gofka_raft::{MetadataImage, NewTopic, TopicRef, decisions};
use gofka_tiered::backup::Backup;
use gofka_tiered::history;
use gofka_tiered::topic_history::{Search, Seen, Span, name_number};

use super::site::{Site, image_of};
use super::{Outside, Shortcut, done};

const TOPIC: &str = "events";

/// The number in the name of a backup of `image`.
pub(super) fn backup_number(outside: &Outside, image: &MetadataImage, random: u64) -> u64 {
    if outside.shortcut == Some(Shortcut::BackupNamesIgnoreTopics) {
        return name_number([], random);
    }
    name_number(image.topics.values().map(|topic| topic.id), random)
}

/// Creates the topic, deletes it, or does both with no backup in between.
pub(super) fn delete_or_create(outside: &Outside, site: &mut Site) -> String {
    let existed = site.image.topic(TOPIC).is_some();
    if existed {
        site.decide(|image, _| decisions::delete_topics(image, &[TopicRef::Name(TOPIC.into())]));
    }
    if !existed || outside.below(2) == 0 {
        let topics = [NewTopic { name: TOPIC.to_owned(), ..NewTopic::default() }];
        site.decide(|image, environment| {
            decisions::create_topics(image, environment, &topics, false)
        });
    }
    format!("changes {TOPIC} to {:?}", site.image.topic(TOPIC).map(|topic| topic.id))
}

/// Fails if the search in the backups of `site` misses a topic, or chooses the wrong backup.
pub(super) fn check_search(outside: &Outside, site: &Site) -> Result<(), String> {
    let bucket = outside.truth(site.store());
    let entries = done(history::list(&bucket, &site.image.cluster_id, None));
    let entries = entries.map_err(|error| error.to_string())?;
    let mut contents = Vec::new();
    let mut expected: Vec<Span> = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        let backup = done(Backup::read(&bucket, &entry.key)).map_err(|error| error.to_string())?;
        let id = image_of(&backup).topic(TOPIC).map(|topic| topic.id);
        contents.push(id.map_or(Seen::Nothing, Seen::Topic));
        match (id, expected.last_mut()) {
            (Some(id), Some(span)) if span.id == id => span.oldest = index,
            (Some(id), _) => expected.push(Span { id, newest: index, oldest: index }),
            (None, _) => {}
        }
    }
    let mut search = Search::new(&entries, site.image.bucket.history_since);
    while let Some(index) = search.next() {
        search.found(index, contents[index]);
    }
    if search.spans != expected {
        return Err(format!("the search found {:?} instead of {expected:?}", search.spans));
    }
    Ok(())
}
