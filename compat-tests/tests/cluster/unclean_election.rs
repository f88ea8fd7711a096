//! After an unclean election, the commands name the groups that would skip new records.

use compat_tests::cluster::outage::Nodes;
use compat_tests::shell::{self, diagnosis};

const GROUPS: [&str; 2] = ["mailers", "readers"];

fn output(nodes: &Nodes, line: &str) -> String {
    let done = nodes.command(line);
    assert!(done.status.success(), "{line}: {done:?}");
    done.out
}

fn produce(nodes: &Nodes, count: usize) {
    let line = format!("produce jobs -b {}", nodes.all[0].bootstrap());
    let done = shell::run(&line, &"job\n".repeat(count));
    assert!(done.status.success(), "{done:?}");
}

/// Node 2 has 10 records of `jobs-0`, and node 1 is lost with 20. The queue `mailers` and the group
/// `readers` are at offset 20, and the group `slow` is at offset 10. Node 0 has their offsets, and
/// is killed too if `is_outage`.
fn lose_ten_records(is_outage: bool) -> Nodes {
    let mut nodes = Nodes::prepare(0, 3, &[("console.access", "all")]).form();
    output(&nodes, "topic create jobs -p 1 -r 2 -c min.insync.replicas=1");
    output(&nodes, "partition move jobs --replicas 1,2 --wait");
    output(&nodes, "queue create mailers jobs");
    produce(&nodes, 10);
    output(&nodes, "group reset slow --topic jobs --to end");
    output(&nodes, "cluster wait");

    nodes.all[2].stop();
    produce(&nodes, 10);
    for group in GROUPS {
        output(&nodes, &format!("group reset {group} --topic jobs --to end"));
    }

    if is_outage {
        nodes.kill_all();
        nodes.start(&[0, 2]);
    } else {
        nodes.all[1].kill();
        nodes.start(&[2]);
    }
    nodes.until_brokers_are_known();
    nodes.until("the partition waits", || {
        nodes.command("cluster recover --topic jobs").out.contains("records from offset 10 on")
    });
    nodes
}

#[test]
fn groups_past_the_end_are_named_and_the_advice_delivers_all_new_records() {
    let nodes = lose_ten_records(false);
    let warning = |group: &str| format!("group {group} is at offset 20 of jobs-0, past its end");

    let recovered = nodes.command("cluster recover --topic jobs --yes");
    assert!(recovered.status.success(), "{recovered:?}");
    let found = diagnosis(nodes.all[0].address());
    let lag = nodes.command("group lag");
    for text in [&recovered.complaint, &found, &lag.complaint] {
        assert!(GROUPS.iter().all(|group| text.contains(&warning(group))), "{text}");
        assert!(!text.contains("group slow"), "{text}");
    }
    let waited = nodes.command("group lag readers --wait 0s");
    assert!(!waited.status.success() && waited.complaint.contains("past its end"), "{waited:?}");

    produce(&nodes, 15);
    for line in recovered.complaint.lines() {
        if let Some((_, advice)) = line.split_once(", and run gofka ") {
            output(&nodes, advice);
        }
    }

    for group in GROUPS {
        let lag = output(&nodes, &format!("group lag {group}"));
        assert!(lag.starts_with(&format!("{group}\tjobs\t0\t10\t25\t15\t")), "{lag}");
    }
    assert!(!diagnosis(nodes.all[0].address()).contains("group offsets"));
}

#[test]
fn groups_without_a_coordinator_are_not_taken_for_checked() {
    let nodes = lose_ten_records(true);
    let cause = "__consumer_offsets has offline partitions";

    let listed = nodes.command("group list");
    assert!(!listed.status.success() && listed.complaint.contains(cause), "{listed:?}");
    for route in ["groups", "group-list", "topic/groups?name=jobs"] {
        let page = nodes.page(0, &format!("/console/api/{route}"));
        assert!(page.contains(cause), "{route}: {page}");
    }

    let refused = nodes.command("cluster recover --topic jobs");
    let advice = "run gofka cluster recover without --topic";
    assert!(refused.complaint.contains(cause) && refused.complaint.contains(advice), "{refused:?}");

    let recovered = nodes.command("cluster recover --topic jobs --yes");
    assert!(recovered.complaint.contains("not all groups were checked"), "{recovered:?}");
    assert!(recovered.complaint.contains("jobs-0 from offset 10 on"), "{recovered:?}");
}

#[test]
fn elections_for_one_topic_after_another_name_all_groups() {
    let nodes = lose_ten_records(true);
    let warning = |group: &str| format!("group {group} is at offset 20 of jobs-0, past its end");
    let cause = "__share_group_state has offline partitions";

    let offsets = nodes.command("cluster recover --topic __consumer_offsets --yes");
    assert!(offsets.complaint.contains(cause), "{offsets:?}");
    assert!(!offsets.complaint.contains("reset each group"), "{offsets:?}");

    let lag = nodes.command("group lag");
    assert!(lag.complaint.contains(cause) && lag.out.contains("readers"), "{lag:?}");
    let page = nodes.page(0, "/console/api/groups");
    assert_eq!(page.matches(r#""lag":null"#).count(), 3, "{page}");

    // The queue sorts first, and has no coordinator.
    let jobs = nodes.command("cluster recover --topic jobs --yes");
    assert!(jobs.complaint.contains(&warning("readers")), "{jobs:?}");
    assert!(jobs.complaint.contains("not all groups were checked"), "{jobs:?}");

    let rest = nodes.command("cluster recover --yes");
    assert!(GROUPS.iter().all(|group| rest.complaint.contains(&warning(group))), "{rest:?}");
}
