//! Runs a hostile client against a broker, while a well-behaved client sends requests before,
//! during and after the attack, and the kernel counts the broker's memory.
//!
//! Used by `tests/protocol/hostile.rs` and `tests/protocol/hostile_answers.rs`.

use std::fs;
use std::io::{self, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::broker::{Broker, Kind};
use crate::process::StopOnDrop;
use crate::time_limits::{self, HANG};
use crate::wire::{api_versions, connect, read_response};

/// The time between two requests of the well-behaved client.
const REQUEST_INTERVAL: Duration = Duration::from_millis(2);
/// The longest time that the well-behaved client may wait for a response in a benchmark.
const RESPONSE_TIME_LIMIT: Duration = Duration::from_secs(10);
const MIB: u64 = 1 << 20;
/// The time between two readings of the broker's memory.
const MEMORY_INTERVAL: Duration = Duration::from_millis(20);
/// The broker is killed when it has grown by so many times its limit, because some of the bugs
/// would take all memory of the machine.
const KILL_FACTOR: u64 = 4;
/// A buffer for a false length is never written, so only the address space shows it. The allocator
/// reserves 1 GiB at a time, and the false lengths of a test add up to 46 GiB or more.
const ADDRESS_SPACE_LIMIT: u64 = 8 << 30;

/// Runs `attack` while a well-behaved client sends requests. The broker must stay alive, respond to
/// every request of the well-behaved client on one connection, and grow by at most `limit` bytes.
///
/// The test prints the growth. Choose a limit of at least twice the usual value, also with
/// `TOKIO_WORKER_THREADS=16`, and of at most half of what the bug takes.
pub fn undisturbed(limit: u64, attack: impl FnOnce(&Broker)) {
    undisturbed_after(|_| (), limit, attack);
}

/// The same after `set_up`, whose memory does not count.
pub fn undisturbed_after(set_up: impl FnOnce(&Broker), limit: u64, attack: impl FnOnce(&Broker)) {
    let broker = Broker::start(Kind::Gofka, &[]);
    set_up(&broker);
    let mut stream = connect(broker.address(), HANG).expect("a connection");
    ask(&mut stream).expect("a response before the attack");

    let memory = MemoryGrowth::start(broker.pid().expect("it runs"));
    let done = AtomicBool::new(false);
    let slowest = thread::scope(|scope| {
        scope.spawn(|| memory.kill_above(limit * KILL_FACTOR, &done));
        let other_client = scope.spawn(|| ask_until(&done, stream));
        let stop = StopOnDrop(&done);
        attack(&broker);
        drop(stop);
        other_client.join().expect("the other client does not panic")
    });

    let slowest = slowest.unwrap_or_else(|error| {
        panic!("another client was not answered: {error}\n{}", broker.output())
    });
    time_limits::judge("the slowest response to another client", slowest, RESPONSE_TIME_LIMIT);
    assert!(!broker.output().contains("panicked"), "{}", broker.output());

    let grown = memory.peak_bytes();
    println!("the broker grew by {} MiB, and the limit is {} MiB", grown / MIB, limit / MIB);
    assert!(grown <= limit, "the broker took too much memory");
    let reserved = memory.peak_address_space();
    assert!(reserved <= ADDRESS_SPACE_LIMIT, "the address space grew by {} MiB", reserved / MIB);
}

/// The resident memory that a process has gained. The pages of its binary do not count, because
/// their number depends on the page cache.
struct MemoryGrowth {
    pid: u32,
    resident_before: u64,
    files_before: u64,
    address_space_before: u64,
}

impl MemoryGrowth {
    fn start(pid: u32) -> Self {
        fs::write(format!("/proc/{pid}/clear_refs"), "5").expect("the kernel resets the peak");
        Self {
            pid,
            resident_before: status(pid, "VmRSS"),
            files_before: status(pid, "RssFile"),
            address_space_before: status(pid, "VmPeak"),
        }
    }

    fn peak_bytes(&self) -> u64 {
        let peak = status(self.pid, "VmHWM");
        let more_files = status(self.pid, "RssFile").saturating_sub(self.files_before);
        peak.saturating_sub(self.resident_before + more_files)
    }

    fn peak_address_space(&self) -> u64 {
        status(self.pid, "VmPeak") - self.address_space_before
    }

    fn kill_above(&self, bytes: u64, done: &AtomicBool) {
        while !done.load(Ordering::Relaxed) {
            if self.peak_bytes() > bytes {
                let pid = Pid::from_raw(self.pid.cast_signed()).expect("a process id");
                kill_process(pid, Signal::KILL).ok();
                panic!("the broker grew by more than {} MiB, and was killed", bytes / MIB);
            }
            thread::park_timeout(MEMORY_INTERVAL);
        }
    }
}

/// A field of `/proc/PID/status` that counts kB, in bytes.
fn status(pid: u32, field: &str) -> u64 {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).expect("the broker runs");
    let line = text.lines().find(|line| line.starts_with(field)).expect("the broker runs");
    let number = line.split_whitespace().nth(1).and_then(|n| n.parse::<u64>().ok());
    number.expect("a number") * 1024
}

/// Sends requests until one that began after `done` was set has its response. Returns the longest
/// time that the broker took for a response, or the first error.
fn ask_until(done: &AtomicBool, mut stream: TcpStream) -> io::Result<Duration> {
    let mut slowest = Duration::ZERO;
    loop {
        let (is_last, since) = (done.load(Ordering::Relaxed), Instant::now());
        ask(&mut stream)?;
        slowest = slowest.max(since.elapsed());
        if is_last {
            return Ok(slowest);
        }
        thread::park_timeout(REQUEST_INTERVAL);
    }
}

/// Sends one valid ApiVersions request and reads the response.
pub fn ask(stream: &mut TcpStream) -> io::Result<()> {
    stream.write_all(&api_versions(3))?;
    read_response(stream).map(|_| ())
}
