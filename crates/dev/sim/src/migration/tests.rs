//! The keeper on paused time with a fake source, one situation at a time.

use gofka_auth::authorizer::{Acl, Operation, Permission, ResourceType};
use gofka_mirror::readiness::Item;
use gofka_raft::ConfigResource;

use super::*;

/// A mirror that has copied two topics of 100 records with their ACLs.
fn copied() -> (World, Keeper) {
    let mut world = World::new(0);
    let mut keeper = Keeper::default();
    for topic in ["orders", "bills"] {
        world.source.produce(topic, 100);
        world.source.acls.insert(write_acl(topic));
    }
    assert_eq!(failures(&mut world, &mut keeper), [""; 0]);
    (world, keeper)
}

/// Lets the mirror settle first.
fn failures(world: &mut World, keeper: &mut Keeper) -> Vec<String> {
    world.run(keeper, 3 * INTERVAL);
    keeper.readiness().items.iter().filter(|item| item.is_failure()).map(Item::key).collect()
}

/// The error says why the cut-over was cancelled.
fn cut_over(world: &mut World, keeper: &mut Keeper, pattern: &str) -> Result<(), String> {
    assert!(world.stop(Some(Patterns::of([pattern]))));
    world.run(keeper, 2 * TIMEOUT);
    assert!(world.verdicts.iter().all(Result::is_ok), "{:?}", world.verdicts);
    assert_eq!(world.target.view().mirror.pending, []);
    world.target.view().mirror.cancelled.clone().map_or(Ok(()), Err)
}

fn state(world: &World, topic: &str) -> &'static str {
    world.target.view().copies[topic].state.name()
}

#[test]
fn an_idle_keeper_reads_the_source_every_five_seconds() {
    let (mut world, mut keeper) = copied();
    let before = keeper.rounds;
    world.run(&mut keeper, Duration::from_secs(60));
    assert_eq!(keeper.rounds - before, 12);
}

#[test]
fn a_cut_over_ends_one_quiet_period_after_the_last_record() {
    let (mut world, mut keeper) = copied();
    world.stop(None);
    for _ in 0..5 {
        world.source.produce("orders", 1);
        world.run(&mut keeper, Duration::from_millis(900));
        assert_eq!(state(&world, "bills"), "STOPPING");
    }
    world.run(&mut keeper, Duration::from_millis(200));
    assert_eq!(world.verdicts, [Ok(())]);
}

#[test]
fn a_consumer_cannot_create_a_topic_in_place_of_a_deleted_copy() {
    let (mut world, mut keeper) = copied();
    world.target.delete("orders");
    assert!(
        world.target.image.mirrors.values().all(|mirror| !mirror.topics.contains_key("orders"))
    );
    world.target.consume("trial", "orders");
    assert_eq!(cut_over(&mut world, &mut keeper, "*"), Ok(()));
    assert_eq!(world.target.log("orders").unwrap().end, Offset(100));
}

#[test]
fn each_missing_permission_prevents_a_cut_over_until_it_is_accepted() {
    for (denial, key) in [
        (Denial::Describe("stock"), "topic:stock"),
        (Denial::Read("stock"), "topic:stock"),
        (Denial::DescribeConfigs("stock"), "topic-settings:stock"),
        (Denial::Describe(SCHEMAS), "schemas"),
        (Denial::Read(SCHEMAS), "schemas"),
        (Denial::Groups, "groups"),
        (Denial::Acls, "acls"),
    ] {
        let (mut world, mut keeper) = copied();
        world.source.produce("stock", 5);
        world.source.offsets.insert((GROUP, "stock"), Offset(3));
        world.source.produce(SCHEMAS, 1);
        world.source.denials.insert(denial);
        assert_eq!(failures(&mut world, &mut keeper), [key]);
        assert!(cut_over(&mut world, &mut keeper, "*").unwrap_err().starts_with(key));
        assert_eq!(state(&world, "orders"), "MIRRORING");
        world.target.command(Command::Accept(vec![key.to_owned()]));
        assert_eq!(cut_over(&mut world, &mut keeper, "*"), Ok(()), "{denial:?}");
    }
}

#[test]
fn a_copy_without_the_sources_settings_deletes_nothing_until_it_gets_them() {
    let (mut world, mut keeper) = copied();
    let stock = ConfigResource::topic("stock");
    world.source.produce("stock", 5);
    world.source.denials.insert(Denial::DescribeConfigs("stock"));
    world.run(&mut keeper, INTERVAL);
    assert_eq!(world.target.image.configs_of(&stock)["retention.ms"], "-1");
    world.source.denials.clear();
    world.run(&mut keeper, INTERVAL);
    assert_eq!(world.target.image.configs_of(&stock).get("retention.ms"), None);
}

#[test]
fn an_acceptance_outlasts_an_outage_and_ends_with_its_cause() {
    let (mut world, mut keeper) = copied();
    world.source.denials.insert(Denial::Acls);
    world.target.command(Command::Accept(vec!["acls".to_owned()]));
    world.source.is_down = true;
    assert_eq!(failures(&mut world, &mut keeper), ["source"]);
    assert_eq!(keeper.readiness().acceptable("source"), [""; 0]);
    world.source.is_down = false;
    assert_eq!(failures(&mut world, &mut keeper), [""; 0]);
    world.source.denials.clear();
    world.run(&mut keeper, INTERVAL);
    world.source.denials.insert(Denial::Acls);
    assert_eq!(failures(&mut world, &mut keeper), ["acls"]);
}

