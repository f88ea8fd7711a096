//! Subscriptions by regular expression: which topics each member's expression resolves to.
//!
//! The broker matches topics outside the shard, with the permissions of the requesting member. The
//! group stores one topic list per expression, with every topic that any member may see; the topics
//! hidden from each member are tracked separately. A member is assumed to see a topic until its
//! next heartbeat shows otherwise, which is before it could receive an assignment for that topic.

use std::collections::BTreeSet;
use std::sync::Arc;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{Offset, TopicName};

use super::decider::{Decider, TopicVisibility};
use crate::collect_tree::CollectTree as _;
use crate::group::types::command::Matched;
use crate::group::types::ids::MemberId;
use crate::group::types::record::{ConsumerRecord, ResolvedPattern, Subscription};

impl<'a> Decider<'a> {
    /// Whether `pattern` has to be resolved again for this member.
    pub(super) fn needs_match(&self, id: &MemberId, pattern: &str) -> bool {
        let holds = |it: &TopicVisibility| {
            *it.pattern == *pattern && it.version >= self.cluster.names_version()
        };
        !pattern.is_empty() && !self.live.sights.get(id).is_some_and(holds)
    }

    /// A member's topics, named or matched. A topic that is both appears twice.
    pub(super) fn topics_of(
        &self,
        id: &MemberId,
        subscription: &'a Subscription,
    ) -> impl Iterator<Item = &'a TopicName> {
        subscription.topics.iter().chain(self.matched_for(id, &subscription.pattern))
    }

    fn matched_for(&self, id: &MemberId, pattern: &str) -> impl Iterator<Item = &'a TopicName> {
        let hidden = self.live.sights.get(id).map(|sight| &sight.hidden);
        let all = self.group.patterns.get(pattern).into_iter().flat_map(|it| &it.topics);
        all.filter(move |topic| hidden.is_none_or(|hidden| !hidden.contains(*topic)))
    }

    /// Applies the topics `matched` for the member `id`, previously `former`. Returns whether this
    /// changes the topics of any member.
    pub(super) fn update_sight(
        &mut self,
        (former, id): (&MemberId, &MemberId),
        pattern: &Arc<str>,
        matched: Option<&Matched>,
    ) -> Result<bool, ApiError> {
        if pattern.is_empty() {
            self.live.sights.remove(former);
            return Ok(false);
        }
        let Some(Matched { version, topics: seen, .. }) = matched else { return Ok(false) };
        let stored = self.group.patterns.get(pattern).map(|resolved| &resolved.topics);
        let unseen = stored.into_iter().flatten().filter(|topic| !seen.contains(*topic));
        let hidden: BTreeSet<TopicName> = unseen
            .filter(|topic| self.another_sees(former, pattern, topic))
            .cloned()
            .collect_tree();
        let topics: BTreeSet<TopicName> = seen.union(&hidden).cloned().collect_tree();
        let is_changed = !self.matched_for(former, pattern).eq(seen);
        if stored != Some(&topics) {
            let has_more = stored.is_none_or(|stored| !topics.is_subset(stored));
            let resolved = ResolvedPattern { topics, version: *version, at: self.now.wall };
            let record = ConsumerRecord::Pattern(pattern.clone(), Some(resolved));
            if !self.fits(&record) {
                let text = format!(
                    "The regular expression matches {} topics, and their names together exceed \
                     max.message.bytes of __consumer_offsets",
                    seen.len()
                );
                return Err(ApiError::new(ErrorCode::InvalidRequest, text));
            }
            self.record(record);
            // It is not yet known which other members may see these topics.
            for sight in
                self.live.sights.values_mut().filter(|it| has_more && it.pattern == *pattern)
            {
                sight.version = Offset::NONE;
            }
        }
        self.live.sights.remove(former);
        let sight = TopicVisibility { pattern: pattern.clone(), version: *version, hidden };
        self.live.sights.insert(id.clone(), sight);
        Ok(is_changed)
    }

    /// Whether `topic` exists and is not known to be hidden from all other members with `pattern`.
    fn another_sees(&self, but: &MemberId, pattern: &str, topic: &TopicName) -> bool {
        let sees = |id| self.live.sights.get(id).is_none_or(|it| !it.hidden.contains(topic));
        let mut members = self.group.members.iter();
        self.cluster.topic(topic).is_some()
            && members.any(|(id, it)| id != but && *it.subscription.pattern == *pattern && sees(id))
    }
}
