//! The values that fit the chart to a platform: names, system users, volumes and priorities.

use compat_tests::setup::Tool;
use serde_json::json;

use super::chart::Release;
use super::pod::ASSIGNED_ID;
use super::{Client, PASSWORD, USERS_APPLIED, in_kubernetes, with_administrator};

#[test]
fn pods_have_a_fixed_user_except_on_openshift() {
    Tool::Helm.ensure();
    Tool::Linters.ensure();
    let fixed = json!([65532, 65532, 65532]);
    let assigned = json!([null, null, null]);
    for (api, values, expected) in [
        ("v1", "{}", &fixed),
        ("v1", "openShift: true", &assigned),
        ("v1", "podSecurityContext: {runAsUser: 7, runAsGroup: 0}", &json!([7, 0, 65532])),
        ("security.openshift.io/v1", "{}", &assigned),
        ("security.openshift.io/v1", "openShift: false", &fixed),
    ] {
        let release = Release::render_with(&["template", "gofka", "--api-versions", api], values);
        for kind in ["StatefulSet", "Job"] {
            let context = &release.the(kind)["spec"]["template"]["spec"]["securityContext"];
            let ids = json!([context["runAsUser"], context["runAsGroup"], context["fsGroup"]]);
            assert_eq!(ids, *expected, "{kind} with {api} and {values}");
            assert_eq!(context["runAsNonRoot"], true);
        }
    }
}

#[test]
fn a_user_that_openshift_assigns_takes_over_the_volume_and_manages_users() {
    in_kubernetes(&[], |kubernetes| {
        let mut values = with_administrator(kubernetes, 1);
        kubernetes.install(&values);
        kubernetes.wait_for_log(0, USERS_APPLIED, 1);
        Client::user(kubernetes, "gofka:9094", ("root", PASSWORD)).write(1, "fixed");

        values["openShift"] = json!(true);
        kubernetes.upgrade(&values).expect("no node leaves");
        let owner = kubernetes.pod(0).exec(["stat", "--format=%u:%g", "/proc/1"]).stdout;
        assert_eq!(String::from_utf8_lossy(&owner), format!("{ASSIGNED_ID}:0\n"));
        kubernetes.set("Secret", "root", "password", "rotated");
        kubernetes.wait_for_log(0, "set the password of user root", 1);
        let client = Client::user(kubernetes, "gofka:9094", ("root", "rotated"));
        client.write(1, "assigned");
        client.reads(1, &["fixed", "assigned"]);
    });
}

#[test]
fn a_node_runs_with_another_name_an_extra_volume_and_a_priority() {
    in_kubernetes(&[], |kubernetes| {
        kubernetes.set("Secret", "kafka", "cluster.secret", "follows the name of the cluster");
        kubernetes.set("ConfigMap", "issuer", "keys.json", "from the ConfigMap");
        let mut values = with_administrator(kubernetes, 1);
        values["fullnameOverride"] = json!("kafka");
        values["openShift"] = json!(true);
        values["priorityClassName"] = json!("high");
        values["extraVolumes"] = json!([{"name": "issuer", "configMap": {"name": "issuer"}}]);
        values["extraVolumeMounts"] = json!([{"name": "issuer", "mountPath": "/etc/issuer"}]);
        kubernetes.install(&values);
        kubernetes.wait_for_log(0, USERS_APPLIED, 1);
        let client = Client::user(kubernetes, "kafka:9094", ("root", PASSWORD));
        client.write(1, "renamed");
        client.reads(1, &["renamed"]);
        let mounted = kubernetes.pod(0).exec(["cat", "/etc/issuer/keys.json"]);
        assert_eq!(mounted.stdout, b"from the ConfigMap");
        for kind in ["StatefulSet", "Job"] {
            let pod = &kubernetes.release.the(kind)["spec"]["template"]["spec"];
            assert_eq!(pod["priorityClassName"], "high", "{kind}");
        }
    });
}
