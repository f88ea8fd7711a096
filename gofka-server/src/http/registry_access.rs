//! Decides whether an HTTP client may use the schema registry, and as whom.
//!
//! Called by `registry.rs` for each request. A client authenticates as at a Kafka listener: with a
//! password, an OAuth token or a certificate. An anonymous client is admitted only if it could use
//! a PLAINTEXT listener. The ACLs of each subject are applied later, at the leader.

use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use gofka_auth::access::{Action, Identity};
use gofka_auth::authorizer::Operation;
use gofka_auth::principal::Principal;
use gofka_config::{Address, Role, SecurityProtocol};
use gofka_core::config::broker_setting;
use gofka_node::metrics::{CERTIFICATE_LOGIN, HTTP_LOGIN};
use gofka_raft::MetadataImage;
use gofka_services::registry::Client;

use super::guard::{Credentials, Guard, Refusal};
use super::kafka_listeners::KafkaListeners;
use super::origin::{host_name, may_be_proxied, names_address};
use super::tls::{Accepted, Peer};

/// What a client logs in to, for messages and for the audit log.
#[derive(Clone, Copy)]
pub(super) struct Service {
    pub(super) name: &'static str,
    pub(super) path: &'static str,
}

const REGISTRY: Service = Service { name: "the schema registry", path: "/registry" };

/// What admission needs to know of a request.
pub(super) struct Arrival {
    peer: Peer,
    certificate: Option<Result<String, String>>,
    headers: HeaderMap,
    is_proxied: bool,
}

impl Arrival {
    /// Takes the headers of `request`.
    pub(super) fn of(Accepted { peer, certificate, .. }: Accepted, request: &mut Request) -> Self {
        let is_proxied = may_be_proxied(request);
        Self { peer, certificate, headers: std::mem::take(request.headers_mut()), is_proxied }
    }

    pub(super) const fn headers(&self) -> &HeaderMap {
        &self.headers
    }
}

/// Who the client is, if it is admitted. An `Authorization` header comes before a certificate.
pub(super) async fn admit(
    guard: &Guard,
    listeners: &KafkaListeners,
    arrival: &Arrival,
) -> Result<Client, Refusal> {
    let (peer, image) = (arrival.peer, guard.image()?);
    // A client may still have the credentials of another registry, which mean nothing without
    // users.
    let credentials = Credentials::of(&arrival.headers).filter(|_| guard.can_authenticate());
    let has_credentials = credentials.is_some() || arrival.certificate.is_some();
    if is_from_another_site(&arrival.headers, has_credentials) {
        guard.tell_denied(Principal::anonymous(), peer, Operation::Read, "/registry");
        let why = "the schema registry does not accept requests from scripts on other websites";
        return Err(Refusal::new(StatusCode::FORBIDDEN, why));
    }
    let user = match (&credentials, &arrival.certificate) {
        (Some(credentials), _) => {
            Some(log_in(guard, listeners, peer, credentials, REGISTRY).await?)
        }
        (None, Some(name)) => {
            Some(guard.log_in_with(peer, CERTIFICATE_LOGIN, async { name.clone() }).await?)
        }
        (None, None) => {
            let peer = Peer { is_same_machine: is_on_this_machine(arrival, &image), ..peer };
            admit_anonymous(guard, listeners, peer, &image)?;
            guard.check_host(&arrival.headers).inspect_err(|_| {
                guard.tell_denied(Principal::anonymous(), peer, Operation::Read, "/registry");
            })?;
            None
        }
    };
    let has_certificate = user.is_some() && credentials.is_none();
    let user = user.map(|user| user.name().to_owned());
    Ok(Client { user, has_certificate, address: peer.address, owner: None })
}

pub(super) async fn log_in(
    guard: &Guard,
    listeners: &KafkaListeners,
    peer: Peer,
    credentials: &Credentials,
    service: Service,
) -> Result<Principal, Refusal> {
    let why = match credentials {
        Credentials::Token(token) if listeners.accept_tokens() => {
            let check = listeners.check_token(token, guard.clock());
            return guard.log_in_with(peer, HTTP_LOGIN, check).await;
        }
        // `Guard::log_in` would accept a metrics token.
        Credentials::Token(_) => {
            "accepts only OAuth tokens, and no listener of this node accepts \
             those. Send a user name and a password (HTTP Basic)"
        }
        Credentials::Password { .. }
            if listeners.sasl_requires_certificate
                && !guard.image()?.trust.policy.has_tls_listener =>
        {
            "accepts no password, because all SASL listeners of this node also \
             require a client certificate"
        }
        Credentials::Password { .. } => return guard.log_in(peer, credentials).await,
    };
    guard.tell_denied(Principal::anonymous(), peer, Operation::Read, service.path);
    Err(Refusal::new(StatusCode::UNAUTHORIZED, format!("{} {why}", service.name)))
}

