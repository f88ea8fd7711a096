//! One pod, run as the kubelet would: with its variables, volumes and command, as process 1 of its
//! own namespaces, as its user, and with a read-only root.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::net::Ipv4Addr;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::thread;

use compat_tests::cluster::network::Network;
use compat_tests::paths;
use compat_tests::process::{Process, eventually, log_file, passes};
use serde_json::Value;
use tempfile::TempDir;

use super::chart::{expand, number, optional};
use crate::packages::containers::Container;
use crate::packages::{LIMIT, elements, text};

/// The user and the `fsGroup` of a pod that names none, as OpenShift assigns them with group 0.
pub(super) const ASSIGNED_ID: u32 = 1_000_680_000;
const STARTED: &str = "the container is running";
/// Takes the pod's name, then a source, a path and `ro` or `rw` for each mount, `--`, and the
/// command. The mounts are made below `root`, whose directories then cover the machine's.
const ENTRY: &str = r#"set -e
ip route replace default via 10.77.0.1
echo "$1" > /proc/sys/kernel/hostname
shift
mount -o remount,bind,ro /
while [ "$1" != -- ]; do
    mount --bind "$1" "root$2"
    mount -o "remount,bind,$3" "root$2"
    shift 3
done
shift
for top in etc var/lib tmp; do mount --no-canonicalize --rbind "root/$top" "/$top"; done
cd /
echo "the container is running"
exec "$@""#;

