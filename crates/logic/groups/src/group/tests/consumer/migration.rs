//! Groups that change their protocol, and classic members in consumer groups.

use super::*;
use crate::group::MigrationPolicy;

impl Group {
    /// A classic group of one, which has given itself `assignment`.
    fn classic(&mut self, instance: Option<&str>, assignment: Bytes) -> Classic {
        let mut client = Classic { instance: instance.map(InstanceId::new), ..Classic::new("") };
        let to = self.world.join(client.join());
        client.joined(&self.world.joined(to));
        let to = self.world.send(client.sync(vec![(client.id.clone(), assignment)]));
        client.synced(&self.world.synced(to).assignment);
        client
    }

    /// Join and sync in a consumer group, where neither waits.
    fn rejoin(&mut self, client: &mut Classic) {
        let to = self.world.join(client.join());
        client.joined(&self.world.joined(to));
        let to = self.world.send(client.sync(Vec::new()));
        let reply = self.world.synced(to);
        assert_eq!(reply.error, ErrorCode::None);
        client.synced(&reply.assignment);
    }

    fn hears(&mut self, client: &Classic) -> ErrorCode {
        self.world.heartbeat(&client.id, client.generation)
    }
}

#[test]
fn a_classic_members_partition_is_free_only_when_it_has_joined_without_it() {
    let (mut group, mut new) = (Group::new(2), consumer("new"));
    let mut old = group.classic(None, embedded_assignment(&[0, 1]));
    assert_eq!(group.world.commit(old.claim(), TOPIC, 7), ErrorCode::None);
    for _ in 0..2 {
        group.beat(&mut new);
        assert!(new.owned.is_empty());
        assert_eq!(group.hears(&old), ErrorCode::RebalanceInProgress);
        assert_eq!(group.world.commit(old.claim(), TOPIC, 8), ErrorCode::None);
        group.rejoin(&mut old);
        assert_eq!(old.owned, [0]);
    }
    group.beat(&mut new);
    assert_eq!((indexes(&new.owned), group.hears(&old)), (vec![1], ErrorCode::None));
    assert_eq!((group.describe().state, group.world.committed(TOPIC)), ("Stable", Some(8)));
}

#[test]
fn a_member_keeps_its_reported_partitions_during_a_rebalance() {
    let (mut group, mut new) = (Group::new(2), consumer("new"));
    let mut old = group.classic(None, embedded_assignment(&[0, 1]));
    let to = group.world.join(old.join());
    old.joined(&group.world.joined(to));
    // A newcomer lets the generation fail before it has an assignment.
    let waiting = group.world.join(Join { client_id: "late".into(), ..Classic::new("").join() });
    group.beat(&mut new);
    assert_eq!(group.world.joined(waiting).error, ErrorCode::RebalanceInProgress);
    assert!(new.owned.is_empty());
    assert_eq!(group.members().len(), 2);
}

#[test]
fn the_group_is_classic_again_when_the_last_newer_member_has_gone() {
    for restarts in [false, true] {
        let (mut group, mut new) = (Group::new(2), consumer("new"));
        let mut old = group.classic(None, embedded_assignment(&[0, 1]));
        group.beat(&mut new);
        group.rejoin(&mut old);
        group.rejoin(&mut old);
        group.leave(&new, -1);
        if restarts {
            group.restart();
        }
        assert_eq!(group.hears(&old), ErrorCode::RebalanceInProgress);
        assert_eq!(group.world.commit(old.claim(), TOPIC, 8), ErrorCode::None);
        assert_eq!((group.described(), group.world.state()), (None, "PreparingRebalance"));
        let to = group.world.join(old.join());
        let reply = group.world.joined(to);
        assert_eq!((reply.leader, reply.generation.0), (Some(old.id), 3));
    }
}

#[test]
fn a_member_keeps_its_epoch_while_its_group_changes_back_and_forth() {
    let mut group = Group::new(2);
    let old = group.classic(None, embedded_assignment(&[0, 1]));
    for _ in 0..3 {
        let mut new = consumer("new");
        group.beat(&mut new);
        assert_eq!(group.world.commit(old.claim(), TOPIC, 8), ErrorCode::None);
        group.leave(&new, -1);
        assert_eq!(group.hears(&old), ErrorCode::RebalanceInProgress);
        assert!(new.owned.is_empty());
    }
}

#[test]
fn a_group_whose_records_would_not_fit_into_one_batch_is_not_upgraded() {
    let mut group = Group::with(GroupSettings { record_bytes_max: 500, ..Default::default() }, 1);
    let old = group.classic(None, embedded_assignment(&[0]));
    assert_eq!(group.unheard(&consumer("new")), Err(ErrorCode::GroupIdNotFound));
    assert_eq!((group.hears(&old), group.world.state()), (ErrorCode::None, "Stable"));
}

