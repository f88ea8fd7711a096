//! Log directories that have changed since this node left them. What a start cannot repair is
//! rejected in one line that says what to do, and nothing is touched. The rest is set aside or left
//! alone.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::faults::disk::Disk;
use compat_tests::faults::namespace;
use compat_tests::ports;
use compat_tests::process::kcat_command;
use compat_tests::program::start;
use compat_tests::{shell, skip};

/// For a test that runs again in another process.
const NAMESPACE_LIMIT: Duration = Duration::from_secs(300);

const RECORD: &str = "kept";

fn kcat(broker: &Broker, arguments: &[&str], input: &str) -> String {
    let mut kcat = kcat_command();
    kcat.args(arguments).args(["-q", "-b", &broker.bootstrap()]);
    let mut child = kcat.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("kcat runs");
    child.stdin.take().expect("a pipe").write_all(input.as_bytes()).expect("kcat reads");
    let output = child.wait_with_output().expect("kcat ends");
    assert!(output.status.success(), "kcat {arguments:?}");
    String::from_utf8(output.stdout).expect("utf-8")
}

fn produce(broker: &Broker, topic: &str) {
    kcat(broker, &["-P", "-t", topic], &format!("{RECORD}\n"));
}

fn records(broker: &Broker, topic: &str) -> String {
    kcat(broker, &["-C", "-e", "-o", "beginning", "-t", topic], "")
}

/// A stopped broker with a record in `orders-0`.
fn stopped() -> Broker {
    let mut broker = Broker::start(Kind::Gofka, &[]);
    produce(&broker, "orders");
    broker.stop();
    broker
}

/// What a path is: a file's text, a link's target, or nothing for a directory.
fn tree(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(dir).expect("a folder") {
        let entry = entry.expect("an entry");
        let (path, kind) = (entry.path(), entry.file_type().expect("a kind"));
        let text = if kind.is_symlink() {
            fs::read_link(&path).expect("a link").into_os_string().into_encoded_bytes()
        } else if kind.is_dir() {
            found.extend(tree(&path));
            Vec::new()
        } else {
            fs::read(&path).expect("a readable file")
        };
        found.insert(path, text);
    }
    found
}

/// Flags that start a node on `dirs`.
fn flags(dirs: &[&Path]) -> Vec<String> {
    let dirs: Vec<String> = dirs.iter().map(|dir| dir.display().to_string()).collect();
    vec![
        format!("--addr=127.0.0.1:{}", ports::free()),
        "--http.addr=127.0.0.1:0".to_owned(),
        "--raft.addr=127.0.0.1:0".to_owned(),
        format!("--log.dirs={}", dirs.join(",")),
    ]
}

/// The one line of a start that fails.
fn line_of(command: &mut Command) -> String {
    let output = command.stdin(Stdio::null()).output().expect("it runs");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("utf-8");
    assert_eq!(output.status.code(), Some(1), "{text}");
    assert_eq!(text.lines().count(), 1, "{text}");
    text
}

/// The line with which a start on `dirs` is refused; that it contains every part of `says`, and
/// that nothing has changed.
fn refused(dirs: &[&Path], more: &[&str], says: &[&str]) {
    let before: Vec<_> = dirs.iter().map(|dir| dir.exists().then(|| tree(dir))).collect();
    let line = line_of(gofka_command().args(flags(dirs)).args(more));
    for part in says {
        assert!(line.contains(part), "{part:?} is not in {line}");
    }
    let after: Vec<_> = dirs.iter().map(|dir| dir.exists().then(|| tree(dir))).collect();
    assert!(before == after, "{line}: something was changed");
}

fn serves_again(broker: &mut Broker) {
    broker.resume();
    assert_eq!(records(broker, "orders").trim(), RECORD);
}

#[test]
fn another_nodes_directory_is_refused() {
    let mut broker = stopped();
    let dir = broker.data_dir();
    refused(&[&dir], &["--node.id=7"], &["belongs to node 0 ", "but this is node 7"]);
    serves_again(&mut broker);
}

#[test]
fn another_clusters_directory_is_refused() {
    let (mut one, other) = (stopped(), stopped());
    let (dir, foreign) = (one.data_dir(), other.data_dir());
    refused(
        &[&dir, &foreign],
        &[],
        &["belongs to cluster", "disk is mounted", foreign.to_str().expect("utf-8")],
    );
    serves_again(&mut one);
}