/// The data of Secrets and ConfigMaps, by kind, name and key.
pub(super) type Data = BTreeMap<(&'static str, String), BTreeMap<String, String>>;

/// Where a pod runs.
pub(super) struct Placement {
    pub(super) name: String,
    /// Its host in the network, and its index in the StatefulSet.
    pub(super) index: usize,
    /// The zone of its machine, or an empty text.
    pub(super) zone: String,
    /// A hook has none of its own.
    pub(super) address: Option<Ipv4Addr>,
    pub(super) hosts_file: PathBuf,
    /// The directory that has all persistent volumes.
    pub(super) claims: PathBuf,
}

pub(super) struct Pod {
    pub(super) template: Value,
    placement: Placement,
    /// The container that was started last.
    running: Option<(Container, Process)>,
    dir: TempDir,
}

impl Pod {
    pub(super) fn start(template: &Value, placement: Placement, data: &Data) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut pod = Self { template: template.clone(), placement, running: None, dir };
        pod.update_volumes(data);
        pod.start_container(data);
        pod
    }

    fn volume(&self, name: &Value) -> PathBuf {
        let volumes = elements(&self.template["spec"]["volumes"]);
        let dir = if volumes.iter().any(|volume| volume["name"] == *name) {
            self.dir.path().join(format!("volume-{}", text(name)))
        } else {
            self.placement.claims.join(format!("{}-{}", text(name), self.placement.name))
        };
        fs::create_dir_all(&dir).expect("a directory");
        let group = self.id("fsGroup").unwrap_or(ASSIGNED_ID);
        if fs::metadata(&dir).expect("a directory").gid() != group {
            passes(Command::new("chgrp").args(["-R", &group.to_string()]).arg(&dir));
            passes(Command::new("chmod").args(["-R", "g+rwX"]).arg(&dir));
            self.give_to_group(&dir, 0o2775);
        }
        dir
    }

    /// A user or group of the pod's security context.
    fn id(&self, field: &str) -> Option<u32> {
        let id = self.template["spec"]["securityContext"][field].clone();
        serde_json::from_value(id).expect("a number")
    }

    /// Makes the arguments that are added next run as the pod's user, with the variables of the
    /// image and of `container`.
    fn as_its_user<'a>(&self, container: &Container, command: &'a mut Command) -> &'a mut Command {
        let mut in_image = Command::new("env");
        let variables = container.as_its_user(&mut in_image).get_envs();
        command.env_clear().envs(variables.filter_map(|(name, value)| Some((name, value?))));
        command.arg("setpriv").args([
            format!("--reuid={}", self.id("runAsUser").unwrap_or(ASSIGNED_ID)),
            format!("--regid={}", self.id("runAsGroup").unwrap_or(0)),
            format!("--groups={}", self.id("fsGroup").unwrap_or(ASSIGNED_ID)),
        ])
    }

    fn give_to_group(&self, path: &Path, mode: u32) {
        let group = self.id("fsGroup").unwrap_or(ASSIGNED_ID);
        chown(path, None, Some(group)).expect("root may do that");
        fs::set_permissions(path, Permissions::from_mode(mode)).expect("root may do that");
    }

    /// Writes the files of Secrets and ConfigMaps.
    pub(super) fn update_volumes(&self, data: &Data) {
        for volume in elements(&self.template["spec"]["volumes"]) {
            let dir = self.volume(&volume["name"]);
            let projected = optional(&volume["projected"]["sources"]);
            let files = projected.iter().chain([volume]).flat_map(|source| files(source, data));
            let mut modes = ["projected", "secret"].iter().map(|it| &volume[it]["defaultMode"]);
            let mode = modes.find(|mode| !mode.is_null()).map_or(0o644, number);
            for (name, content) in files {
                let new = self.dir.path().join("new");
                fs::write(&new, content).expect("a file");
                self.give_to_group(&new, mode.into());
                fs::rename(new, dir.join(name)).expect("the same file system");
            }
        }
    }

    fn environment(&self, data: &Data) -> Vec<(String, String)> {
        let mut environment = Vec::new();
        for variable in elements(&self.template["spec"]["containers"][0]["env"]) {
            let source = &variable["valueFrom"];
            let value = match source["fieldRef"]["fieldPath"].as_str() {
                Some("metadata.labels['apps.kubernetes.io/pod-index']") => {
                    Some(self.placement.index.to_string())
                }
                Some("metadata.labels['topology.kubernetes.io/zone']") => {
                    Some(self.placement.zone.clone())
                }
                Some("status.podIP") => self.placement.address.map(|address| address.to_string()),
                Some(other) => panic!("{other} is not known here"),
                None if source.is_null() => Some(expand(&text(&variable["value"]), &environment)),
                None => {
                    let secret = source.get("secretKeyRef").map(|key| ("Secret", key));
                    let (kind, key) = secret.unwrap_or(("ConfigMap", &source["configMapKeyRef"]));
                    look_up(kind, key, &key["key"], data)
                }
            };
            environment.extend(value.map(|value| (text(&variable["name"]), value)));
        }
        environment
    }

    /// The arguments of `ENTRY` for the image's files and the volumes.
    fn mounts(&self) -> Vec<String> {
        let image = [
            (paths::gofka(), "/var/lib/bin/gofka".to_owned(), "ro"),
            (self.placement.hosts_file.clone(), "/etc/hosts".to_owned(), "ro"),
            ("/etc/alternatives".into(), "/etc/alternatives".to_owned(), "ro"),
            ("/etc/ssl".into(), "/etc/ssl".to_owned(), "ro"),
        ];
        let volumes = elements(&self.template["spec"]["containers"][0]["volumeMounts"]).iter();
        let volumes = volumes.map(|mount| {
            let mode = if mount["readOnly"] == true { "ro" } else { "rw" };
            (self.volume(&mount["name"]), text(&mount["mountPath"]), mode)
        });
        let mut arguments = Vec::new();
        for (source, path, mode) in image.into_iter().chain(volumes) {
            let target = self.dir.path().join(format!("root{path}"));
            let dir = if source.is_dir() { &target } else { target.parent().expect("a parent") };
            fs::create_dir_all(dir).expect("a directory");
            if !source.is_dir() {
                fs::write(&target, "").expect("a file");
            }
            arguments.extend([source.display().to_string(), path, mode.to_owned()]);
        }
        arguments
    }

    pub(super) fn start_container(&mut self, data: &Data) {
        let (spec, environment) = (&self.template["spec"]["containers"][0], self.environment(data));
        let words = elements(&spec["command"]).iter().chain(optional(&spec["args"]));
        let arguments = words.map(|word| expand(&text(word), &environment)).collect();
        let (name, host) = (self.placement.name.clone(), String::new());
        let container = Container { name, host, published: Vec::new(), arguments, environment };
        let mut command = Command::new("nsenter");
        command.current_dir(&self.dir);
        command.arg(format!("--net={}", Network::namespace(self.placement.index)));
        command.args(["unshare", "--mount", "--uts", "--pid", "--mount-proc", "--kill-child"]);
        command.args(["sh", "-c", ENTRY, "sh", &container.name]).args(self.mounts()).arg("--");
        self.as_its_user(&container, &mut command).args(&container.arguments);
        let log = log_file(&self.dir.path().join("log")).expect("an output file");
        command.stdout(log.try_clone().expect("a second handle")).stderr(log);
        let starts = self.starts();
        let process = Process::spawn(&mut command, None).expect("nsenter starts");
        self.running = Some((container, process));
        // `exec` must not enter the namespaces before they have their process 1.
        assert!(eventually(LIMIT, || self.starts() > starts), "the container did not start");
    }

    /// The output of all containers that the pod has had.
    pub(super) fn log(&self) -> String {
        fs::read_to_string(self.dir.path().join("log")).expect("an output file")
    }

    pub(super) fn starts(&self) -> usize {
        self.log().matches(STARTED).count()
    }

    pub(super) fn process(&mut self) -> &mut Process {
        &mut self.running.as_mut().expect("it has been started").1
    }

    /// Waits for the container to end, and returns whether it has succeeded.
    pub(super) fn wait(&mut self) -> bool {
        self.process().wait(LIMIT * 2).expect("the container ends").success()
    }

    /// Runs these words in the container, as `kubectl exec` does.
    pub(super) fn exec<'a>(&self, words: impl IntoIterator<Item = &'a str>) -> Output {
        let (container, process) = self.running.as_ref().expect("it has been started");
        let mut command = Command::new("nsenter");
        command.arg(format!("--target={}", process.id())).args(["--net", "--mount", "--uts"]);
        command.arg(format!("--pid=/proc/{}/ns/pid_for_children", process.id()));
        self.as_its_user(container, &mut command).args(words).output().expect("nsenter runs")
    }
}

