//! Counts authentications by result, and denied operations.
//!
//! Called by `audit.rs` and `net/reauthentication.rs`. All series exist from the start, because
//! Prometheus computes no rate for the first event of a new series.

use gofka_auth::authorizer::ResourceType;
use gofka_auth::sasl::Mechanism;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;

use super::labels::{LoginLabels, ResourceLabel, ResourceLabels};
use super::series::Series;

/// In the place of a mechanism: the client shows a certificate.
pub const CERTIFICATE_LOGIN: &str = "certificate";
/// In the place of a mechanism: the client shows a password or a token with a request for a page.
pub const HTTP_LOGIN: &str = "http";
/// In the place of a mechanism: the client has named none that is known.
pub const UNKNOWN_LOGIN: &str = "unknown";

const ACCEPTED: &str = "accepted";
const RENEWED: &str = "renewed";
const REFUSED: &str = "refused";

const RESOURCES: [ResourceType; 6] = [
    ResourceType::Topic,
    ResourceType::Group,
    ResourceType::Cluster,
    ResourceType::TransactionalId,
    ResourceType::DelegationToken,
    ResourceType::User,
];

/// The families about who gets in, and who may do what.
#[derive(Debug)]
pub struct AccessMetrics {
    logins: Series<LoginLabels, Counter>,
    denials: Series<ResourceLabels, Counter>,
}

impl AccessMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let logins = Series::new(Counter::default as fn() -> Counter);
        let known = Mechanism::ALL.map(Mechanism::name);
        for mechanism in known.into_iter().chain([CERTIFICATE_LOGIN, HTTP_LOGIN]) {
            logins.with(LoginLabels { result: ACCEPTED, mechanism });
            logins.with(LoginLabels { result: REFUSED, mechanism });
        }
        for mechanism in known {
            logins.with(LoginLabels { result: RENEWED, mechanism });
        }
        logins.with(LoginLabels { result: REFUSED, mechanism: UNKNOWN_LOGIN });
        registry.register(
            "logins",
            "Authentication attempts, by result and mechanism",
            logins.clone(),
        );
        let denials = Series::new(Counter::default as fn() -> Counter);
        for resource in RESOURCES {
            denials.with(ResourceLabels { resource: ResourceLabel(resource) });
        }
        let help = "Operations denied for lack of permission, by resource type";
        registry.register("denials", help, denials.clone());
        Self { logins, denials }
    }

    /// Counts a client that has shown who it is.
    pub fn accepted(&self, mechanism: &'static str) {
        self.logins.with(LoginLabels { result: ACCEPTED, mechanism }).inc();
    }

    /// Counts a client that has shown it again, on the same connection.
    pub fn renewed(&self, mechanism: &'static str) {
        self.logins.with(LoginLabels { result: RENEWED, mechanism }).inc();
    }

    /// Counts a client that has failed to.
    pub fn refused(&self, mechanism: &'static str) {
        self.logins.with(LoginLabels { result: REFUSED, mechanism }).inc();
    }

    /// Counts something that a client had no right to.
    pub fn denied(&self, resource: ResourceType) {
        self.denials.with(ResourceLabels { resource: ResourceLabel(resource) }).inc();
    }
}