#[test]
fn a_cut_over_waits_for_a_transaction_until_its_deadline() {
    let (mut world, mut keeper) = copied();
    world.source.begin_transaction("orders");
    let reason = cut_over(&mut world, &mut keeper, "orders").unwrap_err();
    assert!(reason.contains("transaction:payments/orders-0"), "{reason}");
    world.source.commit_transactions();
    world.run(&mut keeper, TIMEOUT);
    assert_eq!(state(&world, "orders"), "MIRRORING");
}

#[test]
fn a_keeper_that_was_blocked_past_the_deadline_does_not_cut_over() {
    let (mut world, mut keeper) = copied();
    world.stop(None);
    world.run(&mut keeper, Duration::from_millis(500));
    world.advance(TIMEOUT);
    world.run(&mut keeper, INTERVAL);
    assert_eq!(state(&world, "orders"), "MIRRORING");
}

#[test]
fn a_topic_that_the_source_has_deleted_delays_no_cut_over() {
    let (mut world, mut keeper) = copied();
    world.source.delete("bills");
    assert_eq!(cut_over(&mut world, &mut keeper, "*"), Ok(()));
    assert_eq!(state(&world, "bills"), "STOPPED");
    world.source.produce("bills", 3);
    assert_eq!(failures(&mut world, &mut keeper), ["left-behind:bills/3"]);
}

#[test]
fn a_queue_follows_the_source_both_ways_but_never_repeats_the_work_done_here() {
    let (mut world, mut keeper) = copied();
    for start in [40, 85, 10].map(Offset) {
        world.source.offsets.insert((QUEUE, "orders"), start);
        assert_eq!(failures(&mut world, &mut keeper), [""; 0]);
        assert_eq!(world.target.offset(QUEUE, "orders"), Some(start));
    }
    world.target.consume(QUEUE, "orders");
    assert_eq!(failures(&mut world, &mut keeper), ["queue:jobs/orders"]);
    assert_eq!(world.target.offset(QUEUE, "orders"), Some(Offset(100)));
    assert_eq!(cut_over(&mut world, &mut keeper, "bills"), Ok(()));
}

#[test]
fn only_the_clients_of_unmoved_topics_lose_their_permissions_with_the_source() {
    let (mut world, mut keeper) = copied();
    let group_acls = ["orders", "bills"].map(|topic| Acl {
        resource_type: ResourceType::Group,
        operation: Operation::Read,
        ..write_acl(topic)
    });
    world.source.acls.extend(group_acls.clone());
    assert_eq!(cut_over(&mut world, &mut keeper, "orders"), Ok(()));
    let denial =
        Acl { permission: Permission::Deny, resource_name: "*".into(), ..write_acl("orders") };
    world.source.acls = [denial].into();
    world.run(&mut keeper, INTERVAL);
    assert_eq!(world.target.view().acls, Some([write_acl("orders"), group_acls[0].clone()].into()));
}

#[test]
fn a_source_without_acls_erases_none_and_a_revoked_acl_does_not_come_back() {
    let (mut world, mut keeper) = copied();
    let acls = std::mem::take(&mut world.source.acls);
    assert_eq!(failures(&mut world, &mut keeper), ["acls"]);
    assert_eq!(world.target.view().acls.as_ref(), Some(&acls));
    world.source.acls.insert(write_acl("stock"));
    world.target.grant(write_acl("stock"));
    world.run(&mut keeper, INTERVAL);
    world.target.revoke(&write_acl("stock"));
    world.run(&mut keeper, 3 * INTERVAL);
    assert!(world.target.image.acls.is_empty());
}

#[test]
fn a_cancelled_cut_over_keeps_the_permissions_until_the_operator_resumes() {
    let (mut world, mut keeper) = copied();
    world.source.begin_transaction("orders");
    world.source.acls.remove(&write_acl("orders"));
    cut_over(&mut world, &mut keeper, "orders").unwrap_err();
    assert!(world.target.image.acls.contains(&write_acl("orders")));
    world.target.command(Command::Resume(None));
    world.run(&mut keeper, INTERVAL);
    assert!(!world.target.image.acls.contains(&write_acl("orders")));
    assert!(keeper.readiness().items.iter().any(|item| item.key() == "revoked:orders"));
}

#[test]
fn a_queue_without_a_start_offset_is_unchecked_and_replaces_no_known_one() {
    let (mut world, mut keeper) = copied();
    for (start, stored) in [(-1, -1), (5, 5), (-1, 5)] {
        world.source.offsets.insert((QUEUE, "orders"), Offset(start));
        let expected = Vec::from_iter((start < 0).then_some("queue:jobs/orders/start"));
        assert_eq!(failures(&mut world, &mut keeper), expected);
        assert_eq!(world.target.offset(QUEUE, "orders"), Some(Offset(stored)));
    }
}

#[test]
fn records_that_the_source_deletes_with_their_topic_stay_in_the_check() {
    let (mut world, mut keeper) = copied();
    world.target.command(Command::Pause(None));
    world.source.produce("orders", 90);
    world.run(&mut keeper, INTERVAL);
    world.source.delete("orders");
    assert_eq!(failures(&mut world, &mut keeper), [""; 0]);
    let warnings = &keeper.readiness().summary().items[0].warnings;
    assert_eq!(warnings[1], "at least 90 records were deleted before their copy");
}

#[test]
fn the_keeper_forgets_a_topic_that_both_clusters_have_deleted() {
    let (mut world, mut keeper) = copied();
    let count = r#""orders": 0"#;
    assert!(format!("{keeper:?}").contains(count));
    world.source.delete("orders");
    world.target.delete("orders");
    world.run(&mut keeper, INTERVAL);
    assert!(!format!("{keeper:?}").contains(count));
}
