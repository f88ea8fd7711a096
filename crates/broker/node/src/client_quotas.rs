//! Enforces client quotas with the limiters of `gofka_core::quota`, one per key, behind locks.
//!
//! `broker/dynamic_settings.rs` applies changes, `requests/src/throttle.rs` checks each request,
//! and `net/listener.rs` each connection. Quotas do not apply to other nodes of the cluster.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use arc_swap::ArcSwap;
use gofka_config::ServerConfig;
use gofka_core::config::{Setting, broker_setting};
use gofka_core::quota::{
    AddressLimiter, Client, MutationLimiter, Precedence, QuotaEntity, QuotaKey, QuotaWindow,
    Quotas, RateLimiter,
};
use gofka_core::time::MonotonicMs;
use parking_lot::{Mutex, MutexGuard};

/// The quotas in force, and what clients have done lately.
#[derive(Debug)]
pub struct ClientQuotas {
    /// Whether any client has one. Where none has, a request looks at nothing else.
    are_set: AtomicBool,
    /// The longest pause for the time that requests take.
    sample: Duration,
    produced: Rate,
    fetched: Rate,
    worked: Rate,
    changed: Mutex<MutationLimiter>,
    connected: Mutex<AddressLimiter>,
}

/// The limiter of one key, and who has a quota of it: all others go by without its lock.
#[derive(Debug)]
struct Rate {
    quotas: ArcSwap<Precedence>,
    limiter: Mutex<RateLimiter>,
}

impl Rate {
    fn new(key: QuotaKey, window: QuotaWindow) -> Self {
        let limiter = RateLimiter::new(key, window);
        Self { quotas: ArcSwap::new(limiter.quotas()), limiter: Mutex::new(limiter) }
    }

    fn set(&self, quotas: &Quotas) {
        let mut limiter = self.limiter.lock();
        limiter.set(quotas);
        self.quotas.store(limiter.quotas());
    }

    /// The limiter for `client`, if that has a quota.
    fn of(&self, client: Client<'_>) -> Option<MutexGuard<'_, RateLimiter>> {
        let has_quota = self.quotas.load().holds_for(client);
        has_quota.then(|| self.limiter.lock())
    }

    /// Counts `amount`, and gives how long `client` has to pause.
    fn record(&self, client: Client<'_>, amount: f64, now: MonotonicMs) -> Duration {
        let limiter = self.of(client);
        limiter.map_or(Duration::ZERO, |mut limiter| limiter.record(client, amount, now))
    }
}

impl ClientQuotas {
    /// `quotas` hold from the start.
    pub fn new(config: &ServerConfig, quotas: &Quotas) -> Self {
        let window = window_of(
            config,
            broker_setting::QUOTA_WINDOW_NUM,
            broker_setting::QUOTA_WINDOW_SIZE_SECONDS,
        );
        let (samples, seconds) = (
            broker_setting::CONTROLLER_QUOTA_WINDOW_NUM,
            broker_setting::CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS,
        );
        let of_changes = window_of(config, samples, seconds);
        let new = Self {
            are_set: AtomicBool::new(false),
            sample: window.sample,
            produced: Rate::new(QuotaKey::ProducerByteRate, window),
            fetched: Rate::new(QuotaKey::ConsumerByteRate, window),
            worked: Rate::new(QuotaKey::RequestPercentage, window),
            changed: Mutex::new(MutationLimiter::new(of_changes)),
            connected: Mutex::new(AddressLimiter::new(window)),
        };
        new.set(quotas);
        new
    }

    /// From now on, `quotas` hold.
    pub fn set(&self, quotas: &Quotas) {
        for rate in [&self.produced, &self.fetched, &self.worked] {
            rate.set(quotas);
        }
        self.changed.lock().set(quotas);
        self.connected.lock().set(quotas);
        let of_clients = quotas.keys().any(|entity| !matches!(entity, QuotaEntity::Ip(_)));
        self.are_set.store(of_clients, Relaxed);
    }

    /// Whether any client has a quota.
    pub fn are_set(&self) -> bool {
        self.are_set.load(Relaxed)
    }

    /// `client` has sent `bytes` to be written: how long it has to pause.
    pub fn produced(&self, client: Client<'_>, bytes: usize, now: MonotonicMs) -> Duration {
        self.produced.record(client, bytes as f64, now)
    }

    /// Whether `client` may have `bytes` of records now, and how long it has to pause.
    pub fn fetched(&self, client: Client<'_>, bytes: usize, now: MonotonicMs) -> (bool, Duration) {
        let Some(mut limiter) = self.fetched.of(client) else { return (true, Duration::ZERO) };
        limiter.give(client, bytes as f64, now)
    }

    /// `client` gets `bytes` of records whatever its quota: how long it has to pause.
    pub fn delivered(&self, client: Client<'_>, bytes: usize, now: MonotonicMs) -> Duration {
        self.fetched.record(client, bytes as f64, now)
    }

    /// The most bytes of records that `client` may have at once without a pause, if it has a quota.
    pub fn fetch_bytes_max(&self, client: Client<'_>) -> Option<usize> {
        let most = self.fetched.of(client)?.most_at_once(client)?;
        Some(most as usize)
    }

    /// The broker has worked for `client` for so long: how long it has to pause, a sample at most.
    pub fn worked(&self, client: Client<'_>, time: Duration, now: MonotonicMs) -> Duration {
        let percent = time.as_secs_f64() * 100.0;
        self.worked.record(client, percent, now).min(self.sample)
    }

    /// `client` wants `partitions` made or removed: how long it has to pause. Where the pause is
    /// the error, it has to come first: a `strict` quota is used up.
    pub fn changed(
        &self,
        client: Client<'_>,
        partitions: usize,
        strict: bool,
        now: MonotonicMs,
    ) -> Result<Duration, Duration> {
        self.changed.lock().record(client, partitions as f64, strict, now)
    }

    /// Those `partitions` have stayed as they were.
    pub fn not_changed(&self, client: Client<'_>, partitions: usize, now: MonotonicMs) {
        self.changed.lock().take_back(client, partitions as f64, now);
    }

    /// How long a new connection from `address` comes too early.
    pub fn connected(&self, address: IpAddr, now: MonotonicMs) -> Duration {
        self.connected.lock().connect(address, now)
    }
}

/// What two settings say: how many samples there are, and of how many seconds.
fn window_of(config: &ServerConfig, samples: Setting<i64>, seconds: Setting<i64>) -> QuotaWindow {
    QuotaWindow {
        samples: u32::try_from(config.integer(samples)).unwrap_or(1),
        sample: Duration::from_secs(u64::try_from(config.integer(seconds)).unwrap_or(1)),
    }
}