#[test]
fn a_member_id_that_no_record_can_hold_is_unknown() {
    let mut group = Group::new(1);
    group.beat(&mut consumer("new"));
    let to = group.world.join(Classic::new(&"m".repeat(40_000)).join());
    assert_eq!(group.world.joined(to).error, ErrorCode::UnknownMemberId);
}

#[test]
fn an_instance_keeps_its_partitions_from_one_protocol_to_the_other() {
    let mut group = Group::new(2);
    let old = group.classic(Some("i"), embedded_assignment(&[0, 1]));
    let mut new = Consumer { instance: Some("i"), ..consumer("new") };
    group.beat(&mut new);
    assert_eq!((indexes(&new.owned), group.members().len()), (vec![0, 1], 1));
    let fenced = Reply::Heartbeat(ErrorCode::FencedInstanceId);
    assert_eq!(group.world.ask(Command::Heartbeat(old.claim())), fenced);
    assert_eq!(group.world.commit(old.claim(), TOPIC, 1), ErrorCode::FencedInstanceId);
    group.leave(&new, -2);
    let again = group.classic(Some("i"), embedded_assignment(&[0, 1]));
    assert_eq!((again.owned, group.world.state()), (vec![0, 1], "Stable"));
}

#[test]
fn a_group_that_cannot_be_upgraded_stays_as_it_is() {
    let usual = embedded_assignment(&[0]);
    let with_own_data = [&usual[..usual.len() - 4], b"\0\0\0\x01x"].concat().into();
    for (migration, assignment) in [
        (MigrationPolicy::Bidirectional, with_own_data),
        (MigrationPolicy::Bidirectional, Bytes::from_static(b"\0\0\x7f")),
        (MigrationPolicy::Downgrade, usual.clone()),
        (MigrationPolicy::Disabled, usual),
    ] {
        let mut group = Group::with(GroupSettings { migration, ..GroupSettings::default() }, 1);
        let old = group.classic(None, assignment);
        assert_eq!(group.unheard(&consumer("new")), Err(ErrorCode::GroupIdNotFound));
        assert_eq!((group.hears(&old), group.world.state()), (ErrorCode::None, "Stable"));
    }
}

#[test]
fn a_group_that_may_only_be_upgraded_stays_a_consumer_group_of_classic_members() {
    let settings = GroupSettings { migration: MigrationPolicy::Upgrade, ..Default::default() };
    let (mut group, mut new) = (Group::with(settings, 2), consumer("new"));
    let mut old = group.classic(None, embedded_assignment(&[0, 1]));
    group.beat(&mut new);
    group.rejoin(&mut old);
    group.rejoin(&mut old);
    group.leave(&new, -1);
    group.rejoin(&mut old);
    assert_eq!((group.describe().state, old.owned), ("Stable", vec![0, 1]));
}

#[test]
fn a_living_consumer_group_takes_a_classic_member_unless_migration_is_disabled() {
    for (migration, error) in [
        (MigrationPolicy::Disabled, ErrorCode::InconsistentGroupProtocol),
        (MigrationPolicy::Downgrade, ErrorCode::None),
        (MigrationPolicy::Upgrade, ErrorCode::None),
    ] {
        let mut group = Group::with(GroupSettings { migration, ..GroupSettings::default() }, 1);
        group.beat(&mut consumer("new"));
        let to = group.world.join(Classic::new("").join());
        assert_eq!(group.world.joined(to).error, error, "{migration:?}");
    }
}

#[test]
fn an_empty_group_changes_its_type_under_any_policy_and_keeps_its_offsets() {
    let settings = GroupSettings { migration: MigrationPolicy::Disabled, ..Default::default() };
    let (mut group, mut new) = (Group::with(settings, 1), consumer("new"));
    let old = group.classic(None, embedded_assignment(&[0]));
    group.world.commit(old.claim(), TOPIC, 7);
    group.world.leave(&[(old.id.as_str(), None)]);
    group.beat(&mut new);
    let to = group.world.join(Classic::new("").join());
    assert_eq!(group.world.joined(to).error, ErrorCode::InconsistentGroupProtocol);
    group.leave(&new, -1);
    group.classic(None, embedded_assignment(&[0]));
    group.restart();
    assert_eq!((group.world.state(), group.world.committed(TOPIC)), ("Stable", Some(7)));
}

#[test]
fn a_classic_member_that_does_not_join_when_it_is_told_is_removed() {
    let (mut group, mut new) = (Group::new(2), consumer("new"));
    let old = group.classic(None, embedded_assignment(&[0, 1]));
    for _ in 0..2 {
        group.beat(&mut new);
        assert_eq!(group.hears(&old), ErrorCode::RebalanceInProgress);
        group.world.pass(REBALANCE_MS / 2);
    }
    group.beat(&mut new);
    assert_eq!((indexes(&new.owned), group.hears(&old)), (vec![0, 1], ErrorCode::UnknownMemberId));
}
