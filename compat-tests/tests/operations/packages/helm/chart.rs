//! Renders the chart with Helm, and looks up the objects that it has rendered.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use compat_tests::{paths, setup};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::packages::{documents, elements, text};

const REPOSITORY: &str = "registry.example/gofka";

pub(super) fn path() -> PathBuf {
    paths::root().join("config/helm/gofka")
}

/// Runs `helm WORDS CHART` with these values, which are JSON or YAML. The result has the standard
/// output, or all output after a failure.
pub(super) fn helm(words: &[&str], values: &str) -> Result<String, String> {
    let image = json!({"image": {"repository": REPOSITORY}}).to_string();
    helm_with_chart(&path(), words, &[&image, values])
}

/// The same for any chart, with a file for each of `values`.
pub(super) fn helm_with_chart(
    chart: &Path,
    words: &[&str],
    values: &[&str],
) -> Result<String, String> {
    let home = tempfile::tempdir().expect("a temporary directory");
    let mut command = Command::new(setup::helm());
    // Without the user's configuration, Helm knows no Kubernetes cluster.
    command.env_clear().env("HOME", home.path());
    command.args(words).arg(chart);
    for (index, text) in values.iter().enumerate() {
        let file = home.path().join(format!("values-{index}.yaml"));
        fs::write(&file, text).expect("a file");
        command.arg("--values").arg(file);
    }
    let output = command.output().expect("helm runs");
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        Ok(printed)
    } else {
        Err(printed + &String::from_utf8_lossy(&output.stderr))
    }
}

/// The objects of a release in the namespace `default`.
pub(super) struct Release(pub(super) Vec<Value>);

impl Release {
    pub(super) fn render(values: &str) -> Self {
        Self::render_with(&["template", "gofka"], values)
    }

    pub(super) fn render_with(words: &[&str], values: &str) -> Self {
        Self::parse(&helm(words, values).unwrap_or_else(|why| panic!("{why}")))
    }

    pub(super) fn parse(rendered: &str) -> Self {
        let file = NamedTempFile::new().expect("a file");
        fs::write(&file, rendered).expect("it takes text");
        Self(documents(&file.path().display().to_string()))
    }

    pub(super) fn all(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.0.iter().filter(move |object| object["kind"] == kind)
    }

    /// The only object of this kind.
    pub(super) fn the(&self, kind: &'static str) -> &Value {
        let found: Vec<&Value> = self.all(kind).collect();
        assert_eq!(found.len(), 1, "{kind}");
        found[0]
    }

    pub(super) fn hook(&self, event: &str) -> Option<&Value> {
        self.all("Job").find(|job| {
            text(&job["metadata"]["annotations"]["helm.sh/hook"])
                .split(',')
                .any(|name| name == event)
        })
    }

    /// The name of the StatefulSet.
    pub(super) fn name(&self) -> String {
        text(&self.the("StatefulSet")["metadata"]["name"])
    }

    /// The DNS name that Kubernetes gives the pod of `node`.
    pub(super) fn host(&self, node: usize) -> String {
        let service = text(&self.the("StatefulSet")["spec"]["serviceName"]);
        format!("{}-{node}.{service}.default.svc.cluster.local", self.name())
    }

    pub(super) fn readiness_delay_seconds(&self) -> u16 {
        self.container()["readinessProbe"].get("initialDelaySeconds").map_or(0, number)
    }

    /// The template of the nodes' pods.
    pub(super) fn pod(&self) -> &Value {
        &self.the("StatefulSet")["spec"]["template"]
    }

    pub(super) fn container(&self) -> &Value {
        &self.pod()["spec"]["containers"][0]
    }

    /// The number of the nodes' port with this name.
    pub(super) fn port(&self, name: &Value) -> u16 {
        let port = elements(&self.container()["ports"]).iter().find(|it| it["name"] == *name);
        number(&port.unwrap_or_else(|| panic!("no port is named {name}"))["containerPort"])
    }
}

pub(super) fn number(value: &Value) -> u16 {
    serde_json::from_value(value.clone()).unwrap_or_else(|_| panic!("{value} is no small number"))
}

/// The elements of a list that may be absent.
pub(super) fn optional(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Replaces `$(NAME)` and `$$`, as Kubernetes does in commands, arguments and variables.
pub(super) fn expand(text: &str, variables: &[(String, String)]) -> String {
    let expand_part = |part: &str| {
        variables
            .iter()
            .fold(part.to_owned(), |part, (name, value)| part.replace(&format!("$({name})"), value))
    };
    text.split("$$").map(expand_part).collect::<Vec<_>>().join("$")
}
