//! The audit log: successful and failed authentications and denied operations, as log lines and
//! counters. A repeated event is logged once a minute.
//!
//! Called by `net/`, `http/` and handlers, on any thread. `api/src/common/audit_events.rs` logs the
//! changes that clients make, under the same target.

mod tally;

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_auth::principal::Principal;
use gofka_core::time::MonotonicMs;
use tally::{Event, Tally, WINDOW};

use crate::log;
use crate::metrics::Metrics;

/// The target of these lines: `gofka_server::audit`.
pub const TARGET: &str = "gofka_server::audit";

/// How often [`Audit::sum_up`] is called.
pub const SUM_UP_EVERY: Duration = Duration::from_secs(10);

/// Logins that are remembered for a minute: all clients of a large cluster may come back at once.
const LOGINS_MAX: usize = 10_000;
/// The same of refused logins and of denials, in which strangers choose some of the words.
const REFUSALS_MAX: usize = 1_000;
/// Letters of a name in a line: it may be a stranger's, and long.
const NAME_SHOWN_MAX: usize = 128;

/// Writes the lines, and counts.
#[derive(Debug)]
pub struct Audit {
    metrics: Arc<Metrics>,
    logins: Tally<Authenticated>,
    logouts: Tally<SessionEnded>,
    refusals: Tally<Refused>,
    denials: Tally<Denied>,
}

/// A client has authenticated.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Authenticated {
    /// Its name, as [`who`] shows it.
    pub principal: String,
    /// How it was shown.
    pub mechanism: &'static str,
    /// The version of TLS, where it is spoken.
    pub tls: Option<&'static str>,
    /// The listener's name.
    pub listener: String,
}

/// A client's connection is closed because its credential is no longer valid.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SessionEnded {
    /// Its name, as [`who`] shows it.
    pub principal: String,
    /// For a person.
    pub why: &'static str,
    /// The listener's name.
    pub listener: String,
}

/// A client has not shown who it is, and has to leave.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Refused {
    /// For a person. The client hears less.
    pub why: String,
    /// How it should have been shown.
    pub mechanism: &'static str,
    /// The listener's name.
    pub listener: String,
}

/// A client has asked for something that it has no right to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Denied {
    /// Its name, as [`who`] shows it.
    pub principal: String,
    /// What it wanted to do.
    pub operation: Operation,
    /// With what.
    pub resource: ResourceType,
    /// The resource's name, as [`shown`] gives it.
    pub name: String,
}

impl Audit {
    /// Counts in `metrics`.
    pub fn new(metrics: Arc<Metrics>) -> Self {
        Self {
            metrics,
            logins: Tally::new(LOGINS_MAX),
            logouts: Tally::new(LOGINS_MAX),
            refusals: Tally::new(REFUSALS_MAX),
            denials: Tally::new(REFUSALS_MAX),
        }
    }

    /// The client at `peer` is known now.
    pub fn logged_in(&self, now: MonotonicMs, peer: SocketAddr, login: Authenticated) {
        self.metrics.access.accepted(login.mechanism);
        self.logins.note(now, peer, login);
    }

    /// The login of the client at `peer` is over.
    pub fn logged_out(&self, now: MonotonicMs, peer: SocketAddr, logout: SessionEnded) {
        self.logouts.note(now, peer, logout);
    }

    /// The client at `peer` is not let in.
    pub fn refused(&self, now: MonotonicMs, peer: SocketAddr, refused: Refused) {
        self.metrics.access.refused(refused.mechanism);
        self.refusals.note(now, peer, refused);
    }

    /// The client at `peer` does not get what it asks for.
    pub fn denied(&self, now: MonotonicMs, peer: SocketAddr, denied: Denied) {
        self.metrics.access.denied(denied.resource);
        self.denials.note(now, peer, denied);
    }

    /// Tells what was done again, a minute after the last line about it.
    pub fn sum_up(&self, now: MonotonicMs) {
        self.logins.sum_up(now);
        self.logouts.sum_up(now);
        self.refusals.sum_up(now);
        self.denials.sum_up(now);
    }

    /// Tells what there is still to tell: no client is served any more.
    pub fn end(&self, now: MonotonicMs) {
        self.sum_up(now.after(WINDOW));
    }
}

impl Event for Authenticated {
    const PLURAL: &'static str = "logins";

    fn tell(&self, peer: &dyn Display, again: Option<u64>) {
        let Self { principal, mechanism, tls, listener } = self;
        log::info!(principal, mechanism, tls, listener, %peer, again, "logged in");
    }
}

impl Event for SessionEnded {
    const PLURAL: &'static str = "logouts";

    fn tell(&self, peer: &dyn Display, again: Option<u64>) {
        let Self { principal, why, listener } = self;
        log::info!(principal, listener, %peer, again, "logged out: {why}");
    }
}

impl Event for Refused {
    const PLURAL: &'static str = "failed authentications";

    fn tell(&self, peer: &dyn Display, again: Option<u64>) {
        let Self { why, mechanism, listener } = self;
        log::warn!(mechanism, listener, %peer, again, "{why}");
    }
}

impl Event for Denied {
    const PLURAL: &'static str = "denials";

    fn tell(&self, peer: &dyn Display, again: Option<u64>) {
        let Self { principal, operation, resource, name } = self;
        log::info!(principal, ?operation, ?resource, name, %peer, again, "denied");
    }
}

/// A client's name in a line.
pub fn who(principal: &Principal) -> String {
    shown(&principal.to_string()).to_owned()
}

/// A name that a client has given, as lines show it: not the whole of one that is very long.
pub fn shown(name: &str) -> &str {
    let end = name.char_indices().nth(NAME_SHOWN_MAX).map_or(name.len(), |(at, _)| at);
    &name[..end]
}
