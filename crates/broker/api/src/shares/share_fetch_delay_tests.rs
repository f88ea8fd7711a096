//! Tests the cost and the outcome of many delayed records. Uses the parent module's fixtures.

use super::*;

#[tokio::test]
async fn a_delayed_record_comes_without_the_rest_of_its_batch() {
    let world = World::start("60000").await;
    world.set_group("share.delivery.time.header", "due").await;
    let mut dues = vec!["2999-01-01"; 1_000];
    (dues[7], dues[900]) = ("", "");
    world.append_due(800, &dues).await;
    let mut member = world.member(1);
    let told = member.send(member.next.clone()).await.await;
    assert_eq!(ranges(&told), [(7, 7, 1), (900, 900, 1)]);
    let bytes: Bytes = told.records.0.iter().flat_map(|it| it.in_memory().to_vec()).collect();
    let [batch] = &record::split(bytes).unwrap()[..] else { panic!("one batch") };
    batch.check_crc().unwrap();
    let records = record::records(batch, 1 << 20).unwrap();
    let found: Vec<_> = records.iter().map(|it| (it.offset.0, it.headers.len())).collect();
    assert_eq!(found, [(7, 1), (900, 1)]);
    world.stop().await;
}

#[tokio::test]
async fn a_small_limit_for_producers_does_not_limit_the_state_of_a_queue() {
    let world = World::start("60000").await;
    world.set(ConfigResource::all_brokers(), "message.max.bytes", "100000").await;
    world.set_group("share.delivery.time.header", "due").await;
    let mut member = world.member(1);
    for round in 0..5 {
        let dues: Vec<String> = (0..1_000).map(|at| format!("9{round}00000{at:06}")).collect();
        let dues: Vec<&str> = dues.iter().map(String::as_str).chain([""]).collect();
        world.append_due(1, &dues).await;
        let [(offset, ..)] = member.fetch().await[..] else { panic!("one record is due") };
        assert_eq!(member.say(offset, offset, ACCEPT).await, ErrorCode::None);
    }
    world.comes_to([5_000, 0, 0]).await;
    world.stop().await;
}

#[tokio::test]
async fn delayed_records_that_are_removed_before_they_are_read_are_counted() {
    let world = World::start("60000").await;
    world.set_group("share.delivery.time.header", "due").await;
    world.append_due(1, &["2999-01-01"; 3]).await;
    world.partition.log().set_log_start_offset(Offset(3)).unwrap();
    world.append(1).await;
    assert_eq!(world.member(1).fetch().await, [(3, 3, 1)]);
    world.comes_to([0, 0, 3]).await;
    world.stop().await;
}