#[test]
fn records_whose_metadata_is_elsewhere_are_not_put_aside() {
    let mut broker = stopped();
    let (dir, new) = (broker.data_dir(), tempfile::tempdir().expect("a folder"));
    refused(&[new.path(), &dir], &[], &["orders-0 contains records", "disks are mounted"]);
    serves_again(&mut broker);
}

#[test]
fn a_directory_of_an_unknown_release_is_refused() {
    let mut broker = stopped();
    let path = broker.data_dir().join("meta.properties");
    let text = fs::read_to_string(&path).expect("the file");
    fs::write(&path, text.replace("version=1", "version=9")).expect("a writable file");
    refused(&[&broker.data_dir()], &[], &["version 9"]);
    fs::write(&path, text).expect("a writable file");
    serves_again(&mut broker);
}

#[test]
fn partitions_without_meta_properties_are_refused() {
    let mut broker = stopped();
    let (dir, aside) = (broker.data_dir(), broker.data_dir().with_extension("aside"));
    fs::rename(dir.join("meta.properties"), &aside).expect("a file");
    refused(&[&dir], &[], &["no meta.properties", "restore that file"]);
    fs::rename(&aside, dir.join("meta.properties")).expect("a file");
    serves_again(&mut broker);
}

#[test]
fn a_link_out_of_the_directory_is_refused() {
    let mut broker = stopped();
    let (dir, aside) = (broker.data_dir(), broker.data_dir().with_extension("aside"));
    for inside in ["orders-0", "orders-0/00000000000000000000.log"] {
        let path = dir.join(inside);
        fs::rename(&path, &aside).expect("a file or folder");
        symlink(&aside, &path).expect("a link");
        let kept = fs::metadata(&aside).expect("the target").len();
        refused(&[&dir], &[], &["the symbolic link", inside, "replace the link"]);
        assert_eq!(fs::metadata(&aside).expect("the target").len(), kept);
        fs::remove_file(&path).expect("the link");
        fs::rename(&aside, &path).expect("a file or folder");
    }
    serves_again(&mut broker);
}

#[test]
fn a_partition_in_two_directories_is_refused() {
    let mut broker = stopped();
    let (dir, second) = (broker.data_dir(), broker.data_dir().with_extension("second"));
    fs::create_dir(&second).expect("a folder");
    let meta = fs::read_to_string(dir.join("meta.properties")).expect("the file");
    let other = meta.lines().filter(|line| !line.starts_with("directory.id"));
    let other: String = other.flat_map(|line| [line, "\n"]).collect();
    fs::write(second.join("meta.properties"), other).expect("a new file");
    fs::create_dir(second.join("orders-0")).expect("a folder");
    for entry in fs::read_dir(dir.join("orders-0")).expect("a folder") {
        let entry = entry.expect("an entry");
        fs::copy(entry.path(), second.join("orders-0").join(entry.file_name())).expect("a copy");
    }
    refused(&[&dir, &second], &[], &["another log directory has too (orders-0 has", "Move one"]);
    serves_again(&mut broker);
}

#[test]
fn a_service_that_is_killed_finds_what_it_kept_in_memory() {
    if !namespace::is_private() {
        return namespace::test_again_with_disks(&[], NAMESPACE_LIMIT);
    }
    let broker = Broker::prepare(Kind::Gofka, &[]);
    let disk = Disk::below(&broker, 256 << 20).expect("a disk");
    // As systemd and containers start it: with mounts of its own each time.
    let memory = || {
        let mut command = Command::new("unshare");
        command.arg("--mount").arg(gofka_command().get_program()).args(flags(&[disk.path()]));
        let mut service = start(command, disk.path());
        service.waits_for("gofka is listening on");
        service.process.kill();
        let noted = fs::read_to_string(disk.path().join(".gofka_registration"));
        noted.expect("the file").lines().nth(1).map(str::to_owned)
    };
    let first = memory();
    assert!(first.is_some());
    assert_eq!(memory(), first);
}

