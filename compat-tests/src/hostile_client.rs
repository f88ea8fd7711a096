//! Runs a hostile client against a broker, while a well-behaved client measures how long the broker
//! takes to answer, and the kernel counts the broker's memory.
//!
//! Used by `tests/hostile.rs` and `tests/hostile_answers.rs`.

use std::fs;
use std::io::{self, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::broker::{Broker, Kind};
use crate::process::StopOnDrop;
use crate::wire::{api_versions, connect, read_response};

const LIMIT: Duration = Duration::from_secs(15);
/// The time between two requests of the well-behaved client.
const REQUEST_INTERVAL: Duration = Duration::from_millis(2);
/// The longest time that the well-behaved client may wait for an answer. The limit is far above
/// what a slow machine needs: it finds a broker that stands still, and measures no latency.
const ANSWER_MAX: Duration = Duration::from_secs(10);
const MIB: u64 = 1 << 20;

/// A field of `/proc/PID/status` that counts kB, in bytes.
pub fn status(pid: u32, field: &str) -> u64 {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).expect("the process lives");
    let line = text.lines().find(|line| line.starts_with(field)).expect("the field");
    let number = line.split_whitespace().nth(1).and_then(|n| n.parse::<u64>().ok());
    number.expect("a number") * 1024
}

/// Runs `attack` while a well-behaved client sends requests. The broker must stay alive, answer
/// each request of the well-behaved client within `ANSWER_MAX`, and never take more than `growth`
/// bytes of memory in addition to those that it had before.
pub fn undisturbed(growth: u64, attack: impl FnOnce(&Broker)) {
    let broker = Broker::start(Kind::Gofka, &[]);
    let pid = broker.pid().expect("it runs");
    let before = status(pid, "VmRSS");
    let done = AtomicBool::new(false);
    let slowest = thread::scope(|scope| {
        let other_client = scope.spawn(|| ask_until(&done, &broker));
        let stop = StopOnDrop(&done);
        attack(&broker);
        drop(stop);
        other_client.join().expect("the other client does not panic")
    });
    let slowest = slowest.unwrap_or_else(|error| {
        panic!("another client was not answered: {error}\n{}", broker.output())
    });
    assert!(slowest < ANSWER_MAX, "another client waited {slowest:?}\n{}", broker.output());
    let grown = status(pid, "VmHWM").saturating_sub(before);
    assert!(grown <= growth, "grew by {} MiB", grown / MIB);
    assert!(!broker.output().contains("panicked"), "{}", broker.output());
}

/// Sends requests until `done` is set. Returns the longest time that the broker took for an answer,
/// or the first error.
fn ask_until(done: &AtomicBool, broker: &Broker) -> io::Result<Duration> {
    let mut stream = connect(broker.address(), LIMIT)?;
    let mut slowest = Duration::ZERO;
    while !done.load(Ordering::Relaxed) {
        let since = Instant::now();
        ask(&mut stream)?;
        slowest = slowest.max(since.elapsed());
        thread::park_timeout(REQUEST_INTERVAL);
    }
    Ok(slowest)
}

/// Sends one valid ApiVersions request and reads the answer.
pub fn ask(stream: &mut TcpStream) -> io::Result<()> {
    stream.write_all(&api_versions(3))?;
    read_response(stream).map(|_| ())
}
