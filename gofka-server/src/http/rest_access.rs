//! Decides whether an HTTP client may use the REST API, and as whom.
//!
//! Clients authenticate as for the schema registry. But other machines need `rest.access`: a
//! firewall may admit them to this port, for metrics, and not to the Kafka port.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use axum::http::{HeaderMap, HeaderValue, header};
use gofka_assembly::RunError;
use gofka_auth::access::{Action, Identity, RestAccess};
use gofka_auth::authorizer::Operation;
use gofka_auth::principal::Principal;
use gofka_auth::sasl::Mechanism;
use gofka_config::ServerConfig;
use gofka_core::config::broker_setting;
use gofka_raft::MetadataImage;
use gofka_rest::{Admitted, Caller};
use gofka_rest_format::routes::PREFIX;
use gofka_rest_format::{Error, Result};

use super::guard::{Credentials, Guard, Refusal};
use super::kafka_listeners::KafkaListeners;
use super::origin::is_local;
use super::registry_access::{Service, is_from_another_site, log_in};
use super::tls::{Accepted, Peer};

const SERVICE: Service = Service { name: "the REST API", path: PREFIX };
/// How often a busy stream verifies its token again.
const TOKEN_CHECK_MS: u64 = 1_000;

type Validity = Box<dyn Fn(&MetadataImage) -> bool + Send + Sync>;

/// The settings that admit clients to the REST API of one broker.
pub struct RestGuard {
    guard: Arc<Guard>,
    listeners: Arc<KafkaListeners>,
    access: RestAccess,
    is_auto: bool,
    /// Whether a password is enough on a listener of the settings.
    takes_passwords: bool,
    origins: Vec<String>,
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::new(u32::from(refusal.code.as_u16()) * 100 + 1, refusal.why)
    }
}

impl RestGuard {
    /// Fails if `rest.cors.origins` has something that no browser would send.
    pub fn new(guard: Arc<Guard>, listeners: Arc<KafkaListeners>) -> Result<Self, RunError> {
        let origins = guard.config.list(broker_setting::REST_CORS_ORIGINS);
        let origins = origins.iter().map(|text| parse_origin(text)).collect::<Result<_, _>>()?;
        let config = &guard.config;
        let is_auto = config.text(broker_setting::REST_ACCESS) == "auto";
        let logins = config.logins.iter().filter(|(name, _)| !config.requires_certificate(name));
        let takes_passwords = logins
            .flat_map(|(_, rules)| &rules.mechanisms)
            .any(|mechanism| matches!(mechanism, Mechanism::Plain | Mechanism::Scram(_)));
        Ok(Self { access: access_of(config), is_auto, takes_passwords, guard, listeners, origins })
    }

