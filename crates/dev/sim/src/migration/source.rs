//! A model of a source cluster, and of what it reveals to the mirror's user.

use std::collections::{BTreeMap, BTreeSet};

use gofka_auth::authorizer::{Acl, Operation, PatternType, Permission, ResourceType};
use gofka_core::ids::{LeaderEpoch, Offset, TopicId, Uuid};
use gofka_mirror::source_state::{
    FoundTopic, OpenTransaction, Position, Settings, SourceAcls, SourceGroups, SourceState, Unread,
};

pub(super) const GROUP: &str = "billing";
pub(super) const QUEUE: &str = "jobs";

/// What the mirror's user may not do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Denial {
    Describe(&'static str),
    Read(&'static str),
    DescribeConfigs(&'static str),
    Groups,
    Acls,
}

/// It has one partition.
#[derive(Clone, Copy, Debug)]
pub(super) struct Topic {
    pub(super) id: TopicId,
    pub(super) end: Offset,
    /// The first offset of an open transaction.
    pub(super) open: Option<Offset>,
}

#[derive(Debug, Default)]
pub(super) struct Source {
    pub(super) topics: BTreeMap<&'static str, Topic>,
    /// By group and topic.
    pub(super) offsets: BTreeMap<(&'static str, &'static str), Offset>,
    pub(super) queue_settings: Settings,
    pub(super) acls: BTreeSet<Acl>,
    pub(super) denials: BTreeSet<Denial>,
    pub(super) is_down: bool,
    topics_created: u128,
}

/// Lets the user that has the name of `topic` write to it.
pub(super) fn write_acl(topic: &str) -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        resource_name: topic.to_owned(),
        principal: format!("User:{topic}"),
        host: "*".to_owned(),
        operation: Operation::Write,
        permission: Permission::Allow,
    }
}

impl Source {
    /// Creates the topic if it does not exist.
    pub(super) fn produce(&mut self, name: &'static str, records: i64) -> &mut Topic {
        let topic = self.topics.entry(name).or_insert_with(|| {
            self.topics_created += 1;
            Topic {
                id: TopicId(Uuid::from_u128(self.topics_created)),
                end: Offset::ZERO,
                open: None,
            }
        });
        topic.end = topic.end.plus(records);
        topic
    }

    pub(super) fn begin_transaction(&mut self, name: &'static str) {
        let topic = self.produce(name, 2);
        topic.open.get_or_insert(topic.end.plus(-2));
    }

    pub(super) fn commit_transactions(&mut self) {
        for topic in self.topics.values_mut() {
            if topic.open.take().is_some() {
                topic.end = topic.end.plus(1);
            }
        }
    }

    pub(super) fn delete(&mut self, name: &str) {
        self.topics.remove(name);
        self.offsets.retain(|(_, topic), _| *topic != name);
    }

    pub(super) fn describe(&self, name: &str) -> Option<Topic> {
        let (name, topic) = self.topics.get_key_value(name)?;
        (!self.is_down && !self.denials.contains(&Denial::Describe(name))).then_some(*topic)
    }

    pub(super) fn fetch(&self, name: &'static str) -> Option<Topic> {
        self.describe(name).filter(|_| !self.denials.contains(&Denial::Read(name)))
    }

    fn unless<T>(&self, denial: Denial, value: T) -> Result<T, Unread> {
        if self.denials.contains(&denial) {
            Err(Unread::permanent("it is denied"))
        } else {
            Ok(value)
        }
    }

    pub(super) fn read(&self) -> SourceState {
        let mut topics = BTreeMap::new();
        for (name, topic) in &self.topics {
            let open = topic.open.map(|first_offset| OpenTransaction {
                name: "payments".to_owned(),
                partition: 0,
                first_offset,
            });
            let offsets = Offset::ZERO..topic.end;
            let found = FoundTopic {
                id: topic.id,
                epochs: vec![LeaderEpoch(0)],
                settings: self.unless(Denial::DescribeConfigs(name), Settings::new()),
                is_readable: self.fetch(name).is_some(),
                offsets: Ok(vec![offsets]),
                transactions: open.into_iter().collect(),
            };
            topics.insert((*name).to_owned(), self.unless(Denial::Describe(name), found));
        }
        let mut groups = SourceGroups::default();
        for ((name, topic), offset) in &self.offsets {
            let group = groups.found.entry((*name).to_owned()).or_default();
            group.is_share = *name == QUEUE;
            let position = Position { offset: *offset, ..Position::default() };
            group.positions.entry((*topic).to_owned()).or_default().insert(0, position);
        }
        if !self.queue_settings.is_empty() {
            groups.settings.insert(QUEUE.to_owned(), Ok(self.queue_settings.clone()));
        }
        let acls = SourceAcls {
            own: self.acls.clone(),
            is_empty: self.acls.is_empty(),
            ..SourceAcls::default()
        };
        SourceState {
            topics,
            hidden_topics: BTreeSet::new(),
            groups: self.unless(Denial::Groups, groups),
            acls: self.unless(Denial::Acls, Some(acls)),
            quotas: None,
            notes: Vec::new(),
        }
    }
}
