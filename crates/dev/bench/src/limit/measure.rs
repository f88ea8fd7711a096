//! Runs one load of `cargo xtask limit` on a new topic.

use std::fs;
use std::path::Path;
use std::time::Duration;

use compat_tests::ports;
use tempfile::TempDir;

use super::loads::{Load, Metric, Shape};
use super::systems::{Nodes, on_the_brokers_core};
use crate::json_records::{RECORD_BYTES, payloads};
use crate::load::{self, Seen};
use crate::process::{self, CpuTimer};
use crate::run::Target;
use crate::warm;

const WARM_UP_SECONDS: u32 = 2;
/// How long producers write before the consumers read.
const FILL_SECONDS: u32 = 2;

type Values = Vec<(Metric, f64)>;

/// The client program, with the flags of one load.
struct Client<'a> {
    bootstrap: &'a str,
    flags: Vec<String>,
    _dir: TempDir,
}

pub(super) fn load(nodes: &Nodes, load: Load, seconds: u32) -> Result<Values, String> {
    let Some(target) = &nodes.target else { return on_the_plain_server(load, seconds) };
    let client = Client::new(&target.bootstrap, load)?;
    let topic = format!("limit-{load:?}");
    client.run("create", &topic, 0)?;

    let values = match load {
        Load::Fetch | Load::FetchFromDisk => {
            client.run("repeat", &topic, FILL_SECONDS)?;
            process::write_dirty_pages();
            consume(&client, target, &topic, load == Load::FetchFromDisk, seconds)?
        }
        Load::Transactions => {
            let warm_up = || client.run("transactions", &topic, WARM_UP_SECONDS).map(Some);
            warm::settled(&target.pids, 1, warm_up)?;

            let commits = client.run("transactions", &topic, seconds)?.number("count")?;
            vec![(Metric::Commits, commits / f64::from(seconds))]
        }
        _ => {
            let warm_up = || client.run("repeat", &topic, WARM_UP_SECONDS).map(Some);
            warm::settled(&target.pids, 1, warm_up)?;
            produce(&client, &target.data_dirs[0], &topic, seconds)?
        }
    };

    client.run("delete", &topic, 0)?;
    process::pause(Duration::from_secs(1));
    Ok(values)
}

fn on_the_plain_server(load: Load, seconds: u32) -> Result<Values, String> {
    if matches!(load, Load::Transactions | Load::Fetch | Load::FetchFromDisk) {
        return Ok(Vec::new());
    }

    let dir = TempDir::new().map_err(|cause| format!("a temporary directory: {cause}"))?;
    let address = format!("127.0.0.1:{}", ports::free());
    let partitions = format!("--partitions={}", load.shape().partitions);
    let flags = [partitions.as_str(), "--file", &dir.path().to_string_lossy()];
    let mut server = on_the_brokers_core(|| load::Load::spawn_go("plain", &address, &flags))??;
    server.line()?;

    let mut client = Client::new(&address, load)?;
    client.flags.push("--plain".to_owned());
    client.run("repeat", "plain", WARM_UP_SECONDS)?;
    produce(&client, dir.path(), "plain", seconds)
}

fn produce(client: &Client<'_>, dir: &Path, topic: &str, seconds: u32) -> Result<Values, String> {
    process::write_dirty_pages();
    let written_before = device_bytes(dir)?;
    let seen = client.run("repeat", topic, seconds)?;

    process::write_dirty_pages();
    let written = device_bytes(dir)? - written_before;

    let (seconds, bytes) = (seen.number("seconds")?, seen.number("bytes")?);
    Ok(vec![
        (Metric::Records, seen.number("records")? / seconds / 1e3),
        (Metric::Bytes, bytes / seconds / 1e6),
        (Metric::Written, written / bytes),
    ])
}

fn consume(
    client: &Client<'_>,
    target: &Target,
    topic: &str,
    is_from_disk: bool,
    seconds: u32,
) -> Result<Values, String> {
    let read = || {
        if is_from_disk {
            target.forget(topic)?;
        }

        let timer = CpuTimer::start(&target.pids);
        let seen = client.run("refetch", topic, if is_from_disk { 0 } else { seconds / 2 })?;
        Ok(Some((Metric::Cpu, timer.seconds() / seen.number("bytes")? * 1e9)))
    };
    warm::settled(&target.pids, 1, read)
}

/// The bytes that were written to the device of `dir` since the machine started.
fn device_bytes(dir: &Path) -> Result<f64, String> {
    let device = rustix::fs::stat(dir).map_err(|cause| format!("{}: {cause}", dir.display()))?;
    let (major, minor) = (rustix::fs::major(device.st_dev), rustix::fs::minor(device.st_dev));

    let disks = fs::read_to_string("/proc/diskstats").map_err(|cause| cause.to_string())?;
    let sectors = disks.lines().find_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let is_device = fields[0].parse() == Ok(major) && fields[1].parse() == Ok(minor);
        fields.get(9).filter(|_| is_device)?.parse::<f64>().ok()
    });

    let why = || format!("{} is on no block device; set TMPDIR to one", dir.display());
    Ok(512.0 * sectors.ok_or_else(why)?)
}

impl<'a> Client<'a> {
    fn new(bootstrap: &'a str, load: Load) -> Result<Self, String> {
        let dir = TempDir::new().map_err(|cause| format!("a temporary directory: {cause}"))?;
        let Shape { connections, partitions, records } = load.shape();
        let mut flags = vec![
            format!("--producers={connections}"),
            format!("--consumers={connections}"),
            format!("--partitions={partitions}"),
            format!("--count={records}"),
            format!("--size={RECORD_BYTES}"),
            format!("--zstd={}", load == Load::Zstd),
        ];

        if matches!(load, Load::Json | Load::Zstd) {
            let file = dir.path().join("records");
            fs::write(&file, payloads()).map_err(|cause| format!("{}: {cause}", file.display()))?;
            flags.extend(["--idempotent".to_owned(), format!("--file={}", file.display())]);
        }
        Ok(Self { bootstrap, flags, _dir: dir })
    }

    fn run(&self, command: &str, topic: &str, seconds: u32) -> Result<Seen, String> {
        let own = [format!("--topic={topic}"), format!("--seconds={seconds}")];
        let flags: Vec<&str> = self.flags.iter().chain(&own).map(String::as_str).collect();

        load::Load::spawn_go(command, self.bootstrap, &flags)?.seen()
    }
}
