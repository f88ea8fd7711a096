//! Client metrics (KIP-714): each client's subscription, push interval and latest values.
//!
//! Owned by `Broker`; called by GetTelemetrySubscriptions and PushTelemetry, and at each scrape. A
//! client without a subscription has no state, and no task runs. Inactive clients are evicted at a
//! scrape, or when the table is full.

pub mod otlp;
pub mod series;
mod subscriptions;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::Uuid;
use gofka_core::record::compression::decompress;
use gofka_core::record::{BatchError, Compression};
use gofka_core::telemetry::SELECTORS;
use gofka_core::time::MonotonicMs;
use gofka_raft::MetadataImage;
use parking_lot::Mutex;

use subscriptions::Subscriptions;
pub use subscriptions::{Wanted, is_subscribed};

use crate::audit;
use crate::metrics::{PushedByClient, PushedMetrics};

/// Clients that are known at once; what others push is dropped.
const CLIENTS_MAX: usize = 16_384;
/// Series of all clients, and of one.
const SERIES_MAX: usize = 20_000;
const SERIES_OF_CLIENT_MAX: usize = 1_000;
/// A client is forgotten after so many intervals of silence, but not within `KEPT_MIN`.
const KEPT_INTERVALS: u32 = 3;
const KEPT_MIN: Duration = Duration::from_secs(60);
/// Between two looks for silent clients while there is no room.
const SWEEP_PAUSE: Duration = Duration::from_secs(1);

/// A client that asks or pushes.
#[derive(Debug)]
pub struct Client {
    /// The id of its process.
    pub instance: Uuid,
    /// What subscriptions choose by, in the order of [`SELECTORS`].
    pub attributes: [Option<String>; SELECTORS.len()],
}

/// What a client pushes.
#[derive(Clone, Copy, Debug)]
pub struct Push<'a> {
    /// [`Wanted::id`], as it was told.
    pub subscription: i32,
    /// It is the last one.
    pub terminating: bool,
    /// Kafka's number of a codec.
    pub compression: i8,
    /// See [`otlp`].
    pub metrics: &'a [u8],
}

/// A client of which something is wanted.
#[derive(Debug, Default)]
struct Known {
    subscription: i32,
    /// When it may ask for its subscription again, and when it may push.
    may_ask: MonotonicMs,
    may_push: MonotonicMs,
    has_ended: bool,
    expires: MonotonicMs,
    pushed: Arc<PushedByClient>,
}

#[derive(Debug, Default)]
struct Clients {
    known: BTreeMap<Uuid, Known>,
    /// Of all that are known.
    series: usize,
    dropped: u64,
    next_sweep: MonotonicMs,
}

impl Clients {
    fn sweep(&mut self, now: MonotonicMs) {
        self.known.retain(|_, known| known.expires > now);
        self.series = self.known.values().map(|known| known.pushed.series.len()).sum();
        self.next_sweep = now.after(SWEEP_PAUSE);
    }

    /// What is known of a client; none where nothing is wanted of it, or there is no room.
    fn meet(&mut self, instance: Uuid, wanted: &Wanted, now: MonotonicMs) -> Option<&mut Known> {
        if wanted.prefixes.is_empty() {
            self.series -= self.known.remove(&instance)?.pushed.series.len();
            return None;
        }
        let is_full = self.known.len() >= CLIENTS_MAX || self.series >= SERIES_MAX;
        if is_full && now >= self.next_sweep {
            self.sweep(now);
        }
        if self.known.len() >= CLIENTS_MAX && !self.known.contains_key(&instance) {
            return None;
        }
        let (known, subscription) = (self.known.entry(instance).or_default(), wanted.id(instance));
        if known.subscription != subscription {
            *known = Known { subscription, pushed: known.pushed.clone(), ..Known::default() };
        }
        known.expires = now.after(KEPT_MIN.max(wanted.interval() * KEPT_INTERVALS));
        Some(known)
    }

    /// How many series this client may have.
    fn room(&self, instance: Uuid) -> usize {
        let Some(known) = self.known.get(&instance) else { return 0 };
        SERIES_OF_CLIENT_MAX.min(SERIES_MAX - self.series + known.pushed.series.len())
    }
}

/// All that this broker has to do with the metrics of clients.
#[derive(Debug)]
pub struct Telemetry {
    /// `telemetry.max.bytes`.
    pub bytes_max: usize,
    /// `telemetry.always.announce`.
    pub is_always_announced: bool,
    subscriptions: Mutex<Arc<Subscriptions>>,
    clients: Mutex<Clients>,
}