#[test]
fn a_disk_that_is_not_mounted_is_missed() {
    let mut broker = Broker::prepare(Kind::Gofka, &[]);
    let disk = tempfile::tempdir().expect("a folder");
    let dirs = format!("{},{}", broker.data_dir().display(), disk.path().display());
    broker.set("log.dirs", &dirs);
    broker.resume();
    broker.stop();
    assert!(!broker.output().contains("not mounted"), "{}", broker.output());
    fs::remove_dir_all(disk.path()).expect("a folder that is not in use");
    fs::create_dir(disk.path()).expect("a folder");
    broker.resume();
    assert!(broker.output().contains("If a disk is not mounted"), "{}", broker.output());
}

#[test]
fn a_disk_with_sole_replicas_must_be_mounted_or_given_up() {
    let mut broker = Broker::prepare(Kind::Gofka, &[]);
    let disks = tempfile::tempdir().expect("a directory");
    let (disk, aside) = (disks.path().join("disk"), disks.path().join("aside"));
    broker.set("log.dirs", &format!("{},{}", broker.data_dir().display(), disk.display()));
    broker.resume();
    produce(&broker, "first");
    produce(&broker, "orders");
    broker.stop();
    assert!(disk.join("orders-0").exists());

    let data_dir = broker.data_dir();
    let refusal = |more: &[&str]| {
        let mut command = gofka_command();
        let line = line_of(command.args(flags(&[&data_dir, &disk])).args(more));
        assert!(line.contains("the only in-sync replica of orders-0."), "{line}");
        assert!(line.contains(&format!("is mounted for {}.", disk.display())), "{line}");
        line
    };
    fs::rename(&disk, &aside).expect("a directory");
    refusal(&[]);
    refusal(&["--log.dirs.lost=AAAAAAAAAAAAAAAAAAAAAQ"]);

    fs::remove_dir_all(&disk).expect("a directory");
    fs::rename(&aside, &disk).expect("a directory");
    serves_again(&mut broker);
    broker.stop();

    let advice =
        |line: &str| line.trim().rsplit_once("--log.dirs.lost=").expect("a flag").1.to_owned();
    fs::rename(&disk, &aside).expect("a directory");
    broker.set("log.dirs.lost", &advice(&refusal(&[])));
    broker.resume();
    assert_eq!(records(&broker, "orders"), "");
    assert_eq!(records(&broker, "first").trim(), RECORD);
    let found = shell::run(&format!("doctor -b {}", broker.bootstrap()), "").out;
    assert!(found.contains("records were missing"), "{found}");
    broker.stop();

    // The disk is found again after all.
    fs::remove_dir_all(&disk).expect("a directory");
    fs::rename(&aside, &disk).expect("a directory");
    let line = refusal(&[]);
    assert!(line.contains("To use the older replica"), "{line}");
    broker.set("log.dirs.lost", &advice(&line));
    serves_again(&mut broker);
}

#[test]
fn the_advice_for_a_deleted_meta_properties_keeps_the_records() {
    let mut broker = Broker::start(Kind::Gofka, &[]);
    produce(&broker, "orders");
    broker.stop();

    let dir = broker.data_dir();
    let file = dir.join("meta.properties");
    let original = fs::read_to_string(&file).expect("a node's file");
    let line = |key: &str| original.lines().find(|line| line.starts_with(key)).expect("a line");
    let refusal = || line_of(gofka_command().args(flags(&[&dir])));

    fs::remove_file(&file).expect("a node's file");
    let advice = refusal();
    assert!(advice.contains("the lines version=1, node.id=ID and cluster.id=ID"), "{advice}");
    assert!(advice.contains("To give up the directory's records"), "{advice}");

    let rewritten = format!("version=1\n{}\n{}\n", line("node.id="), line("cluster.id="));
    fs::write(&file, rewritten).expect("a writable directory");
    let advice = refusal();
    assert!(advice.contains(&format!("the line {}.", line("directory.id="))), "{advice}");

    let changed = fs::read_to_string(&file).expect("a node's file");
    let invented = changed.lines().find(|line| line.starts_with("directory.id=")).expect("a line");
    fs::write(&file, changed.replace(invented, line("directory.id="))).expect("a writable file");
    serves_again(&mut broker);
    assert!(!broker.output().contains("log.dirs.lost"), "{}", broker.output());
}

