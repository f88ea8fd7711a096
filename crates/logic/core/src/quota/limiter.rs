//! Enforces client quotas: each limiter has those of one key, and measures their clients.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use super::precedence::{Client, Precedence};
use super::samples::{QuotaWindow, SampledSum};
use super::sensors::Sensors;
use super::token_bucket::TokenBucket;
use super::{QuotaEntity, QuotaKey, Quotas};
use crate::time::MonotonicMs;

/// Limits what clients do in a second, on average over some samples.
#[derive(Debug)]
pub struct RateLimiter {
    key: QuotaKey,
    window: QuotaWindow,
    quotas: Arc<Precedence>,
    sensors: Sensors<SampledSum>,
}

impl RateLimiter {
    /// A limiter for `key`, without quotas yet.
    pub fn new(key: QuotaKey, window: QuotaWindow) -> Self {
        Self { key, window, quotas: Arc::default(), sensors: Sensors::default() }
    }

    /// Applies `quotas` from now on.
    pub fn set(&mut self, quotas: &Quotas) {
        self.quotas = Arc::new(Precedence::new(self.key, quotas));
    }

    /// The current quotas, for lookups without the limiter.
    pub fn quotas(&self) -> Arc<Precedence> {
        self.quotas.clone()
    }

    /// Counts what `client` has done, and gives how long it has to pause.
    pub fn record(&mut self, client: Client<'_>, amount: f64, now: MonotonicMs) -> Duration {
        let Some((quota, sharing)) = self.quotas.find(client) else { return Duration::ZERO };
        let sum = self.sensors.of(sharing, now);
        sum.record(amount, self.window, now);
        sum.excess(quota, self.window, now)
    }

    /// Whether `client` may have `amount` now, and how long it has to pause. A rejected amount is
    /// not counted. An amount above the quota of a whole window could never pass, so it is granted
    /// if the quota is not used up, even if other clients share it.
    pub fn give(&mut self, client: Client<'_>, amount: f64, now: MonotonicMs) -> (bool, Duration) {
        let Some((quota, sharing)) = self.quotas.find(client) else {
            return (true, Duration::ZERO);
        };
        let sum = self.sensors.of(sharing, now);
        sum.record(0.0, self.window, now);
        let was_within = sum.excess(quota, self.window, now).is_zero();
        sum.record(amount, self.window, now);
        let pause = sum.excess(quota, self.window, now);
        let is_too_large = amount > quota * self.window.shortest().as_secs_f64();
        if pause.is_zero() || (was_within && is_too_large) {
            return (true, pause);
        }
        sum.record(-amount, self.window, now);
        (false, pause)
    }

    /// The most that `client` may have at once without a pause; `None` where it has no quota.
    pub fn most_at_once(&self, client: Client<'_>) -> Option<f64> {
        let (quota, _) = self.quotas.find(client)?;
        Some(quota * self.window.shortest().as_secs_f64())
    }
}

/// Limits how many partitions clients create and delete (KIP-599). A burst is allowed, and costs
/// its time afterwards.
#[derive(Debug)]
pub struct MutationLimiter {
    window: QuotaWindow,
    quotas: Precedence,
    sensors: Sensors<TokenBucket>,
}

impl MutationLimiter {
    /// A limiter without quotas yet.
    pub fn new(window: QuotaWindow) -> Self {
        Self { window, quotas: Precedence::default(), sensors: Sensors::default() }
    }

    /// Applies `quotas` from now on.
    pub fn set(&mut self, quotas: &Quotas) {
        self.quotas = Precedence::new(QuotaKey::ControllerMutationRate, quotas);
    }

    /// The quota of `client`, and what is left of it.
    fn bucket(&mut self, client: Client<'_>, now: MonotonicMs) -> Option<(f64, &mut TokenBucket)> {
        let (quota, sharing) = self.quotas.find(client)?;
        let bucket = self.sensors.of(sharing, now);
        bucket.fill(quota, self.window, now);
        Some((quota, bucket))
    }

    /// Counts `partitions` that `client` changes, and gives how long it has to pause. A `strict`
    /// quota that is used up already refuses them: then the pause is the error.
    pub fn record(
        &mut self,
        client: Client<'_>,
        partitions: f64,
        strict: bool,
        now: MonotonicMs,
    ) -> Result<Duration, Duration> {
        let Some((quota, bucket)) = self.bucket(client, now) else { return Ok(Duration::ZERO) };
        if strict {
            let debt = bucket.debt(quota);
            if !debt.is_zero() {
                return Err(debt);
            }
        }
        bucket.take(partitions);
        Ok(if strict { Duration::ZERO } else { bucket.debt(quota) })
    }

    /// Counts `partitions` no more: they were not changed after all.
    pub fn take_back(&mut self, client: Client<'_>, partitions: f64, now: MonotonicMs) {
        if let Some((_, bucket)) = self.bucket(client, now) {
            bucket.take(-partitions);
        }
    }
}

/// Limits new connections from each address (KIP-612).
#[derive(Debug)]
pub struct AddressLimiter {
    window: QuotaWindow,
    quotas: HashMap<IpAddr, f64>,
    others: Option<f64>,
    sensors: Sensors<SampledSum>,
}

impl AddressLimiter {
    /// No address has a quota yet.
    pub fn new(window: QuotaWindow) -> Self {
        Self { window, quotas: HashMap::new(), others: None, sensors: Sensors::default() }
    }

