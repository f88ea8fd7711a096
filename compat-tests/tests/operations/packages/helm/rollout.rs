//! Rolling updates, in which each pod comes back with an address that clients learn late.

use std::net::ToSocketAddrs;

use compat_tests::setup::Tool;
use serde_json::{Value, json};

use super::chart::Release;
use super::dns::CLIENT_LAG_SECONDS;
use super::kubernetes::Kubernetes;
use super::{Client, in_kubernetes};
use crate::packages::documents;

/// Updates three pods. Each time that one has stopped, a client writes if it knows the addresses of
/// both other nodes. Returns the stopped nodes, each with a running node that clients cannot find.
fn update(kubernetes: &mut Kubernetes, mut values: Value) -> Vec<(usize, usize)> {
    kubernetes.install(&values);
    kubernetes.gofka("topic create orders --partitions 3 --replication-factor 3");
    Client::plaintext().write(3, "before");
    values["podAnnotations"] = json!({"changed": "yes"});
    kubernetes.apply(Release::render(&values.to_string()));
    let mut unknown = Vec::new();
    kubernetes.update_pods(|kubernetes, stopped| {
        let mut known = Vec::new();
        for &node in kubernetes.pods.keys() {
            let broker = format!("{}:9092", kubernetes.release.host(node));
            let mut resolved = broker.to_socket_addrs().expect("the name is known");
            if resolved.all(|address| address.ip() == kubernetes.dns.address(node)) {
                known.push(broker);
            } else {
                unknown.push((stopped, node));
            }
        }
        if known.len() == 2 {
            Client(vec!["-b".into(), known.join(",")]).write(3, &format!("without {stopped}"));
        }
    });
    unknown
}

#[test]
fn no_pod_stops_before_clients_know_the_address_of_the_previous_one() {
    in_kubernetes(&[], |kubernetes| {
        assert_eq!(update(kubernetes, json!({})), []);
        Client::plaintext().reads(3, &["before", "without 2", "without 1", "without 0"]);
    });
}

#[test]
fn without_the_delay_an_update_outruns_the_caches_of_clients() {
    in_kubernetes(&[], |kubernetes| {
        assert_eq!(update(kubernetes, json!({"dnsCacheSeconds": 0})), [(1, 2), (0, 1)]);
    });
}

#[test]
fn the_plain_manifest_has_the_delay_and_a_single_node_has_none() {
    Tool::Helm.ensure();
    Tool::Linters.ensure();
    let manifest = Release(documents("config/kubernetes/gofka.yaml"));
    assert_eq!(manifest.readiness_delay_seconds(), CLIENT_LAG_SECONDS);
    assert_eq!(Release::render("replicas: 1").readiness_delay_seconds(), 0);
}
