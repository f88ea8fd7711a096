//! The cluster with the mirror: the controller's real decisions, and models of logs and groups.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use gofka_auth::authorizer::Acl;
use gofka_core::config::StaticConfig;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, Offset, TopicId, Uuid};
use gofka_mirror::groups::GroupOffsets;
use gofka_mirror::local_state::View;
use gofka_mirror::{Change, Command, Definition, Patterns};
use gofka_raft::decisions::{self, Decision, Environment};
use gofka_raft::record::MetadataRecord;
use gofka_raft::{BrokerImage, MIRROR_FEATURE, MIRROR_LEVEL_MAX, MetadataImage, NewTopic};

use super::source::{Source, Topic};

const MIRROR: &str = "old";

#[derive(Clone, Copy, Debug)]
pub(super) struct Commit {
    offset: Offset,
    /// A client of this cluster has made it.
    is_own: bool,
}

#[derive(Default)]
pub(super) struct Target {
    pub(super) image: MetadataImage,
    /// The part of the source's topic that each copy has.
    logs: BTreeMap<TopicId, Topic>,
    pub(super) commits: BTreeMap<(String, TopicId), Commit>,
    ids: AtomicU64,
}

impl Target {
    pub(super) fn new() -> Self {
        let mut target = Self::default();
        target.replay(&MetadataRecord::RegisterBroker(BrokerImage {
            id: NodeId(0),
            epoch: 0,
            incarnation: Uuid::nil(),
            endpoints: Vec::new(),
            rack: None,
            features: [(MIRROR_FEATURE.to_owned(), (0, MIRROR_LEVEL_MAX))].into(),
            log_dirs: vec![Uuid::max()],
            fenced: false,
            in_controlled_shutdown: false,
        }));
        let definition = Definition {
            topics: Patterns::of(["*"]),
            groups: Patterns::of(["*"]),
            copies_acls: true,
            copies_schemas: true,
            memory: 1 << 30,
            ..Definition::default()
        };
        target.command(Command::Create(definition.into()));
        target
    }

    fn replay(&mut self, record: &MetadataRecord) {
        self.image.replay(record).expect("a decision fits its image");
    }

    fn new_id(&self) -> Uuid {
        Uuid::from_u64_pair(1, self.ids.fetch_add(1, Ordering::Relaxed))
    }

    fn decide<T>(
        &mut self,
        decide: impl FnOnce(&MetadataImage, Environment<'_>) -> Decision<T>,
    ) -> T {
        let new_id = &|| self.new_id();
        let fixed = StaticConfig::default();
        let environment = Environment::new(NodeId(0), &fixed, new_id);
        let decision = decide(&self.image, environment);
        for record in &decision.records {
            self.replay(record);
        }
        decision.answer
    }

    pub(super) fn change(&mut self, change: &Change) -> Result<Vec<String>, ApiError> {
        self.decide(|image, environment| {
            decisions::change_mirror(image, environment, MIRROR, change)
        })
    }

    /// The controller may refuse it.
    pub(super) fn command(&mut self, command: Command) {
        drop(self.change(&Change::Command(command)));
    }

    pub(super) fn view(&self) -> View {
        self.image.mirror_view(MIRROR, true)
    }

    pub(super) fn log(&self, topic: &str) -> Option<Topic> {
        self.logs.get(&self.image.topic(topic)?.id).copied()
    }

    pub(super) fn offset(&self, group: &str, topic: &str) -> Option<Offset> {
        Some(self.commits.get(&(group.to_owned(), self.image.topic(topic)?.id))?.offset)
    }

    /// Copies up to `records` of each running copy.
    pub(super) fn fetch(&mut self, source: &Source, records: i64) {
        let copies = self.view().copies;
        for name in source.topics.keys() {
            let Some((theirs, copy)) = source.fetch(name).zip(copies.get(*name)) else { continue };
            if copy.state.follows() && copy.source_id == theirs.id {
                let end = self.logs.get(&copy.id).map_or(Offset::ZERO, |log| log.end);
                let end = end.plus(records).min(theirs.end);
                let open = theirs.open.filter(|first| *first < end);
                self.logs.insert(copy.id, Topic { id: theirs.id, end, open });
            }
        }
    }

    /// As in the coordinators, only a consumer group knows who has made a commit.
    pub(super) fn store(&mut self, group: &GroupOffsets) -> Result<(), ErrorCode> {
        let copies = self.view().copies;
        let mut result = Ok(());
        for (topic, _, offset, _) in &group.offsets {
            let copy = copies.get(topic).filter(|copy| copy.state.follows());
            let key = (group.group.clone(), copy.ok_or(ErrorCode::UnknownTopicOrPartition)?.id);
            if !group.is_share && self.commits.get(&key).is_some_and(|commit| commit.is_own) {
                result = Err(ErrorCode::NonEmptyGroup);
            } else {
                self.commits.insert(key, Commit { offset: *offset, is_own: false });
            }
        }
        result
    }

    /// A client reads all of `topic` in `group`, and creates the topic if it may.
    pub(super) fn consume(&mut self, group: &str, topic: &str) {
        let new = [NewTopic { name: topic.to_owned(), partitions: Some(1), ..NewTopic::default() }];
        self.decide(|image, environment| decisions::create_topics(image, environment, &new, false));
        if let Some((found, log)) = self.image.topic(topic).zip(self.log(topic)) {
            self.commits
                .insert((group.to_owned(), found.id), Commit { offset: log.end, is_own: true });
        }
    }

    pub(super) fn delete(&mut self, topic: &str) {
        if let Some(id) = self.image.topic(topic).map(|topic| topic.id) {
            self.replay(&MetadataRecord::RemoveTopic { id });
        }
    }

    pub(super) fn grant(&mut self, acl: Acl) {
        if !self.image.acls.contains(&acl) {
            self.replay(&MetadataRecord::Acl { id: self.new_id(), acl });
        }
    }

    pub(super) fn revoke(&mut self, acl: &Acl) {
        let found = self.image.acls.all().find(|(_, stored)| *stored == acl).map(|(id, _)| id);
        if let Some(id) = found {
            self.replay(&MetadataRecord::RemoveAcl { id });
        }
    }
}