impl Drop for Pod {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("{}:\n{}", self.placement.name, self.log());
        }
    }
}

/// One key of the Secret or ConfigMap that `reference` names.
fn look_up(kind: &'static str, reference: &Value, key: &Value, data: &Data) -> Option<String> {
    let value = object(kind, reference, data).remove(&text(key));
    assert!(value.is_some() || reference["optional"] == true, "{reference} has no {key}");
    value
}

fn object(kind: &'static str, reference: &Value, data: &Data) -> BTreeMap<String, String> {
    let name = text(reference.get("secretName").unwrap_or(&reference["name"]));
    let object = data.get(&(kind, name));
    assert!(object.is_some() || reference["optional"] == true, "{reference} does not exist");
    object.cloned().unwrap_or_default()
}

/// The files of a volume, or of one source of a projected volume.
fn files(source: &Value, data: &Data) -> BTreeMap<String, String> {
    let (kind, reference) = match (source.get("secret"), source.get("configMap")) {
        (Some(reference), _) => ("Secret", reference),
        (_, Some(reference)) => ("ConfigMap", reference),
        _ => return BTreeMap::new(),
    };
    let Some(items) = reference["items"].as_array() else { return object(kind, reference, data) };
    let file = |it: &Value| Some((text(&it["path"]), look_up(kind, reference, &it["key"], data)?));
    items.iter().filter_map(file).collect()
}
