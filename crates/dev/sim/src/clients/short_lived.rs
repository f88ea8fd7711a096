//! A group that repeatedly commits an offset and is deleted, so soon only its tombstones remain.

use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};
use gofka_core::topic_name::CONSUMER_OFFSETS;
use gofka_groups::group::command::{Commit, MemberOf, OffsetToCommit};
use gofka_groups::group::{Command, Generation, GroupId, MemberId};

use super::{Client, View, pause};
use crate::messages::Message;
use crate::node::{Cx, home};

pub(crate) struct ShortLived {
    view: View,
    is_finishing: bool,
}

impl ShortLived {
    pub(crate) fn new(view: View) -> Self {
        Self { view, is_finishing: false }
    }
}

fn commit(group: GroupId, offset: i64) -> Command {
    let offset = OffsetToCommit {
        offset: Offset(offset),
        leader_epoch: LeaderEpoch::NONE,
        metadata: None,
        committed_at: None,
        topic_id: TopicId::NONE,
    };
    let (member, generation) = (MemberId::new(""), Generation::NONE);
    Command::Commit(Commit {
        member: MemberOf { group, member, instance: None, generation },
        transaction: None,
        knows_member_epochs: true,
        retention_ms: None,
        topics: vec![(TopicName::new(CONSUMER_OFFSETS), vec![(PartitionIndex(0), offset)])],
    })
}

impl Client for ShortLived {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        self.view.look(cx);
        let group = GroupId::new(["here", "there and gone"][cx.random.below(2) as usize]);
        let home = home(self.view.image(), CONSUMER_OFFSETS, group.as_str());
        let leader = home.and_then(|home| Some((home, self.view.leader(home)?.0)));
        if let Some((home, leader)) = leader.filter(|_| !self.is_finishing) {
            let command = match cx.random.below(2) {
                0 => Command::DeleteGroup(group),
                _ => commit(group, cx.random.below(1000) as i64),
            };
            let call = cx.call();
            cx.send(leader, Message::Group(call, home, Box::new(command)));
        }
        pause(cx, 1_000);
    }

    fn receive(&mut self, _cx: &mut Cx<'_>, message: Message) {
        if let Message::Metadata(image) = message {
            self.view.learn(image);
        }
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }

    fn unfinished(&self) -> Option<String> {
        None
    }
}