#[test]
fn a_directory_in_use_is_refused_before_another_one_is_created() {
    let broker = Broker::start(Kind::Gofka, &[]);
    let (dir, new) = (broker.data_dir(), broker.data_dir().with_extension("new"));
    let line = line_of(gofka_command().args(flags(&[&new, &dir])));
    assert!(line.contains("in use by another broker"), "{line}");
    assert!(!new.exists());
}

#[test]
fn a_directory_without_permission_is_refused() {
    let mut broker = stopped();
    let dir = broker.data_dir();
    let mut plain = Command::new("setpriv");
    if rustix::process::geteuid().is_root() {
        // Root may write anywhere, so it keeps only the permissions of an ordinary owner.
        plain.arg("--bounding-set=-dac_override,-dac_read_search");
    }
    plain.arg("--").arg(gofka_command().get_program()).args(flags(&[&dir]));
    fs::remove_file(dir.join(".lock")).expect("a file");
    let before = tree(&dir);
    fs::set_permissions(&dir, fs::Permissions::from_mode(0o555)).expect("an owner");
    let line = line_of(&mut plain);
    fs::set_permissions(&dir, fs::Permissions::from_mode(0o755)).expect("an owner");
    assert!(line.contains("has no write permission") && line.contains("chown"), "{line}");
    assert_eq!(tree(&dir), before);
    serves_again(&mut broker);
}

#[test]
fn a_read_only_file_system_is_refused() {
    skip::unless_root();
    let mut broker = stopped();
    let dir = broker.data_dir();
    let script = "mount --bind \"$0\" \"$0\" && mount -o remount,ro,bind \"$0\" && exec \"$@\"";
    let mut inside = Command::new("unshare");
    inside.args(["--mount", "sh", "-c", script]).arg(&dir);
    inside.arg(gofka_command().get_program()).args(flags(&[&dir]));
    let before = tree(&dir);
    let line = line_of(&mut inside);
    assert!(line.contains("read-only: mount it read-write"), "{line}");
    assert_eq!(tree(&dir), before);
    serves_again(&mut broker);
}

#[test]
fn foreign_files_are_left_alone() {
    let mut broker = stopped();
    let dir = broker.data_dir();
    let foreign = ["lost+found", "backup", "orders-old", "orders-01"];
    for name in foreign {
        fs::create_dir(dir.join(name)).expect("a folder");
        fs::write(dir.join(name).join("00000000000000000000.log"), "mine").expect("a file");
    }
    fs::write(dir.join("orders-7"), "a file by a partition's name").expect("a file");
    serves_again(&mut broker);
    broker.stop();
    for name in foreign {
        let path = dir.join(name).join("00000000000000000000.log");
        assert_eq!(fs::read(path).expect("it is there"), b"mine");
    }
    assert!(dir.join("orders-7").is_file());
}

#[test]
fn a_log_without_a_topic_id_is_identified_by_its_name() {
    let mut broker = stopped();
    let path = broker.data_dir().join("orders-0/partition.metadata");
    let text = fs::read(&path).expect("a file");
    fs::remove_file(&path).expect("a file");
    serves_again(&mut broker);
    assert_eq!(fs::read(&path).expect("it was written again"), text);
}

#[test]
fn a_log_of_another_topic_is_set_aside_and_kept() {
    let mut broker = stopped();
    let dir = broker.data_dir();
    let path = dir.join("orders-0/partition.metadata");
    fs::write(&path, "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\n").expect("a file");
    broker.resume();
    assert_eq!(records(&broker, "orders"), "");
    produce(&broker, "orders");
    assert_eq!(records(&broker, "orders").trim(), RECORD);
    assert!(broker.output().contains("mark it as stray"), "{}", broker.output());
    let names = fs::read_dir(&dir).expect("a folder").flatten().map(|entry| entry.path());
    let aside = names.filter(|path| path.to_string_lossy().ends_with("-stray"));
    let aside: Vec<PathBuf> = aside.collect();
    assert_eq!(aside.len(), 1);
    let kept = fs::metadata(aside[0].join("00000000000000000000.log")).expect("its log");
    assert!(kept.len() > 0);
}
