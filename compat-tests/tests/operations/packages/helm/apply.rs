//! The file for `gofka apply` in the chart's values.

use compat_tests::document;
use serde_json::json;

use super::chart::Release;
use super::{Client, PASSWORD, in_kubernetes, nodes, with_administrator};

const APPLIED: &str = "chart: the cluster matches apply.file";

#[test]
fn the_file_of_the_guide_gives_a_closed_cluster_its_topic_schema_and_user() {
    in_kubernetes(&[], |kubernetes| {
        let file =
            document::text_for("operations/packages/helm/apply.rs", "docs/guides/kubernetes.md");
        kubernetes.set("Secret", "shop", "password", &format!("{PASSWORD}\n"));
        kubernetes.install(&json!({
            "plaintext": {"enabled": false},
            "apply": {"file": file, "secrets": ["shop"]},
        }));
        let client = Client::user(kubernetes, "gofka:9094", ("shop", PASSWORD));
        client.write(3, "declared");
        let copies = nodes(kubernetes, "copies");
        assert!((0..3).all(|node| copies[node].as_u64() >= Some(3)), "{copies}");
        assert!(kubernetes.gofka("apply --export").contains("orders-value"));

        let runs = kubernetes.pod(0).log().matches(APPLIED).count();
        kubernetes.set("Secret", "shop", "password", "the second one");
        kubernetes.wait_for_log(0, APPLIED, runs + 1);
        client.is_rejected();
        Client::user(kubernetes, "gofka:9094", ("shop", "the second one")).reads(3, &["declared"]);
        let log = kubernetes.pod(0).log();
        assert!(!log.contains(PASSWORD) && !log.contains("the second one"), "{log}");
    });
}

#[test]
fn an_upgrade_applies_a_changed_file_without_a_restart_and_fails_for_a_bad_one() {
    in_kubernetes(&[], |kubernetes| {
        let mut values = with_administrator(kubernetes, 1);
        values["apply"]["file"] = json!("\u{feff}topics: [orders] # $(NODE) {{ a }}\r\n\r\n");
        kubernetes.install(&values);
        let address = kubernetes.dns.address(0);
        let shorter = "topics: [{name: orders, config: {retention.ms: 123456}}]";
        for (file, reason) in [
            ("topics:\n  - never\n  - {name: a, partitons: 2}", "apply.file: line 3"),
            (shorter, "requires apply.allowDataLoss"),
        ] {
            values["apply"]["file"] = json!(file);
            let refusal = kubernetes.upgrade(&values).expect_err(file);
            assert!(refusal.contains("run: kubectl --namespace default logs gofka-0"), "{refusal}");
            assert!(kubernetes.pod(0).log().contains(reason), "{reason}");
        }
        let cluster = kubernetes.gofka("apply --export");
        assert!(!cluster.contains("never") && !cluster.contains("123456"), "{cluster}");

        values["apply"]["allowDataLoss"] = json!(true);
        kubernetes.upgrade(&values).unwrap_or_else(|log| panic!("{log}"));
        assert!(kubernetes.gofka("apply --export").contains("123456"));

        // The hook must not repeat its last result.
        kubernetes.gofka("topic delete orders --yes");
        kubernetes.upgrade(&values).unwrap_or_else(|log| panic!("{log}"));
        assert!(kubernetes.gofka("apply --export").contains("123456"));
        assert_eq!(kubernetes.dns.address(0), address, "the pod was replaced");
    });
}

#[test]
fn a_file_waits_for_the_pod_that_has_its_secret_and_fails_while_that_is_missing() {
    in_kubernetes(&[], |kubernetes| {
        let mut values = json!({"replicas": 1, "apply": {"file": "topics: [orders]"}});
        kubernetes.install(&values);
        values["apply"] = json!({
            "file": "users: [{name: root, admin: true, password_file: /etc/gofka/secrets/a/b}]",
            "secrets": ["a"],
        });
        kubernetes.apply(Release::render(&values.to_string()));
        kubernetes.wait_for_log(0, "apply.file waits until this pod is replaced", 1);
        kubernetes.upgrade(&values).expect_err("the Secret does not exist");
        assert!(kubernetes.pod(0).log().contains("user root: password_file"));

        kubernetes.set("Secret", "a", "b", PASSWORD);
        kubernetes.wait_for_log(0, APPLIED, 1);
        Client::user(kubernetes, "gofka:9094", ("root", PASSWORD)).write(1, "as a user");
        Client::plaintext().reads(1, &["as a user"]);
    });
}
