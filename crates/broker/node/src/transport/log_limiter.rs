//! Rate-limits log lines about clients, so that neither many bad clients nor one client that
//! repeats an error can flood the log.
//!
//! Called from any thread by connections, listeners (including the internal one) and handlers that
//! have a hint for a client's operator.

use std::collections::HashMap;
use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};

use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;

use crate::log;

/// Operators set the level of these warnings with the logger `gofka_server.net`.
const TARGET: &str = "gofka_server::net::log_limiter";
const WINDOW_MS: u64 = 1_000;
const LINES_PER_WINDOW: u32 = 20;
/// The same line about the same machine is written again after this time only.
const REPEAT_MS: u64 = 60_000;
/// The most lines that are remembered to recognize a repeated one.
const REMEMBERED_MAX: usize = 200;

#[derive(Debug, Default)]
struct Window {
    began: MonotonicMs,
    lines: u32,
    /// The number of lines suppressed since the last written line.
    left_out: u64,
    /// When each line was last written, by the client's machine and the text.
    written: HashMap<(IpAddr, String), MonotonicMs>,
}

/// Logs warnings about clients, and suppresses them if there are too many.
#[derive(Debug, Default)]
pub struct LogLimiter(Mutex<Window>);

impl LogLimiter {
    /// Warns of a `problem` with the client at `peer`: its connection is refused or ended, or the
    /// client asks for something that it cannot have.
    pub fn warn(&self, now: MonotonicMs, peer: SocketAddr, problem: impl Display) {
        let problem = problem.to_string();
        let Some(left_out) = self.admit(now, peer.ip(), &problem) else { return };
        if left_out > 0 {
            log::warn!(
                target: TARGET,
                left_out,
                "there were too many warnings about clients, so some were left out of the log"
            );
        }
        log::warn!(target: TARGET, %peer, "{problem}");
    }

    /// The number of lines suppressed before this one, or `None` if this one is suppressed too.
    fn admit(&self, now: MonotonicMs, machine: IpAddr, problem: &str) -> Option<u64> {
        let mut window = self.0.lock();
        if now.0 >= window.began.0 + WINDOW_MS {
            (window.began, window.lines) = (now, 0);
            window.written.retain(|_, at| now.0 < at.0 + REPEAT_MS);
        }
        let line = (machine, problem.to_owned());
        if window.lines >= LINES_PER_WINDOW || window.written.contains_key(&line) {
            window.left_out += 1;
            return None;
        }
        window.lines += 1;
        if window.written.len() < REMEMBERED_MAX {
            window.written.insert(line, now);
        }
        Some(std::mem::take(&mut window.left_out))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_cut_and_counted() {
        let limiter = LogLimiter::default();
        let machine = |number: u8| IpAddr::from([10, 0, 0, number]);
        let at = |ms, number, problem| limiter.admit(MonotonicMs(ms), machine(number), problem);
        let written = (0..100).filter(|number| at(5, *number, "x").is_some()).count();
        assert_eq!(written, LINES_PER_WINDOW as usize);
        assert_eq!(at(1_500, 200, "x"), Some(100 - u64::from(LINES_PER_WINDOW)));
        assert_eq!(at(1_501, 201, "x"), Some(0));
        assert_eq!([at(30_000, 200, "x"), at(30_000, 200, "y")], [None, Some(1)], "once a minute");
        assert_eq!(at(61_500, 200, "x"), Some(0));
    }
}
