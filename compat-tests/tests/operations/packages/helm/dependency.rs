//! The chart as a dependency of another chart, and what an upgrade of a release must not change.

use std::fs;
use std::process::Command;

use compat_tests::process::passes;
use compat_tests::setup::Tool;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::chart::{self, Release, helm_with_chart};

const TEMPLATE: &[&str] = &["template", "shop"];

/// A chart that depends on ours once for each of `names`, with a condition.
fn parent(names: &[&str]) -> TempDir {
    Tool::Helm.ensure();
    Tool::Linters.ensure();
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut dependencies = Vec::new();
    let mut values = json!({"global": {"team": "data"}});
    for &name in names {
        let mut dependency =
            json!({"name": "gofka", "version": "*", "condition": format!("{name}.enabled")});
        if name != "gofka" {
            dependency["alias"] = json!(name);
        }
        dependencies.push(dependency);
        values[name] = json!({"enabled": true, "image": {"repository": "gofka"}});
    }
    let parent = json!({
        "apiVersion": "v2",
        "name": "shop",
        "version": "1.0.0",
        "dependencies": dependencies,
    });
    fs::write(dir.path().join("Chart.yaml"), parent.to_string()).expect("a file");
    fs::write(dir.path().join("values.yaml"), values.to_string()).expect("a file");
    fs::create_dir(dir.path().join("charts")).expect("a directory");
    passes(Command::new("cp").arg("-r").arg(chart::path()).arg(dir.path().join("charts")));
    dir
}

fn render(parent: &TempDir, values: &str) -> Release {
    let rendered = helm_with_chart(parent.path(), TEMPLATE, &[values]);
    Release::parse(&rendered.unwrap_or_else(|why| panic!("{why}")))
}

#[test]
fn the_condition_of_a_dependency_decides_whether_it_is_installed() {
    for name in ["gofka", "kafka"] {
        let parent = parent(&[name]);
        assert_eq!(render(&parent, "{}").name(), "shop-gofka");
        assert_eq!(render(&parent, &format!("{name}: {{enabled: false}}")).0.len(), 0);
    }
}

#[test]
fn two_aliases_need_two_names_and_do_not_select_each_others_pods() {
    let parent = parent(&["orders", "logs"]);
    let refusal = helm_with_chart(parent.path(), TEMPLATE, &[]).expect_err("the names are equal");
    assert!(refusal.contains("both named shop-gofka: set fullnameOverride"), "{refusal}");
    for name in ["logs", "shop", "gofka"] {
        let release = render(&parent, &format!("logs: {{fullnameOverride: {name}}}"));
        let sets: Vec<&Value> = release.all("StatefulSet").collect();
        for field in ["/metadata/name", "/spec/selector/matchLabels/app.kubernetes.io~1name"] {
            assert_ne!(sets[0].pointer(field), sets[1].pointer(field), "{name}");
        }
    }
}

#[test]
fn the_immutable_fields_are_those_of_release_0_4() {
    let released = json!({
        "serviceName": "shop-gofka-nodes",
        "podManagementPolicy": "Parallel",
        "selector": {"matchLabels": {
            "app.kubernetes.io/name": "gofka",
            "app.kubernetes.io/instance": "shop",
            "app.kubernetes.io/component": "node",
        }},
        "volumeClaimTemplates": [{
            "metadata": {"name": "volume"},
            "spec": {
                "accessModes": ["ReadWriteOnce"],
                "resources": {"requests": {"storage": "100Gi"}},
            },
        }],
    });
    for release in [
        render(&parent(&["gofka"]), "{}"),
        render(&parent(&["kafka"]), "{}"),
        Release::render_with(TEMPLATE, "{}"),
        Release::render_with(TEMPLATE, "{fullnameOverride: shop-gofka, openShift: true}"),
    ] {
        let mut spec = release.the("StatefulSet")["spec"].as_object().expect("fields").clone();
        spec.remove("replicas");
        spec.remove("template");
        assert_eq!(Value::Object(spec), released);
        assert_eq!(release.name(), "shop-gofka");
    }
}

/// `helm upgrade --reuse-values` gives the new templates only the old release's values.
#[test]
fn the_values_that_release_0_4_lacks_have_their_defaults_when_absent() {
    const RELEASED: &str = "image replicas clusterSecret clusterDomain settings extraEnv storage \
        resources zones nodeSelector tolerations affinity podAnnotations podLabels \
        serviceAccountName users plaintext tls external tieredStorage podMonitor networkPolicy";
    let parent = parent(&["gofka"]);
    let expected = render(&parent, "{}");
    let mut values = crate::packages::documents("config/helm/gofka/values.yaml").remove(0);
    let fields = values.as_object_mut().expect("fields");
    fields.retain(|name, _| RELEASED.split(' ').any(|released| released == name));
    fs::write(parent.path().join("charts/gofka/values.yaml"), values.to_string()).expect("a file");
    assert_eq!(render(&parent, "{}").0, expected.0);
}
