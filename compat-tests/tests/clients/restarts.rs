//! What clients see across restarts of the broker: a clean one, kill -9 at rest, and kill -9 in
//! the middle of producing.

use std::thread;

use compat_tests::broker::{Broker, Kind};
use compat_tests::judge::live;
use compat_tests::phases::{ByClient, RunningClients, all_complaints, ensure_tools};
use compat_tests::scenario::{IDEMPOTENT, RESUME};
use compat_tests::setup::Tool;

fn resume(kind: Kind) -> ByClient {
    let mut seen = ByClient::new();
    let mut broker = Broker::start(kind, &[]);
    RunningClients::start(&broker.bootstrap(), &RESUME[..1]).finish(&mut seen);
    broker.stop();
    broker.resume();
    RunningClients::start(&broker.bootstrap(), &RESUME[1..2]).finish(&mut seen);
    broker.kill();
    broker.resume();
    RunningClients::start(&broker.bootstrap(), &RESUME[2..]).finish(&mut seen);
    seen
}

fn idempotent(kind: Kind) -> ByClient {
    let mut seen = ByClient::new();
    let mut broker = Broker::start(kind, &[]);
    let mut clients = RunningClients::start(&broker.bootstrap(), &IDEMPOTENT[..1]);
    clients.wait_until_ready();
    broker.kill();
    broker.resume();
    clients.finish(&mut seen);
    RunningClients::start(&broker.bootstrap(), &IDEMPOTENT[1..]).finish(&mut seen);
    seen
}

fn check(run: fn(Kind) -> ByClient) {
    Tool::Kafka.ensure();
    ensure_tools();
    let runs: Vec<_> = live().into_iter().map(|k| (k, thread::spawn(move || run(k)))).collect();
    let mut seen: Vec<(Kind, ByClient)> = Vec::new();
    for (kind, run) in runs {
        seen.push((kind, run.join().expect("the run does not panic")));
    }
    let found = all_complaints(&seen);
    assert!(found.is_empty(), "\n{}\n", found.join("\n"));
}

#[test]
fn groups_resume_exactly_where_they_committed() {
    check(resume);
}

#[test]
fn idempotent_producers_survive_a_crash_of_the_broker() {
    check(idempotent);
}
