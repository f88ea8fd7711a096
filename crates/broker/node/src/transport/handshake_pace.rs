//! Throttles the TLS handshakes of a machine with many failed handshakes or authentications.
//!
//! Called before each handshake by the client, internal and HTTP listeners. A ClientHello costs its
//! sender nothing and the node a signature, so one unthrottled machine can keep a core busy.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;

use super::log_limiter::LogLimiter;

/// A machine is throttled after this many failures within [`WINDOW`].
const FAILURES_MAX: u32 = 100;
const WINDOW: Duration = Duration::from_secs(2);
/// How long throttling lasts after the last such window.
const SLOWED_FOR: Duration = Duration::from_secs(5);
/// The pause between two handshakes of a throttled machine.
const PAUSE: Duration = Duration::from_millis(5);
/// The maximum number of tracked machines.
const MACHINES_MAX: usize = 4096;
/// One machine can use a whole IPv6 network.
const NETWORK_MASK: u128 = !0 << 64;

/// What all addresses of one machine have in common.
pub(crate) fn machine(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(it) => Ipv6Addr::from_bits(it.to_bits() & NETWORK_MASK).into(),
        v4 @ IpAddr::V4(_) => v4,
    }
}

/// The machines that have failed lately. Clones share them.
#[derive(Clone, Debug)]
pub struct HandshakePace {
    waiting_max: usize,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    machines: HashMap<IpAddr, Failures>,
    swept: MonotonicMs,
    log_limiter: LogLimiter,
}

#[derive(Debug, Default)]
struct Failures {
    /// When the window began.
    since: MonotonicMs,
    count: u32,
    /// When a window last reached the failure limit.
    slowed: Option<MonotonicMs>,
    /// The machine's connections get this lock in arrival order, and each has a clone.
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Failures {
    fn is_slowed(&self, now: MonotonicMs) -> bool {
        self.slowed.is_some_and(|at| now.since(at) < SLOWED_FOR)
    }
}

impl HandshakePace {
    /// At most `waiting_max` connections per machine may wait, to leave slots for other machines.
    pub fn new(waiting_max: usize) -> Self {
        Self { waiting_max, state: Arc::default() }
    }

    /// Waits until a handshake with `address` may begin. Only throttled machines wait.
    pub async fn turn(&self, address: IpAddr, now: MonotonicMs) -> io::Result<()> {
        let turn = {
            let state = self.state.lock();
            let failures = state.machines.get(&machine(address));
            failures.filter(|it| it.is_slowed(now)).map(|it| it.turn.clone())
        };
        let Some(turn) = turn else { return Ok(()) };
        if Arc::strong_count(&turn) - 1 > self.waiting_max {
            self.failed(address, now);
            return Err(io::Error::other(
                "too many TLS handshakes from the client's address are waiting",
            ));
        }
        let _turn = turn.lock().await;
        tokio::time::sleep(PAUSE).await;
        Ok(())
    }

    /// Records that a connection from `address` ended during its handshake or authentication.
    pub fn failed(&self, address: IpAddr, now: MonotonicMs) {
        let (mut state, machine) = (self.state.lock(), machine(address));
        if now.since(state.swept) >= WINDOW {
            state.swept = now;
            state.machines.retain(|_, it| now.since(it.since) < WINDOW || it.is_slowed(now));
        }
        if state.machines.len() >= MACHINES_MAX && !state.machines.contains_key(&machine) {
            return;
        }
        let failures = state.machines.entry(machine).or_default();
        if failures.count == 0 || now.since(failures.since) >= WINDOW {
            (failures.since, failures.count) = (now, 0);
        }
        failures.count = failures.count.saturating_add(1);
        if failures.count < FAILURES_MAX {
            return;
        }
        let is_new = !failures.is_slowed(now);
        failures.slowed = Some(now);
        if is_new {
            let problem = format_args!(
                "{FAILURES_MAX} TLS handshakes or authentications from this address failed within \
                 {WINDOW:?}. New TLS connections from the address are throttled until the failures \
                 stop"
            );
            state.log_limiter.warn(now, (address, 0).into(), problem);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;
    use crate::clock::timer_now;

    fn waits(pace: &HandshakePace, address: &str, at_ms: u64) -> bool {
        pace.turn(address.parse().unwrap(), MonotonicMs(at_ms)).now_or_never().is_none()
    }

    fn fail(pace: &HandshakePace, address: &str, count: u32, at_ms: u64) {
        (0..count).for_each(|_| pace.failed(address.parse().unwrap(), MonotonicMs(at_ms)));
    }

    #[tokio::test]
    async fn a_machine_is_slowed_while_it_fails_in_masses() {
        let pace = HandshakePace::new(10);
        for at_ms in [1_000, 3_000] {
            fail(&pace, "2001:db8::1", FAILURES_MAX - 1, at_ms);
            assert!(!waits(&pace, "2001:db8::1", at_ms));
        }
        fail(&pace, "2001:db8::2", 1, 4_000);
        assert!(waits(&pace, "2001:db8::3", 8_999), "it is the same network");
        assert!(!waits(&pace, "2001:db8:0:1::1", 4_000) && !waits(&pace, "2001:db8::1", 9_000));
        let (address, begun) = ("2001:db8::1".parse().unwrap(), timer_now());
        let turns = join_all((0..12).map(|_| pace.turn(address, MonotonicMs(4_000)))).await;
        assert_eq!(turns.iter().position(Result::is_err), Some(10));
        assert!(timer_now() - begun >= 10 * PAUSE, "one after the other");
    }

    #[test]
    fn only_so_many_machines_are_remembered_and_not_for_long() {
        let pace = HandshakePace::new(10);
        for number in 0..2 * MACHINES_MAX as u32 {
            pace.failed(number.to_be_bytes().into(), MonotonicMs(0));
        }
        assert_eq!(pace.state.lock().machines.len(), MACHINES_MAX);
        fail(&pace, "10.0.0.1", 1, 2_000);
        assert_eq!(pace.state.lock().machines.len(), 1);
    }
}
