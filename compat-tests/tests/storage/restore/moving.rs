//! `gofka storage move`: to another directory, to another kind of store, and after a loss.

use compat_tests::cluster::{Cluster, Environment};
use compat_tests::object_store::TestStore;

use super::*;

fn local_start(node: &Broker) -> Vec<String> {
    columns(node, "storage status orders", &["local_start_offset"])
}

#[test]
fn a_cluster_moves_from_a_directory_to_a_bucket_with_its_history() {
    let (old, new) = (TestStore::directory(), TestStore::minio());
    let (from, to) = (old.settings(), new.settings());
    let keys = borrowed(&to).into_iter().filter(|(name, _)| name.ends_with(".key"));
    let settings: Vec<_> = with_backups(&from).into_iter().chain(keys).collect();
    let mut cluster = Cluster::prepare(Kind::Gofka, &settings, Environment::Loopback, &[]);
    cluster.nodes[2].unset("remote.storage.secret.key");
    cluster.form();
    let node = &cluster.nodes[1];
    run(
        node,
        &format!("topic create orders {TIERED} {SMALL_SEGMENTS} -c local.retention.ms=1"),
        "",
    );
    run(node, &format!("topic create gone {TIERED}"), "");
    run(node, "produce gone", "before\n");
    produce_each(node, "orders", 0..10);
    wait_for_backup(node, &from, "orders gone");
    run(node, "topic delete gone --yes", "");
    wait_until(node, || local_start(node) == ["10"]);

    let value =
        |part: &str| to.iter().find(|(name, _)| name.ends_with(part)).expect("a setting").clone();
    let command =
        format!("storage move {} --set remote.storage.endpoint={}", new.url(), value("endpoint").1);
    let refused = complaint(node, &command);
    assert!(
        refused.contains("nothing was changed, because node 2 cannot use the new store"),
        "{refused}"
    );
    cluster.nodes[2].stop();
    cluster.nodes[2].set(&value("secret.key").0, &value("secret.key").1);
    cluster.start_again();
    let node = &cluster.nodes[1];
    let moved = run(node, &format!("{command} --output json"), "");
    assert_eq!(fields(&moved, &["former_url", "missing_objects"]), [format!("{} 0", old.url())]);
    produce_each(node, "orders", 10..15);
    wait_for_backup(node, &to, "orders");
    drop(old);

    cluster.stop();
    cluster.start_again();
    let node = &cluster.nodes[1];
    assert_eq!(run(node, "consume orders --to end", ""), long_lines(0..15));
    run(node, "storage verify --content", "");
    run(node, "topic restore gone", "");
    assert_eq!(run(node, "consume gone --to end", ""), "before\n");
    wait_for_backup(node, &to, "orders gone");
    assert_eq!(run(&restored(&to, ""), "consume orders --to end", ""), long_lines(0..15));
}

#[test]
fn a_move_from_a_lost_store_is_refused_until_it_is_forced_and_then_uploads_again() {
    let (old, new) = (TestStore::directory(), TestStore::directory());
    let (from, to) = (old.settings(), new.settings());
    let mut node = Broker::start(Kind::Gofka, &with_backups(&from));
    run(&node, &format!("topic create orders {TIERED} {SMALL_SEGMENTS}"), "");
    produce_each(&node, "orders", 0..10);
    wait_for_backup(&node, &from, "orders");
    node.stop();
    old.keys("").iter().for_each(|key| drop(old.remove(key)));
    node.set("remote.storage.url", &new.url());
    node.set("log.local.retention.ms", "1");
    node.resume();

    doctor_says(&node, &format!("gofka storage move {}", new.url()));
    for line in ["storage take-over --yes".to_owned(), format!("storage move {}", new.url())] {
        let refused = complaint(&node, &line);
        assert!(refused.contains("lacks objects that") && refused.contains("--force"), "{refused}");
    }
    assert_eq!(local_start(&node), ["0"]);
    run(&node, &format!("storage move {} --force", new.url()), "");
    wait_until(&node, || local_start(&node) == ["10"]);
    wait_for_backup(&node, &to, "orders");
    assert_eq!(run(&restored(&to, ""), "consume orders --to end", ""), long_lines(0..10));
    assert_eq!(old.keys(""), [""; 0]);
}
