//! Generates `config/kubernetes/gofka.yaml` from the chart. `UPDATE=1` rewrites that file.
//!
//! The manifest differs from a release where it has no Helm behind it, and where Kubernetes refuses
//! to change a cluster that an earlier manifest has created.

use std::fs::{self, File};
use std::process::Command;

use compat_tests::paths;
use compat_tests::process::passes;
use compat_tests::setup::{self, Tool};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::chart::{Release, helm};
use crate::packages::{read, text};

const FILE: &str = "config/kubernetes/gofka.yaml";
const HEADER: &str = r#"
# A cluster of three nodes, for Kubernetes 1.28 or later. Nodes authenticate with a shared secret:
#   kubectl create secret generic gofka --from-literal=cluster.secret="$(openssl rand -hex 32)"
#   kubectl apply --filename config/kubernetes/gofka.yaml
# To let users authenticate at gofka:9094, run: kubectl exec gofka-0 -- gofka user add alice --admin
#
# Build the image from config/container/Containerfile, and add your registry to its name below.
# On OpenShift, which assigns the group, remove fsGroup.
#
# This file is generated from the Helm chart, whose templates explain each field:
#   UPDATE=1 cargo xtask test helm::manifest
"#;
/// The image names the user.
const VALUES: &str = "{openShift: true, podSecurityContext: {fsGroup: 65532}}";
/// Stands for the namespace, which each pod reads from its own metadata.
const NAMESPACE: &str = "any-namespace";
/// The image sets the addresses, and serves the registry on its HTTP port.
const IMAGE_FLAGS: [&str; 4] = ["--addr=", "--tls.addr=", "--http.addr=", "--registry.addr"];
/// Only the chart's scripts and hooks need these.
const SCRIPT_VARIABLES: [&str; 3] = ["GOFKA_KAFKA_ENV", "SERVICE", "ADMIN"];

#[test]
fn the_plain_manifest_is_what_the_chart_renders() {
    Tool::Helm.ensure();
    Tool::Linters.ensure();
    let generated = format!("{}{}", HEADER.trim_start(), to_yaml(&objects()));

    if std::env::var_os("UPDATE").is_some() {
        fs::write(paths::root().join(FILE), &generated).expect("the source tree can be written");
    }
    assert_eq!(read(FILE), generated, "{FILE} is stale; its header says how to rewrite it");
}

fn objects() -> Vec<Value> {
    let rendered = helm(&["template", "gofka", "--namespace", NAMESPACE], VALUES);
    let rendered = rendered.unwrap_or_else(|why| panic!("{why}"));
    let release = Release::parse(&rendered.replace(NAMESPACE, "$(NAMESPACE)"));

    let mut objects = Vec::new();
    for kind in ["StatefulSet", "Service", "PodDisruptionBudget"] {
        objects.extend(release.all(kind).cloned());
    }
    for object in &mut objects {
        object["metadata"] = json!({"name": object["metadata"]["name"]});
        simplify(object);
    }

    let set = &mut objects[0]["spec"];
    set["volumeClaimTemplates"][0]["metadata"]["name"] = json!("data");
    remove_scripts(&mut set["template"]["spec"]);
    objects
}

/// Removes the release's labels from each selector, the registry's port, and empty fields.
fn simplify(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, field| {
                !["app.kubernetes.io/instance", "app.kubernetes.io/component"].contains(&&**name)
                    && *field != json!({})
            });
            fields.values_mut().for_each(simplify);
        }
        Value::Array(elements) => {
            elements.retain(|port| port["port"] != 8081 && port["containerPort"] != 8081);
            elements.iter_mut().for_each(simplify);
        }
        _ => {}
    }
}

/// Starts the node with the image's own entry point, and with the volume as its data directory.
fn remove_scripts(pod: &mut Value) {
    // This volume is empty unless the user applies certificate.yaml.
    let secret = json!({"secretName": "gofka-tls", "optional": true, "defaultMode": 0o440});
    pod["volumes"] = json!([{"name": "tls", "secret": secret}]);

    let container = &mut pod["containers"][0];
    container["image"] = json!("gofka");
    container["volumeMounts"] = json!([
        {"name": "data", "mountPath": "/var/lib/gofka"},
        {"name": "tls", "mountPath": "/etc/gofka/tls", "readOnly": true},
    ]);
    let fields = container.as_object_mut().expect("a container");
    fields.retain(|name, _| name != "command" && name != "imagePullPolicy");

    let arguments = container["args"].as_array_mut().expect("arguments");
    arguments.retain(|argument| !IMAGE_FLAGS.iter().any(|flag| text(argument).starts_with(flag)));

    let variables = container["env"].as_array_mut().expect("variables");
    variables.retain(|variable| !SCRIPT_VARIABLES.contains(&&*text(&variable["name"])));
    let source = json!({"fieldRef": {"fieldPath": "metadata.namespace"}});
    variables.insert(0, json!({"name": "NAMESPACE", "valueFrom": source}));
}

fn to_yaml(objects: &[Value]) -> String {
    const SCRIPT: &str =
        "import json, sys, yaml; yaml.safe_dump_all(json.load(sys.stdin), sys.stdout)";

    let file = NamedTempFile::new().expect("a file");
    fs::write(&file, json!(objects).to_string()).expect("it takes text");
    let input = File::open(&file).expect("it exists");
    passes(Command::new(setup::linter("python")).args(["-c", SCRIPT]).stdin(input))
}