impl Telemetry {
    /// Nobody is known.
    pub fn new(bytes_max: usize, is_always_announced: bool) -> Self {
        let (subscriptions, clients) = Default::default();
        Self { bytes_max, is_always_announced, subscriptions, clients }
    }

    fn wanted_of(&self, image: &MetadataImage, client: &Client) -> Wanted {
        let mut subscriptions = self.subscriptions.lock().clone();
        if !subscriptions.are_those_of(image) {
            subscriptions = Arc::new(Subscriptions::of(image));
            *self.subscriptions.lock() = subscriptions.clone();
        }
        subscriptions.wanted_of(&client.attributes)
    }

    /// What `client` is to push. It may ask once in an interval, and again when that has changed.
    pub fn subscribe(
        &self,
        image: &MetadataImage,
        client: &Client,
        now: MonotonicMs,
    ) -> Result<Wanted, ErrorCode> {
        let wanted = self.wanted_of(image, client);
        if let Some(known) = self.clients.lock().meet(client.instance, &wanted, now) {
            if now < known.may_ask {
                return Err(ErrorCode::ThrottlingQuotaExceeded);
            }
            // Clients spread their first push over the interval.
            (known.may_ask, known.may_push) = (now.after(wanted.interval()), now);
        }
        Ok(wanted)
    }

    /// Shows what `client` pushes in the place of what it has pushed before.
    pub fn take(
        &self,
        image: &MetadataImage,
        client: &Client,
        push: Push<'_>,
        now: MonotonicMs,
    ) -> Result<(), ErrorCode> {
        let wanted = self.wanted_of(image, client);
        let (codec, room) = self.admit(client.instance, &wanted, push, now)?;
        if push.metrics.len() > self.bytes_max {
            return Err(ErrorCode::TelemetryTooLarge);
        }
        if push.metrics.is_empty() || wanted.prefixes.is_empty() {
            return Ok(());
        }
        let data =
            decompress(codec, push.metrics, self.bytes_max).map_err(|error| match error {
                BatchError::TooLarge { .. } => ErrorCode::TelemetryTooLarge,
                _ => ErrorCode::InvalidRecord,
            })?;
        let read = series::of(&data, &|name| wanted.has(name), room);
        let (mut series, dropped) = read.map_err(|_| ErrorCode::InvalidRecord)?;
        let [client_id, instance_id] = [0, 1].map(|at| {
            series::printable(audit::shown(client.attributes[at].as_deref().unwrap_or_default()))
        });
        let clients = &mut *self.clients.lock();
        // Others may have taken room meanwhile.
        let room = clients.room(client.instance);
        clients.dropped += dropped + series.len().saturating_sub(room) as u64;
        series.truncate(room);
        if let Some(known) = clients.known.get_mut(&client.instance) {
            clients.series = clients.series + series.len() - known.pushed.series.len();
            known.pushed = Arc::new(PushedByClient { client_id, instance_id, series });
        }
        Ok(())
    }

    /// How the push is compressed, and how many series it may have, if it is its turn.
    fn admit(
        &self,
        instance: Uuid,
        wanted: &Wanted,
        push: Push<'_>,
        now: MonotonicMs,
    ) -> Result<(Compression, usize), ErrorCode> {
        let codec = Compression::ALL.into_iter().find(|codec| *codec as i8 == push.compression);
        let codec = if push.subscription == wanted.id(instance) {
            codec.ok_or(ErrorCode::UnsupportedCompressionType)
        } else {
            Err(ErrorCode::UnknownSubscriptionId)
        };
        let mut clients = self.clients.lock();
        if let Some(known) = clients.meet(instance, wanted, now) {
            if known.has_ended {
                return Err(ErrorCode::InvalidRequest);
            }
            if now < known.may_push && !push.terminating {
                return Err(ErrorCode::ThrottlingQuotaExceeded);
            }
            known.has_ended = push.terminating;
            known.may_push = now.after(wanted.interval());
            // Who hears one of these two errors has to ask anew.
            known.may_ask = if codec.is_ok() { known.may_push } else { now };
        }
        Ok((codec?, clients.room(instance)))
    }

    /// What a page of metrics shows.
    pub fn shown(&self, now: MonotonicMs) -> PushedMetrics {
        let mut clients = self.clients.lock();
        clients.sweep(now);
        let pushed = clients.known.values().map(|known| known.pushed.clone());
        let pushed = pushed.filter(|pushed| !pushed.series.is_empty()).collect();
        PushedMetrics { clients: pushed, dropped: clients.dropped }
    }
}