    /// Applies `quotas` from now on.
    pub fn set(&mut self, quotas: &Quotas) {
        self.quotas.clear();
        self.others = None;
        for (entity, values) in quotas {
            let QuotaEntity::Ip(address) = entity else { continue };
            let quota = values.get(&QuotaKey::ConnectionCreationRate).copied();
            match address.as_ref().map(|address| address.parse::<IpAddr>()) {
                None => self.others = quota,
                Some(Ok(address)) => {
                    self.quotas.extend(quota.map(|quota| (address.to_canonical(), quota)));
                }
                // The controller takes none that is no address.
                Some(Err(_)) => {}
            }
        }
    }

    /// How long a new connection from `address` comes too early; it counts where that is zero.
    pub fn connect(&mut self, address: IpAddr, now: MonotonicMs) -> Duration {
        let address = address.to_canonical();
        let Some(quota) = self.quotas.get(&address).copied().or(self.others) else {
            return Duration::ZERO;
        };
        let sum = self.sensors.of(address, now);
        sum.record(1.0, self.window, now);
        let early = sum.excess(quota, self.window, now);
        if !early.is_zero() {
            sum.record(-1.0, self.window, now);
        }
        early.min(self.window.sample)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: QuotaWindow = QuotaWindow { samples: 11, sample: Duration::from_secs(1) };
    const ANN: Client<'_> = Client { user: "ann", id: "app" };

    fn quotas(entity: QuotaEntity, key: QuotaKey, quota: f64) -> Quotas {
        Quotas::from([(entity, [(key, quota)].into())])
    }

    #[test]
    fn clients_of_a_user_share_its_quota() {
        let key = QuotaKey::ProducerByteRate;
        let mut limiter = RateLimiter::new(key, WINDOW);
        limiter.set(&quotas(QuotaEntity::User(None), key, 100.0));
        let mut pause =
            |user, id| limiter.record(Client { user, id }, 600.0, MonotonicMs(0)).as_millis();
        assert_eq!(pause("ann", "one"), 0);
        assert_eq!(pause("ann", "two"), 2000);
        assert_eq!(pause("ben", "one"), 0);
    }

    #[test]
    fn a_rejected_amount_does_not_count() {
        let key = QuotaKey::ConsumerByteRate;
        let mut limiter = RateLimiter::new(key, WINDOW);
        limiter.set(&quotas(QuotaEntity::User(None), key, 100.0));
        assert_eq!(limiter.most_at_once(ANN).map(|most| most as u64), Some(1000));
        let mut give = |amount, at| {
            let (given, pause) = limiter.give(ANN, amount, MonotonicMs(at));
            (given, pause.as_millis())
        };
        assert_eq!(give(600.0, 0), (true, 0));
        assert_eq!(give(600.0, 0), (false, 2000));
        assert_eq!(give(400.0, 0), (true, 0));
        // An amount above a whole window's quota passes once the quota is not used up.
        assert_eq!(give(5000.0, 11_000), (true, 40_000));
        assert_eq!(give(1.0, 11_000), (false, 40_010));
    }

    #[test]
    fn a_batch_larger_than_the_quota_comes_beside_a_steady_reader() {
        let key = QuotaKey::ConsumerByteRate;
        let mut limiter = RateLimiter::new(key, WINDOW);
        limiter.set(&quotas(QuotaEntity::User(None), key, 100.0));
        let mut give = |id, amount, at| {
            let client = Client { user: "ann", id };
            limiter.give(client, amount, MonotonicMs(at)).0
        };
        for second in 0..20 {
            assert!(give("steady", 50.0, second * 1000));
        }
        assert!(give("large", 5000.0, 20_000));
        assert!(!give("steady", 50.0, 20_000));
        assert!(!give("large", 5000.0, 20_000));
    }

    #[test]
    fn a_strict_quota_refuses_what_comes_after_a_burst() {
        let mut limiter = MutationLimiter::new(WINDOW);
        let key = QuotaKey::ControllerMutationRate;
        limiter.set(&quotas(QuotaEntity::ClientId(None), key, 1.0));
        let mut record = |partitions, strict| {
            let recorded = limiter.record(ANN, partitions, strict, MonotonicMs(0));
            recorded.map(|pause| pause.as_secs()).map_err(|pause| pause.as_secs())
        };
        assert_eq!(record(20.0, true), Ok(0));
        assert_eq!(record(1.0, true), Err(9));
        assert_eq!(record(1.0, false), Ok(10));
        limiter.take_back(ANN, 10.0, MonotonicMs(0));
        assert_eq!(limiter.record(ANN, 1.0, true, MonotonicMs(0)), Ok(Duration::ZERO));
    }

    #[test]
    fn connections_that_come_too_early_do_not_count() {
        let mut limiter = AddressLimiter::new(WINDOW);
        let entity = QuotaEntity::Ip(Some("::ffff:10.0.0.1".to_owned()));
        limiter.set(&quotas(entity, QuotaKey::ConnectionCreationRate, 1.0));
        let mut early = |address: &str, at| {
            limiter.connect(address.parse().unwrap(), MonotonicMs(at)).as_millis()
        };
        for _ in 0..10 {
            assert_eq!(early("10.0.0.1", 0), 0);
        }
        assert_eq!(early("10.0.0.1", 0), 1000);
        assert_eq!(early("10.0.0.2", 0), 0);
        assert_eq!(early("10.0.0.1", 11_000), 0);
    }
}
