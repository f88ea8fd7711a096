//! Counts a node's requests to the store through a proxy: while it uploads a topic, while a
//! consumer reads that topic in order, and while the topic is idle.

use std::time::Duration;

use compat_tests::object_store::{Proxy, borrowed};

use super::Options;
use super::store::{OBJECT_BYTES, Store, UPLOAD_INTERVAL};
use super::table::Row;
use super::topic::{NO_LOCAL_RETENTION, TIERED, Topic};
use crate::process;

/// A node may update the cluster's `owner` object this often. The default is 30 s.
const INTERVAL: Duration = Duration::from_secs(10);
/// Makes all periodic work frequent, so that the idle period would see its requests.
const FREQUENT_WORK: [(&str, &str); 2] =
    [("remote.backup.interval.ms", "1000"), ("remote.storage.delete.delay.ms", "0")];
/// For the backup of the metadata, and the sweeps after it.
const SETTLING: Duration = Duration::from_secs(4);
const IDLE: Duration = Duration::from_secs(12);

pub(super) fn measure(options: &Options) -> Result<Vec<Row>, String> {
    let store = Store::start();
    let proxy = store.0.proxy();
    let (access, interval) = (store.0.settings_through(&proxy), INTERVAL.as_millis().to_string());
    let settings = [&borrowed(&access)[..], &[(UPLOAD_INTERVAL, &interval)]].concat();
    let mut broker = store.start_node(&settings);
    let topic = Topic::fill(&broker, "history", 1, 2 * options.objects * OBJECT_BYTES, &[])?;
    let written = count(&proxy, || {
        topic.alter(&[TIERED, NO_LOCAL_RETENTION])?;
        topic.wait_until_offloaded()?;
        process::pause(INTERVAL);
        Ok(())
    })?;
    let read = count(&proxy, || topic.read(topic.records, 1).map(drop))?;

    broker.stop();
    broker.set(UPLOAD_INTERVAL, "100");
    for (name, value) in FREQUENT_WORK {
        broker.set(name, value);
    }
    broker.resume();
    topic.wait_until_backed_up()?;
    process::pause(SETTLING);
    let idle = count(&proxy, || {
        process::pause(IDLE);
        Ok(())
    })?;
    let while_idle = format!("Requests of an idle topic in {} s, with backups", IDLE.as_secs());
    Ok(vec![
        Row::new("Requests per GB written", &[written / topic.gigabytes]),
        Row::new("Requests per GB read", &[read / topic.gigabytes]),
        Row::new(&while_idle, &[idle]),
    ])
}

/// The requests that arrive during `work`.
fn count(proxy: &Proxy, work: impl FnOnce() -> Result<(), String>) -> Result<f64, String> {
    let before = proxy.requests().len();
    work()?;
    Ok((proxy.requests().len() - before) as f64)
}
