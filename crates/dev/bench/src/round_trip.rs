//! One request after the other from a bare socket: what is left of a record's time when its client
//! costs nothing, and what of that is the machine's.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Instant;

use compat_tests::raw::Client;

use super::process::thread_cpu_seconds;
use super::run::Run;

/// A produce of one record of 1 kB, and its answer, on the wire.
pub(super) const REQUEST_BYTES: usize = 1112;
pub(super) const ANSWER_BYTES: usize = 56;
const VALUE: [u8; 1000] = [b'v'; 1000];

/// Times in microseconds, the shortest first; one at least.
pub(super) struct Times(Vec<f64>);

impl Times {
    /// The time that this share of them has not exceeded.
    pub(super) fn at(&self, share: f64) -> f64 {
        self.0[(share * (self.0.len() - 1) as f64) as usize]
    }
}

/// What a round trip takes without a broker.
pub(super) struct Echo {
    pub(super) times: Times,
    /// Of the thread that answers, for each.
    pub(super) cpu_micros: f64,
}

impl Echo {
    /// Puts it beside those percentiles, in ms, that the benchmark has rows for.
    pub(super) fn add_as_floor(&self, run: &mut Run<'_>) {
        for (key, share) in [("p50", 0.5), ("p99", 0.99), ("p999", 0.999)] {
            if run.keys().any(|has| has == key) {
                run.add_floor(key, self.times.at(share) / 1e3);
            }
        }
    }
}

/// The times in which `topic` acknowledges a record.
pub(super) fn of_broker(address: SocketAddr, topic: &str, count: u64) -> Result<Times, String> {
    let mut client = Client::connect(address);
    times_of(count, || match client.send(topic, 0, &[&VALUE]) {
        (0, _) => Ok(()),
        (code, _) => Err(format!("a record was refused with error {code}")),
    })
}

/// The same from a thread that answers as many bytes with as many, and does nothing else.
pub(super) fn of_echo(count: u64) -> Result<Echo, String> {
    let failed = |cause: io::Error| format!("an echo over loopback: {cause}");
    let (mut stream, accepted) = connection().map_err(failed)?;
    let answering = thread::spawn(move || echo(accepted, count));
    let mut answer = [0; ANSWER_BYTES];
    let times = times_of(count, || {
        stream.write_all(&[0; REQUEST_BYTES]).map_err(failed)?;
        stream.read_exact(&mut answer).map_err(failed)
    })?;
    let cpu_seconds = answering.join().map_err(|_| "the echo has panicked")?.map_err(failed)?;
    Ok(Echo { times, cpu_micros: cpu_seconds * 1e6 / count as f64 })
}

/// Both ends of a connection over loopback.
pub(super) fn connection() -> io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let caller = TcpStream::connect(listener.local_addr()?)?;
    let (accepted, _) = listener.accept()?;
    caller.set_nodelay(true)?;
    accepted.set_nodelay(true)?;
    Ok((caller, accepted))
}

/// Answers so many times; the CPU time that this took.
fn echo(mut stream: TcpStream, count: u64) -> io::Result<f64> {
    let mut request = [0; REQUEST_BYTES];
    let before = thread_cpu_seconds();
    for _ in 0..count {
        stream.read_exact(&mut request)?;
        stream.write_all(&[0; ANSWER_BYTES])?;
    }
    Ok(thread_cpu_seconds() - before)
}

fn times_of(count: u64, mut once: impl FnMut() -> Result<(), String>) -> Result<Times, String> {
    let mut took = Vec::new();
    for _ in 0..count {
        let begin = Instant::now();
        once()?;
        took.push(begin.elapsed().as_secs_f64() * 1e6);
    }
    took.sort_by(f64::total_cmp);
    if took.is_empty() { Err("nothing was asked".to_owned()) } else { Ok(Times(took)) }
}
