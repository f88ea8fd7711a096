//! How a member of the classic protocol gets its partitions: it revokes all of them and joins, and
//! the leader assigns them. Both use the embedded consumer protocol, version 0.

use bytes::{BufMut, Bytes};
use gofka_core::ids::PartitionIndex;
use gofka_groups::group::command::{Join, Leave, LeavingMember, Protocol, Sync};
use gofka_groups::group::reply::JoinReply;
use gofka_groups::group::{Command, MemberId};

use super::{Member, Phase, REBALANCE_MS, SESSION_MS};
use crate::messages::PartitionId;
use crate::node::Cx;

/// No data of an assignor's own.
const END: [u8; 4] = (-1_i32).to_be_bytes();

impl Member {
    /// How subscriptions and assignments begin: the version, and a list of one topic.
    fn head(&self) -> Vec<u8> {
        let mut head = vec![0, 0, 0, 0, 0, 1];
        head.put_i16(self.topic.as_str().len() as i16);
        head.put_slice(self.topic.as_str().as_bytes());
        head
    }

    pub(super) fn join(&self, cx: &Cx<'_>) -> Command {
        let metadata = [&self.head()[..], &END].concat().into();
        Command::Join(Join {
            group: self.group(),
            member: self.id.clone(),
            instance: None,
            protocol_type: "consumer".into(),
            protocols: vec![Protocol { name: "range".into(), metadata }],
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            client_id: self.number.to_string().into(),
            client_host: "/".into(),
            reason: None,
            knows_member_id_required: true,
            knows_skip_assignment: true,
            fresh: cx.numbers.id(),
        })
    }

    /// The leader gives the partitions to the members in turn.
    pub(super) fn joined(&mut self, joined: JoinReply) {
        self.generation = joined.generation;
        let partitions = self.view.partitions(self.topic.as_str());
        let count = joined.members.len();
        let share = |(at, member): (usize, MemberId)| {
            let own = partitions.iter().skip(at).step_by(count);
            let mut assignment = self.head();
            assignment.put_i32(own.len() as i32);
            assignment.extend(own.flat_map(|partition| partition.index.0.to_be_bytes()).chain(END));
            (member, Bytes::from(assignment))
        };
        let members = joined.members.into_iter().map(|other| other.member);
        self.phase = Phase::Sync(members.enumerate().map(share).collect());
    }

    pub(super) fn sync(&self, assignments: Vec<(MemberId, Bytes)>) -> Command {
        let member = self.myself();
        Command::Sync(Sync { member, protocol_type: None, protocol_name: None, assignments })
    }

    pub(super) fn partitions(&mut self, assignment: &[u8]) -> Vec<PartitionId> {
        let numbers = assignment.get(self.head().len() + size_of::<i32>()..).unwrap_or_default();
        let numbers = numbers.as_chunks().0.iter().copied().map(i32::from_be_bytes);
        let given: Vec<_> = numbers.map(PartitionIndex).collect();
        let all = self.view.partitions(self.topic.as_str());
        all.into_iter().filter(|partition| given.contains(&partition.index)).collect()
    }

    pub(super) fn leave(&self) -> Command {
        let leaver = LeavingMember { member: self.id.clone(), instance: None, reason: None };
        Command::Leave(Leave { group: self.group(), members: vec![leaver] })
    }
}