fn requires_login(guard: &Guard) -> bool {
    guard.config.text(broker_setting::REGISTRY_ACCESS) == "login"
}

pub(super) fn admits_anonymous(
    guard: &Guard,
    listeners: &KafkaListeners,
    peer: Peer,
    image: &MetadataImage,
) -> bool {
    let reaches_plaintext = match guard.config.role {
        Role::Controller => is_plaintext_advertised_to(peer, image),
        Role::Combined | Role::Broker => listeners.is_plaintext_open_to(peer),
    };

    !requires_login(guard)
        && guard.decide(Identity::Anonymous, peer, Action::UseRegistry { reaches_plaintext })
}

fn admit_anonymous(
    guard: &Guard,
    listeners: &KafkaListeners,
    peer: Peer,
    image: &MetadataImage,
) -> Result<(), Refusal> {
    if admits_anonymous(guard, listeners, peer, image) {
        return Ok(());
    }
    guard.tell_denied(Principal::anonymous(), peer, Operation::Read, "/registry");
    let has_certificates = listeners.client_certificates.is_some();
    if !guard.can_authenticate() && !has_certificates {
        let why = if requires_login(guard) {
            "the schema registry requires a user, because the node has registry.access=login. \
             Create one with gofka user add"
        } else {
            "the schema registry is open only to clients that can use the PLAINTEXT Kafka \
             listener. On the node's machine, use localhost in the URL. For other machines, create \
             a user with gofka user add"
        };
        return Err(Refusal::new(StatusCode::FORBIDDEN, why));
    }
    let ways = [
        guard.can_authenticate().then_some("a user name and a password (HTTP Basic)"),
        listeners.accept_tokens().then_some("an OAuth token (Bearer)"),
        has_certificates.then_some("a client certificate on the port of registry.addr"),
    ];
    let ways = ways.into_iter().flatten().collect::<Vec<_>>().join(", or ");
    Err(Refusal::new(StatusCode::UNAUTHORIZED, format!("the schema registry requires {ways}")))
}

/// Whether a browser has sent the request for a page of another website. Such a page can also have
/// this node's address under its own name, but it then gets no password of this node.
pub(super) fn is_from_another_site(headers: &HeaderMap, has_credentials: bool) -> bool {
    let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let Some(origin) = text(header::ORIGIN) else { return false };
    let is_same = origin.split_once("://").map(|(_, host)| host) == text(header::HOST);
    !is_same || !(has_credentials || names_address(headers))
}

/// Whether the client itself runs on this machine, and not only a proxy or a browser that shows
/// another website.
fn is_on_this_machine(arrival: &Arrival, image: &MetadataImage) -> bool {
    let Arrival { peer, headers, is_proxied, .. } = arrival;
    let is_own_name = || {
        let host = host_name(headers);
        let mut endpoints = image.brokers.values().flat_map(|broker| &broker.endpoints);
        // A website's name has a dot.
        !host.contains('.') || endpoints.any(|it| it.host.eq_ignore_ascii_case(host))
    };
    peer.is_same_machine && !is_proxied && (names_address(headers) || is_own_name())
}

/// Whether `peer` could connect to a broker's PLAINTEXT listener. A dedicated controller knows only
/// the advertised addresses.
fn is_plaintext_advertised_to(peer: Peer, image: &MetadataImage) -> bool {
    let endpoints = image.brokers.values().flat_map(|broker| &broker.endpoints);
    let mut plain =
        endpoints.filter(|it| it.security_protocol == SecurityProtocol::Plaintext as i16);
    let is_exposed = |host: &str| !Address { host: Some(host.to_owned()), port: 0 }.is_loopback();
    plain.any(|it| peer.is_same_machine || is_exposed(&it.host))
}
