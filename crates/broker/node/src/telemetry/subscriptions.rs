//! What a client is asked to push: all subscriptions that match it, taken together.
//!
//! Called by `mod.rs`. Subscriptions are the settings of the resources `CLIENT_METRICS`; they are
//! compiled when one of them has changed.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::{ConfigValue, client_metrics_key};
use gofka_core::ids::Uuid;
use gofka_core::telemetry::{ClientPattern, SELECTORS};
use gofka_raft::{ConfigResource, MetadataImage, ResourceKind};

/// Also how often a client that no subscription matches asks again.
const INTERVAL_MS: i32 = 300_000;
/// In the place of a prefix: every metric.
const ALL: &str = "*";

type Settings = BTreeMap<String, String>;

/// What one client is to push, and how often.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Wanted {
    /// How the names of the metrics begin; nothing is pushed where there are none.
    pub prefixes: BTreeSet<String>,
    /// The time between two pushes.
    pub interval_ms: i32,
}

impl Wanted {
    /// What the client names with each push; it changes with what is wanted, and not otherwise.
    pub fn id(&self, instance: Uuid) -> i32 {
        let mut hasher = DefaultHasher::new();
        (self, instance).hash(&mut hasher);
        hasher.finish() as i32
    }

    pub(super) fn interval(&self) -> Duration {
        Duration::from_millis(self.interval_ms.unsigned_abs().into())
    }

    pub(super) fn has(&self, metric: &str) -> bool {
        self.prefixes.iter().any(|prefix| prefix == ALL || metric.starts_with(prefix))
    }
}

#[derive(Debug)]
struct Subscription {
    settings: Arc<Settings>,
    wanted: Wanted,
    /// None where an earlier release has taken a pattern that cannot be read; it matches nobody.
    patterns: Option<Vec<ClientPattern>>,
}

impl Subscription {
    fn new(settings: &Arc<Settings>) -> Self {
        let value = |name| client_metrics_key(name)?.parse(settings.get(name)?).ok();
        let list = |name| match value(name) {
            Some(ConfigValue::List(list)) => list,
            _ => Vec::new(),
        };
        let interval_ms = match value("interval.ms") {
            Some(ConfigValue::Integer(interval)) => interval as i32,
            _ => INTERVAL_MS,
        };
        Self {
            settings: settings.clone(),
            wanted: Wanted { prefixes: list("metrics").into_iter().collect(), interval_ms },
            patterns: list("match").iter().map(|text| ClientPattern::parse(text)).collect(),
        }
    }
}

/// All subscriptions.
#[derive(Debug, Default)]
pub(super) struct Subscriptions(Vec<Subscription>);

fn settings(image: &MetadataImage) -> impl Iterator<Item = &Arc<Settings>> {
    let kind = ResourceKind::ClientMetrics;
    let from = image.configs.range(ConfigResource { kind, name: String::new() }..);
    from.take_while(move |(resource, _)| resource.kind == kind).map(|(_, settings)| settings)
}

/// Whether any subscription exists.
pub fn is_subscribed(image: &MetadataImage) -> bool {
    settings(image).any(|settings| !settings.is_empty())
}

impl Subscriptions {
    pub(super) fn of(image: &MetadataImage) -> Self {
        Self(settings(image).map(Subscription::new).collect())
    }

    pub(super) fn are_those_of(&self, image: &MetadataImage) -> bool {
        self.0.iter().map(|known| Arc::as_ptr(&known.settings)).eq(settings(image).map(Arc::as_ptr))
    }

    /// The metrics of all that match `client`, at the shortest of their intervals.
    pub(super) fn wanted_of(&self, client: &[Option<String>; SELECTORS.len()]) -> Wanted {
        let mut all = Wanted { prefixes: BTreeSet::new(), interval_ms: INTERVAL_MS };
        for Subscription { wanted, patterns, .. } in &self.0 {
            if patterns.as_ref().is_some_and(|all| all.iter().all(|one| one.matches(client))) {
                all.prefixes.extend(wanted.prefixes.iter().cloned());
                all.interval_ms = all.interval_ms.min(wanted.interval_ms);
            }
        }
        if all.prefixes.contains(ALL) {
            all.prefixes.retain(|prefix| prefix == ALL);
        }
        all
    }
}
