//! Who may commit, fetch and delete a consumer group's offsets, and how long they are kept.

use super::*;

impl Group {
    fn commit_of(&self, member: &str, epoch: i32, partition: i32) -> Commit {
        let mut commit = commit(member_of(&MemberId::new(member), epoch), TOPIC, 5);
        let (index, offset) = &mut commit.topics[0].1[0];
        (*index, offset.topic_id) = (PartitionIndex(partition), self.partition(partition).topic);
        commit
    }

    fn commit(&mut self, member: &str, epoch: i32, partition: i32) -> ErrorCode {
        match self.world.ask(Command::Commit(self.commit_of(member, epoch, partition))) {
            Reply::Commit(outcome) => outcome.err().unwrap_or(ErrorCode::None),
            other => panic!("no reply to a commit but {other:?}"),
        }
    }
}

#[test]
fn an_earlier_epoch_holds_for_what_the_member_had_by_then_and_has_still() {
    let (mut group, mut one) = (Group::new(1), consumer("a"));
    group.beat(&mut one);
    group.make_topic(TOPIC, 2);
    group.beat(&mut one);
    group.restart();
    let (taken, stale) = (ErrorCode::None, ErrorCode::StaleMemberEpoch);
    for (epoch, partition, expected) in
        [(1, 0, stale), (2, 0, taken), (3, 0, taken), (4, 0, stale), (2, 1, stale), (3, 1, taken)]
    {
        assert_eq!(group.commit("a", epoch, partition), expected, "{epoch} {partition}");
    }
    group.settle(&mut [&mut consumer("b"), &mut one]);
    assert_eq!(indexes(&one.owned), [0]);
    assert_eq!((group.commit("a", 3, 0), group.commit("a", 3, 1)), (taken, stale));
}

#[test]
fn outsiders_commit_only_to_an_empty_group_and_members_only_with_version_9() {
    let (mut group, mut one) = (Group::new(1), consumer("a"));
    group.beat(&mut one);
    assert_eq!(group.commit("", -1, 0), ErrorCode::UnknownMemberId);
    let old = Commit { knows_member_epochs: false, ..group.commit_of("a", 2, 0) };
    let refused = Reply::Commit(Err(ErrorCode::UnsupportedVersion));
    assert_eq!(group.world.ask(Command::Commit(old)), refused);
    group.leave(&one, -1);
    assert_eq!(group.commit("", -1, 0), ErrorCode::None);
}

#[test]
fn a_member_that_fetches_has_to_be_in_its_epoch() {
    let mut group = Group::new(1);
    group.beat(&mut consumer("a"));
    for (member, epoch, expected) in [
        ("a", 2, Reply::Fetch(Vec::new())),
        ("a", 1, Reply::Unavailable(ErrorCode::StaleMemberEpoch)),
        ("b", 2, Reply::Unavailable(ErrorCode::UnknownMemberId)),
    ] {
        let member = Some((MemberId::new(member), Generation(epoch)));
        let fetch =
            Fetch { group: GroupId::new(GROUP), member, topics: None, require_stable: true };
        assert_eq!(group.world.ask(Command::Fetch(fetch)), expected);
    }
}

#[test]
fn offsets_are_kept_for_their_time_after_the_last_member_has_left() {
    let settings = GroupSettings { offsets_retention_ms: 10_000, ..GroupSettings::default() };
    let (mut group, mut one) = (Group::with(settings, 1), consumer("a"));
    group.beat(&mut one);
    group.commit("a", 2, 0);
    group.world.pass(30_000);
    group.world.ask(Command::Expire);
    group.leave(&one, -1);
    group.restart();
    for (pause, left) in [(9_999, Some(5)), (1, None)] {
        group.world.pass(pause);
        group.world.ask(Command::Expire);
        assert_eq!(group.world.committed(TOPIC), left);
    }
    assert_eq!(replayed(&group.world.log).groups().count(), 0);
    assert!(group.world.shard.consumers.groups.is_empty());
}

#[test]
fn only_an_empty_group_is_deleted() {
    let (mut group, mut one) = (Group::new(1), consumer("a"));
    group.beat(&mut one);
    group.commit("a", 2, 0);
    let delete = || Command::DeleteGroup(GroupId::new(GROUP));
    assert_eq!(group.world.ask(delete()), Reply::DeleteGroup(ErrorCode::NonEmptyGroup));
    group.leave(&one, -1);
    assert_eq!(group.world.ask(delete()), Reply::DeleteGroup(ErrorCode::None));
    assert_eq!(replayed(&group.world.log).groups().count(), 0);
}
