//! The offsets that a mirror copies.

use super::*;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

fn copy(world: &mut World, topics: &[&str], offset: i64) -> Result<(), ErrorCode> {
    let topics = topics.iter().flat_map(|topic| commit(outsider(), topic, offset).topics);
    match world.ask(Command::CopyOffsets(GroupId::new(GROUP), topics.collect())) {
        Reply::Commit(result) => result.map(drop),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_running_group_gets_offsets_only_for_topics_that_it_does_not_consume() {
    let mut world = World::default();
    let (members, generation) = world.stable(1);
    world.commit(member_of(&members[0], generation), "moved", 9);
    let topics = ["read", "moved", "unmoved"];
    assert_eq!(copy(&mut world, &topics, 3), Err(ErrorCode::NonEmptyGroup));
    assert_eq!(topics.map(|topic| world.committed(topic)), [None, Some(9), Some(3)]);
    assert_eq!(copy(&mut world, &["unmoved"], 4), Ok(()));
    assert_eq!(world.heartbeat(&members[0], generation), ErrorCode::None);
}

#[test]
fn the_retention_of_a_copied_offset_begins_with_its_last_copy() {
    for had_members in [false, true] {
        let mut world = World::default();
        if had_members {
            let (members, _) = world.stable(1);
            world.leave(&[(members[0].as_str(), None)]);
        }
        for _ in 0..2 {
            assert_eq!(copy(&mut world, &["idle"], 3), Ok(()));
            world.pass(6 * DAY_MS);
            world.ask(Command::Expire);
            assert_eq!(world.committed("idle"), Some(3));
        }
        world.pass(DAY_MS);
        world.ask(Command::Expire);
        assert_eq!(world.committed("idle"), None);
    }
}
