//! Authenticates HTTP clients, and decides whether they may read metrics and health details.
//!
//! Called by `mod.rs`, `console.rs` and `registry_access.rs` for each request, with the current
//! metadata, so a new password or ACL applies at once. Anonymous clients get the same access as on
//! plaintext listeners.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use gofka_auth::access::{self, Action, Caller, ClusterPolicy, Identity, MetricsAccess, Policy};
use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_auth::principal::Principal;
use gofka_auth::sasl::http::check_metrics_token;
use gofka_config::{Address, Role, SecurityProtocol, ServerConfig};
use gofka_core::config::broker_setting;
use gofka_node::audit::{self, Audit, Authenticated, Denied, Refused};
use gofka_node::clock::Clock;
use gofka_node::metrics::{HTTP_LOGIN, Metrics};
use gofka_node::security::policy;
use gofka_raft::{Controller, MetadataImage};

use super::origin::is_from_foreign_page;
use super::passwords::Passwords;
use super::tls::Peer;

/// What the audit log calls this port.
const LISTENER: &str = "HTTP";
/// Makes a browser prompt for a user name and password.
const CHALLENGE: &str = "Basic realm=\"Gofka\", charset=\"UTF-8\"";

/// Authenticates and authorizes the HTTP clients of one node.
#[derive(Debug)]
pub struct Guard {
    pub(super) config: Arc<ServerConfig>,
    clock: Clock,
    pub(super) audit: Audit,
    /// Set once the node is ready; before that, its metadata may be stale.
    controller: OnceLock<Controller>,
    /// The node has a certificate of its cluster, which may therefore have users.
    may_have_users: bool,
    passwords: Passwords,
}

/// The credentials in the `Authorization` header. They have no `Debug`.
pub(super) enum Credentials {
    Password { name: String, password: String },
    Token(String),
}

/// Why a request is rejected.
#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) code: StatusCode,
    pub(super) why: String,
}

impl Refusal {
    pub(super) fn new(code: StatusCode, why: impl Into<String>) -> Self {
        Self { code, why: why.into() }
    }

    /// The response with this body.
    pub(super) fn with(&self, body: impl IntoResponse) -> Response {
        let asks = self.code == StatusCode::UNAUTHORIZED;
        let challenge = asks.then_some([(header::WWW_AUTHENTICATE, CHALLENGE)]);
        (self.code, challenge, body).into_response()
    }
}

impl Credentials {
    /// The credentials of a request, if it has a supported kind.
    pub(super) fn of(headers: &HeaderMap) -> Option<Self> {
        let (scheme, text) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
        if scheme.eq_ignore_ascii_case("bearer") {
            return Some(Self::Token(text.trim().to_owned()));
        }
        let text = Some(text.trim()).filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
        let text = String::from_utf8(BASE64_STANDARD.decode(text).ok()?).ok()?;
        let (name, password) = text.split_once(':')?;
        Some(Self::Password { name: name.to_owned(), password: password.to_owned() })
    }
}

impl Guard {
    /// The guard of a starting node.
    pub fn new(
        config: Arc<ServerConfig>,
        clock: Clock,
        metrics: Arc<Metrics>,
        may_have_users: bool,
    ) -> Self {
        let (audit, controller) = (Audit::new(metrics), OnceLock::new());
        Self { config, clock, audit, controller, may_have_users, passwords: Passwords::new() }
    }

    /// Marks the node as ready, with the metadata of `controller`.
    pub fn serve(&self, controller: Controller) {
        let _ = self.controller.set(controller);
    }

    pub(super) const fn clock(&self) -> Clock {
        self.clock
    }

    pub(super) fn image(&self) -> Result<Arc<MetadataImage>, Refusal> {
        let why = "this node is starting and has not loaded its users yet. Try again shortly";
        let starts = || Refusal::new(StatusCode::SERVICE_UNAVAILABLE, why);
        self.controller.get().map(Controller::image).ok_or_else(starts)
    }

