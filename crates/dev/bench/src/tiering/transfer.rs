//! Measures the CPU time of uploads and the rate of a cold read, each beside the plain S3 client.
//!
//! Every round has a new store and a new node. The topic is written before it becomes tiered, so
//! that the upload is all that the node does.

use compat_tests::broker::Broker;

use super::store::{OBJECT_BYTES, Store};
use super::table::{Better, Row};
use super::topic::{NO_LOCAL_RETENTION, TIERED, Topic};
use super::{Options, in_turns};
use crate::process::{self, CpuTimer};
use crate::run::pid;

const TOPIC: &str = "history";

#[derive(Clone, Copy)]
enum Side {
    Gofka,
    Plain,
    /// The plain client, when it also reads a file and compares checksums.
    Verifying,
}

/// One kind of transfer, with a value for each round.
#[derive(Default)]
struct Series {
    cpu_seconds_per_gigabyte: Vec<f64>,
    megabytes_per_second: Vec<f64>,
}

#[derive(Default)]
struct Results {
    upload: Series,
    plain_upload: Series,
    verifying_upload: Series,
    cold_read: Series,
    local_read: Series,
    plain_download: Series,
}

impl Series {
    fn add(&mut self, gigabytes: f64, seconds: f64, cpu_seconds: f64) {
        self.cpu_seconds_per_gigabyte.push(cpu_seconds / gigabytes);
        self.megabytes_per_second.push(gigabytes * 1e3 / seconds);
    }

    /// Measures the broker during `work`, which transfers `topic` and returns its seconds.
    fn add_broker(
        &mut self,
        broker: &Broker,
        topic: &Topic,
        work: impl FnOnce() -> Result<f64, String>,
    ) -> Result<(), String> {
        let timer = CpuTimer::start(&[pid(broker)?]);
        let seconds = work()?;
        self.add(topic.gigabytes, seconds, timer.seconds());
        Ok(())
    }

    /// Runs and measures a command of the plain client.
    fn add_plain(&mut self, store: &Store, command: &str, more: &[&str]) -> Result<(), String> {
        let seen = store.plain_client(command, more)?.seen()?;
        let (seconds, cpu) = (seen.number("seconds")?, seen.number("client_cpu_seconds")?);
        self.add(seen.number("bytes")? / 1e9, seconds, cpu);
        Ok(())
    }
}

pub(super) fn measure(options: &Options) -> Result<Vec<Row>, String> {
    let mut results = Results::default();
    for round in 0..options.rounds {
        measure_round(round, options.objects, &mut results)?;
    }
    let Results { upload, plain_upload, verifying_upload, cold_read, local_read, plain_download } =
        &results;
    let cpu = |what, own: &Series, with, other: &Series| {
        let row = Row::new(what, &own.cpu_seconds_per_gigabyte);
        row.beside(with, &other.cpu_seconds_per_gigabyte, Better::Lower)
    };
    let rate = |what, own: &Series, with, other: &Series| {
        let row = Row::new(what, &own.megabytes_per_second);
        row.beside(with, &other.megabytes_per_second, Better::Higher)
    };
    let (upload_cpu, read_cpu) = ("Upload, CPU s per GB", "Cold read, broker's CPU s per GB");
    let (put_and_get, get, local) = ("plain put and get", "plain get", "read from the local log");
    Ok(vec![
        cpu(upload_cpu, upload, put_and_get, plain_upload),
        cpu(upload_cpu, upload, "plain put from a file, and get with a checksum", verifying_upload),
        rate("Upload, MB/s", upload, put_and_get, plain_upload),
        rate("Cold read, MB/s", cold_read, get, plain_download),
        rate("Cold read, MB/s", cold_read, local, local_read),
        cpu(read_cpu, cold_read, get, plain_download),
        cpu(read_cpu, cold_read, local, local_read),
    ])
}

fn measure_round(round: u16, objects: u64, results: &mut Results) -> Result<(), String> {
    let store = Store::start();
    let broker = store.start_node(&[]);
    let (bytes, count) = (objects * OBJECT_BYTES, objects.to_string());
    let topic = Topic::fill(&broker, TOPIC, 1, bytes, &[])?;
    let segment = broker.data_dir().join(format!("{TOPIC}-0/{:020}.log", 0));
    let segment = segment.to_string_lossy();
    let read = || topic.read(topic.records, 1);
    process::write_dirty_pages();
    results.local_read.add_broker(&broker, &topic, read)?;
    in_turns(round, &[Side::Gofka, Side::Plain, Side::Verifying], |side| {
        process::write_dirty_pages();
        process::touch_memory_for(bytes as f64)?;
        match side {
            Side::Gofka => results.upload.add_broker(&broker, &topic, || {
                topic.alter(&[TIERED])?;
                topic.wait_until_uploaded()
            }),
            Side::Plain => {
                results.plain_upload.add_plain(&store, "s3-upload", &["--count", &count])
            }
            Side::Verifying => {
                let words = ["--count", &count, "--file", &segment];
                results.verifying_upload.add_plain(&store, "s3-upload", &words)
            }
        }
    })?;
    topic.alter(&[NO_LOCAL_RETENTION])?;
    topic.wait_until_offloaded()?;
    process::write_dirty_pages();
    in_turns(round, &[Side::Gofka, Side::Plain], |side| match side {
        Side::Gofka => results.cold_read.add_broker(&broker, &topic, read),
        _ => results.plain_download.add_plain(&store, "s3-download", &["--count", &count]),
    })
}