    /// The request's `Origin`, if `rest.cors.origins` has it.
    pub(super) fn listed_origin<'a>(&self, headers: &'a HeaderMap) -> Option<&'a HeaderValue> {
        headers
            .get(header::ORIGIN)
            .filter(|origin| self.origins.iter().any(|listed| *origin == listed))
    }

    pub(super) async fn admit(
        self: &Arc<Self>,
        accepted: Accepted,
        headers: &HeaderMap,
        is_proxied: bool,
    ) -> Result<Admitted> {
        let image = self.guard.image()?;
        let mut peer = accepted.peer;
        // A webhook's sender may have credentials that mean nothing without users.
        let credentials = Credentials::of(headers).filter(|_| self.guard.can_authenticate());
        // These are the console's rules, so a proxy that it has kept from records gets none here.
        let must_log_in = peer.has_tls && credentials.is_none() && self.guard.can_authenticate();
        peer.is_same_machine &= !is_proxied && is_local(headers);
        let judged = Peer { is_same_machine: peer.is_same_machine && !must_log_in, ..peer };
        // Any user would do here, so a client that is out of reach cannot try passwords.
        let identity = if credentials.is_some() { Identity::User("") } else { Identity::Anonymous };
        let mut checked = self.check_website(headers, credentials.is_some());
        if checked.is_ok() && !self.allows(identity, judged) {
            checked = Err(self.refusal(identity, peer));
        }
        checked.inspect_err(|_| {
            self.guard.tell_denied(Principal::anonymous(), peer, Operation::Read, PREFIX);
        })?;
        let mut caller = Caller { user: None, peer: peer.address, local: peer.local };
        if let Some(credentials) = &credentials {
            self.check_kind(credentials, &image)?;
            let user =
                Box::pin(log_in(&self.guard, &self.listeners, peer, credentials, SERVICE)).await?;
            caller.user = Some(user.name().to_owned());
        }
        Ok(Admitted {
            caller,
            slot: accepted.slot,
            is_valid: self.clone().validity(credentials, judged, &image),
        })
    }

    fn check_kind(&self, credentials: &Credentials, image: &MetadataImage) -> Result<()> {
        let why = match credentials {
            // The console accepts no tokens.
            Credentials::Token(_) if self.is_auto => {
                "the REST API accepts tokens only with rest.access=login, local, users or all"
            }
            Credentials::Password { .. }
                if !self.takes_passwords && !image.trust.policy.has_tls_listener =>
            {
                "the REST API accepts no password, because no Kafka listener does"
            }
            _ => return Ok(()),
        };
        Err(Error::new(40101, why))
    }

    fn allows(&self, identity: Identity<'_>, peer: Peer) -> bool {
        // Once there are users, a listener on loopback must not let others bypass their ACLs.
        let has_plaintext = self.listeners.is_plaintext_open_to(peer)
            || (self.listeners.has_plaintext() && !self.guard.can_authenticate());
        self.guard.decide(identity, peer, Action::UseRest { access: self.access, has_plaintext })
    }

    pub(super) fn admits_anonymous(&self, peer: Peer) -> bool {
        self.allows(Identity::Anonymous, peer)
    }

    /// Whether the setting is meant for other machines, but a proxy here would skip the login.
    pub(super) fn can_skip_login(&self, local: Peer) -> bool {
        self.access == RestAccess::Users && self.admits_anonymous(local)
    }

    pub(super) fn requires_login(&self) -> bool {
        self.access == RestAccess::Login
    }

    fn refusal(&self, identity: Identity<'_>, peer: Peer) -> Error {
        let why = match self.access {
            _ if self.allows(Identity::User(""), peer) => {
                let why = "the REST API requires a user name and a password (HTTP Basic), or an \
                           OAuth token";
                return Error::new(40101, why);
            }
            RestAccess::None => {
                "the REST API is turned off on this broker. See the setting rest.access"
            }
            RestAccess::Local if !peer.is_same_machine => {
                "the REST API is open only to programs on the broker's machine that use \
                 localhost, without a proxy. Set rest.access=login to admit authenticated \
                 clients, or rest.access=all to admit everyone who can reach this port"
            }
            _ if identity == Identity::Anonymous => {
                "the REST API requires a user. Create one with gofka user add"
            }
            _ => "the REST API accepts no credentials, because no Kafka listener uses SASL",
        };
        Error::new(40301, why)
    }

    /// Refuses what a browser sends for a website that is not listed.
    fn check_website(&self, headers: &HeaderMap, has_credentials: bool) -> Result<()> {
        if self.listed_origin(headers).is_some() {
            return Ok(());
        }
        // The request for an image or a script has no `Origin`.
        let is_embedded = headers
            .get("sec-fetch-site")
            .is_some_and(|site| site != "same-origin" && site != "none");
        if is_embedded || is_from_another_site(headers, has_credentials) {
            let why = "the REST API accepts requests from a website only if its origin is in \
                       rest.cors.origins";
            return Err(Error::new(40301, why));
        }
        // Nor has the GET request of a listed website that a proxy serves under the same name.
        let mut hosts = self.origins.iter().filter_map(|origin| origin.split_once("://"));
        let is_listed =
            headers.get(header::HOST).is_some_and(|given| hosts.any(|(_, host)| given == host));
        if !has_credentials && !is_listed {
            self.guard.check_host(headers)?;
        }
        Ok(())
    }

    fn validity(
        self: Arc<Self>,
        credentials: Option<Credentials>,
        peer: Peer,
        image: &MetadataImage,
    ) -> Validity {
        match credentials {
            None => Box::new(move |_| self.allows(Identity::Anonymous, peer)),
            Some(Credentials::Password { name, .. }) => {
                let users = image.users.clone();
                Box::new(move |image| image.users.get(&name) == users.get(&name))
            }
            Some(Credentials::Token(token)) => {
                let clock = self.guard.clock();
                let checked = AtomicU64::new(clock.monotonic().0 / TOKEN_CHECK_MS);
                Box::new(move |_| {
                    let period = clock.monotonic().0 / TOKEN_CHECK_MS;
                    checked.swap(period, Relaxed) == period
                        || self.listeners.is_token_valid(&token, clock)
                })
            }
        }
    }
}

fn access_of(config: &ServerConfig) -> RestAccess {
    // `auto` opens no more than the console does, because a local proxy can be invisible.
    let is_restricted = !cfg!(feature = "commands")
        || matches!(config.text(broker_setting::CONSOLE_ACCESS).as_str(), "none" | "login")
        || config.text(broker_setting::CONSOLE_CHANGES) == "none"
        || config.is_on(broker_setting::REGISTRY_ADDR_ONLY);
    match config.text(broker_setting::REST_ACCESS).as_str() {
        "auto" if !is_restricted => RestAccess::Local,
        "local" => RestAccess::Local,
        "login" => RestAccess::Login,
        "users" => RestAccess::Users,
        "all" => RestAccess::All,
        _ => RestAccess::None,
    }
}

fn is_host(text: &str) -> bool {
    !text.is_empty() && !text.starts_with(':') && !text.contains('/')
}

/// The origin as a browser writes it.
fn parse_origin(text: &str) -> Result<String, RunError> {
    let origin = text.trim_end_matches('/').to_ascii_lowercase();
    match origin.split_once("://") {
        Some((scheme, host)) if !scheme.is_empty() && !origin.contains('*') && is_host(host) => {
            let default_port = if scheme == "https" { ":443" } else { ":80" };
            Ok(origin.strip_suffix(default_port).unwrap_or(&origin).to_owned())
        }
        _ => Err(RunError(format!(
            "rest.cors.origins has {text:?}, which is not an origin. Name each website without a \
             path or a wildcard, such as https://app.example.com"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn an_origin_requires_a_host() {
        for text in ["https://", "https://:443", "http://:8080/", "://a.example"] {
            assert!(parse_origin(text).is_err(), "{text}");
        }
    }

    #[test]
    fn fuzzed_origins_have_no_path_or_wildcard() {
        fuzz(&["https://App.example:443/", "http://[::1]:8080"], |input| {
            let text = str::from_utf8(input).ok()?;
            let origin = parse_origin(text).ok()?;
            assert!(text.to_ascii_lowercase().starts_with(&origin));
            assert!(!origin.split_once("://").unwrap().1.contains(['/', '*']));
            Some(())
        });
    }
}
