//! Counts the requests that the backups of many nearly idle partitions cause, beside those of
//! `--baseline`.

use std::path::Path;
use std::time::Duration;

use compat_tests::object_store::{Operation, Request, borrowed};
use compat_tests::{batch, raw};

use super::store::{Store, UPLOAD_INTERVAL};
use super::table::{Better, Row};
use super::topic::{self, TIERED};
use super::{Options, off};
use crate::process;

/// `remote.backup.interval.ms` is a minute, so the counts of one interval are those of a minute.
const SETTINGS: [(&str, &str); 2] =
    [("remote.backup.interval.ms", "60000"), (UPLOAD_INTERVAL, "30000")];
/// Each partition gets one record in this time.
const WRITE_PAUSE: Duration = Duration::from_secs(10);
const WRITES_PER_MINUTE: usize = 6;
const MINUTES: usize = 3;

pub(super) fn measure(options: &Options) -> Result<Vec<Row>, String> {
    let own = requests(options, None)?;
    let other = requests(options, Some(&off::baseline(options)?))?;
    let row = |what: &str, is_counted: fn(&Request) -> bool| {
        let [own, other] = [&own, &other]
            .map(|all| [all.iter().filter(|it| is_counted(it)).count() as f64 / MINUTES as f64]);
        let name = format!("{what} per minute for {} nearly idle partitions", options.partitions);
        Row::new(&name, &own).beside("the baseline", &other, Better::Lower)
    };
    Ok(vec![
        row("Requests", |_| true),
        row("PUT requests", |request| request.operation == Operation::Put),
    ])
}

/// The requests of `program`, or of this build, after a first minute.
fn requests(options: &Options, program: Option<&Path>) -> Result<Vec<Request>, String> {
    let store = Store::start();
    let proxy = store.0.proxy();
    let access = store.0.settings_through(&proxy);
    let mut broker = store.prepare_node(&[&borrowed(&access)[..], &SETTINGS].concat());
    if let Some(program) = program {
        broker.run_program(program);
    }
    broker.resume();
    topic::create(&broker, "quiet", options.partitions, 1 << 30, &[TIERED])?;
    let record = batch::of(&[(None, Some(&[b'x'; 100][..]))], batch::now_ms());
    let all: Vec<_> = (0..options.partitions.into()).map(|index| (index, record.clone())).collect();
    let (mut client, mut before) = (raw::Client::connect(broker.address()), 0);
    for write in 0..WRITES_PER_MINUTE * (1 + MINUTES) {
        if write == WRITES_PER_MINUTE {
            before = proxy.requests().len();
        }
        for result in client.produce("quiet", &all) {
            topic::check("produce to", "quiet", result.1)?;
        }
        process::pause(WRITE_PAUSE);
    }
    Ok(proxy.requests().split_off(before))
}