    fn policy<'a>(&'a self, cluster: &'a dyn Fn() -> Option<ClusterPolicy<'a>>) -> Policy<'a> {
        Policy { may_have_users: self.may_have_users, ..policy::of_node(&self.config, cluster) }
    }

    /// Whether `peer`, with this identity, may perform `action`.
    pub(super) fn decide(&self, identity: Identity<'_>, peer: Peer, action: Action<'_>) -> bool {
        let caller =
            Caller { identity, host: peer.address.ip(), is_same_machine: peer.is_same_machine };
        let image = self.image().ok();
        access::decide(caller, action, &self.policy(&|| image.as_deref().map(policy::of_cluster)))
    }

    /// Whether a client has a way to authenticate, or may have one once the node has started.
    pub(super) fn can_authenticate(&self) -> bool {
        let image = self.image().ok();
        self.policy(&|| image.as_deref().map(policy::of_cluster)).can_authenticate()
    }

    /// Whether `peer` may read the metrics without authenticating.
    pub(super) fn trusts(&self, peer: Peer, headers: &HeaderMap) -> bool {
        self.decide(Identity::Anonymous, peer, self.read_metrics())
            && self.check_host(headers).is_ok()
    }

    /// Refuses an anonymous request that may come from a page of another website.
    pub(super) fn check_host(&self, headers: &HeaderMap) -> Result<(), Refusal> {
        let image = self.image().ok();
        let endpoints =
            image.iter().flat_map(|it| it.brokers.values()).flat_map(|it| &it.endpoints);
        let names = endpoints.map(|it| &it.host).chain(&self.config.tls_listener.names);
        if !is_from_foreign_page(headers, names.map(String::as_str)) {
            return Ok(());
        }
        let why = "a browser must authenticate under this host name, which could belong to another \
                   website. Use the node's IP address, or add the name to tls.names";
        Err(Refusal::new(StatusCode::FORBIDDEN, why))
    }

    fn read_metrics(&self) -> Action<'static> {
        let access = match self.config.text(broker_setting::METRICS_ACCESS).as_str() {
            "all" => MetricsAccess::All,
            "login" => MetricsAccess::Login,
            _ => MetricsAccess::Auto,
        };
        let image = self.image().ok();
        let brokers = image.iter().flat_map(|image| image.brokers.values());
        let (plain, protected): (Vec<_>, Vec<_>) = brokers
            .flat_map(|broker| &broker.endpoints)
            .partition(|it| it.security_protocol == SecurityProtocol::Plaintext as i16);
        let has_exposed_plaintext = if self.config.role == Role::Controller {
            // A dedicated controller knows only the advertised addresses of the brokers.
            plain.iter().any(|it| !Address { host: Some(it.host.clone()), port: 0 }.is_loopback())
        } else {
            self.config.exposed_listeners().any(|listener| !listener.protocol.has_tls())
        };
        let has_protected_listener = !protected.is_empty();
        Action::ReadMetrics { access, has_exposed_plaintext, has_protected_listener }
    }

    /// Refuses a client that may not read the metrics.
    pub(super) async fn admit_to_metrics(
        &self,
        peer: Peer,
        headers: &HeaderMap,
    ) -> Result<(), Refusal> {
        // Ignore credentials here: a proxy or a shared scraper may send those of another service.
        if self.trusts(peer, headers) {
            return Ok(());
        }
        let Some(credentials) = Credentials::of(headers) else {
            self.image()?;
            self.tell_denied(Principal::anonymous(), peer, Operation::Describe, "/metrics");
            if !self.can_authenticate() {
                self.check_host(headers)?;
            }
            let why = "metrics require a user with Describe permission on the cluster. Create a \
                       user and its token with gofka user add NAME --metrics";
            return Err(Refusal::new(StatusCode::UNAUTHORIZED, why));
        };
        let user = self.log_in(peer, &credentials).await?;
        if self.decide(Identity::User(user.name()), peer, self.read_metrics()) {
            return Ok(());
        }
        self.tell_denied(&user, peer, Operation::Describe, "/metrics");
        let name = user.name();
        let why = format!(
            "{name} lacks Describe permission on the cluster. Grant it with gofka acl add {name} \
             --allow describe --cluster"
        );
        Err(Refusal::new(StatusCode::FORBIDDEN, why))
    }

    /// Audits that the request for `path` was denied.
    pub(super) fn tell_denied(
        &self,
        who: &Principal,
        peer: Peer,
        operation: Operation,
        path: &str,
    ) {
        let (resource, name) = (ResourceType::Cluster, path.to_owned());
        let denied = Denied { principal: audit::who(who), operation, resource, name };
        self.audit.denied(self.clock.monotonic(), peer.address, denied);
    }

    /// Authenticates the client by its password or its metrics token.
    pub(super) async fn log_in(
        &self,
        peer: Peer,
        credentials: &Credentials,
    ) -> Result<Principal, Refusal> {
        let image = self.image()?;
        self.log_in_with(peer, HTTP_LOGIN, self.check(&image, credentials)).await
    }

    /// Authenticates the client by `check`, which returns the user name or the cause of the
    /// failure. A failure is reported after a delay, and without the cause.
    pub(super) async fn log_in_with(
        &self,
        peer: Peer,
        mechanism: &'static str,
        check: impl Future<Output = Result<String, String>>,
    ) -> Result<Principal, Refusal> {
        let delay = self.config.integer(broker_setting::CONNECTION_FAILED_AUTHENTICATION_DELAY_MS);
        // The delay starts now, so that the duration of the check reveals nothing.
        let pause = tokio::time::sleep(Duration::from_millis(u64::try_from(delay).unwrap_or(0)));
        let (listener, is_private) = (LISTENER.to_owned(), peer.is_private());
        let in_plain_text = "passwords and tokens from other machines are only accepted over HTTPS";
        let checked = if is_private { check.await } else { Err(in_plain_text.into()) };
        let now = self.clock.monotonic();
        match checked.map(Principal::user) {
            Ok(user) => {
                let login =
                    Authenticated { principal: audit::who(&user), mechanism, tls: None, listener };
                self.audit.logged_in(now, peer.address, login);
                Ok(user)
            }
            Err(cause) => {
                let why = format!("authentication failed: {cause}");
                self.audit.refused(now, peer.address, Refused { why, mechanism, listener });
                pause.await;
                Err(if is_private {
                    Refusal::new(
                        StatusCode::UNAUTHORIZED,
                        "authentication failed. The node's log gives the reason",
                    )
                } else {
                    Refusal::new(StatusCode::FORBIDDEN, in_plain_text)
                })
            }
        }
    }

    /// Returns the user name, or the cause of the failure.
    async fn check(
        &self,
        image: &MetadataImage,
        credentials: &Credentials,
    ) -> Result<String, String> {
        let (name, password) = match credentials {
            Credentials::Token(token) => return check_metrics_token(&image.users, token),
            Credentials::Password { name, password } => (name, password),
        };
        let mut logins =
            self.config.logins.iter().filter(|(it, _)| !self.config.requires_certificate(it));
        if !logins.any(|(_, rules)| rules.has_plain_user(name, password)) {
            self.passwords.check(&image.users, name, password).await?;
        }
        Ok(name.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_read_as_clients_write_them() {
        for (text, expected) in [
            ("Basic YW5uOmE6w7w=", "ann with a:ü"),
            ("basic  YW5uOg== ", "ann with "),
            ("BEARER a.b", "a.b"),
            ("Basic YW5u", "none"),
            ("Basic /w==", "none"),
            ("Digest YW5uOg==", "none"),
            ("Bearer", "none"),
        ] {
            let headers = HeaderMap::from_iter([(header::AUTHORIZATION, text.parse().unwrap())]);
            let read = match Credentials::of(&headers) {
                Some(Credentials::Password { name, password }) => format!("{name} with {password}"),
                Some(Credentials::Token(token)) => token,
                None => "none".to_owned(),
            };
            assert_eq!(read, expected, "{text}");
        }
    }
}
