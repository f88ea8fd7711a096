//! Sends lookups on several connections, and counts them against the CPU time of the servers.

use std::thread;

use compat_tests::registry::Client;

use super::{Options, schemas};
use crate::process;

/// Each connection has one request in flight.
const CONNECTIONS: u32 = 8;
/// Every schema is longer than this.
const SCHEMA_BYTES_MIN: usize = 100;
/// A prime, so that steps of this size visit all ids in a scattered order.
const STRIDE: u64 = 2_654_435_761;

/// A request that serializers send.
#[derive(Clone, Copy)]
pub(super) enum Lookup {
    ById,
    Latest,
}

impl Lookup {
    pub(super) fn row(self) -> &'static str {
        match self {
            Self::ById => "1,000 lookups by id per CPU second",
            Self::Latest => "1,000 lookups of `latest` per CPU second",
        }
    }

    fn target(self, id: u32) -> String {
        match self {
            Self::ById => format!("/schemas/ids/{id}"),
            Self::Latest => format!("/subjects/{}/versions/latest", schemas::subject_of(id)),
        }
    }
}

/// The thousands of lookups per CPU second of the processes `pids`, in each round.
pub(super) fn measure(
    options: &Options,
    lookup: Lookup,
    connect: &dyn Fn() -> Client,
    pids: &[u32],
) -> Result<Vec<f64>, String> {
    let mut steps: Vec<u64> = (0..CONNECTIONS).map(u64::from).collect();
    let mut round = |seconds: f64| {
        let before = process::sum(pids, process::cpu_seconds)?;
        let end = process::monotonic_seconds() + seconds;
        let count = thread::scope(|scope| {
            let start = |step| {
                let client = connect();
                scope.spawn(move || send(client, lookup, step, options.versions, end))
            };
            let threads: Vec<_> = steps.iter_mut().map(start).collect();
            let counts = threads.into_iter().map(|it| it.join().expect("a client has panicked"));
            counts.sum::<Result<f64, String>>()
        })?;
        Ok(count / 1e3 / (process::sum(pids, process::cpu_seconds)? - before))
    };
    // The first second warms up the server, and is not counted.
    round(1.0)?;
    (0..options.rounds).map(|_| round(options.seconds.into())).collect()
}

/// Sends lookups until the time `end`, and returns their number. Each of them must succeed.
fn send(
    mut client: Client,
    lookup: Lookup,
    step: &mut u64,
    versions: u32,
    end: f64,
) -> Result<f64, String> {
    let mut count = 0.0;
    while process::monotonic_seconds() < end {
        *step += u64::from(CONNECTIONS);
        let target = lookup.target(1 + (*step * STRIDE % u64::from(versions)) as u32);
        // Parsing each response would make this unoptimized client so slow that the server idles.
        match client.exchange("GET", &target, "") {
            Ok((200, body)) if body.len() > SCHEMA_BYTES_MIN => count += 1.0,
            failed => return Err(format!("GET {target} has failed: {failed:?}")),
        }
    }
    Ok(count)
}
