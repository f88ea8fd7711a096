//! Decides whether an HTTP client may use the schema registry, and as whom.
//!
//! Called by `registry.rs` for each request. An anonymous client is admitted only if it could use a
//! PLAINTEXT listener of Kafka. The ACLs of each subject are applied later, at the leader.

use std::net::IpAddr;

use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use gofka_auth::access::{Action, Identity};
use gofka_auth::authorizer::Operation;
use gofka_auth::principal::Principal;
use gofka_raft::MetadataImage;

use super::guard::{Credentials, Guard, Refusal};
use super::origin::{host_name, may_be_proxied, names_address};
use super::tls::Peer;
use crate::config::{Address, Role, SecurityProtocol};

/// What admission needs to know of a request.
pub(super) struct Arrival {
    peer: Peer,
    headers: HeaderMap,
    is_proxied: bool,
}

impl Arrival {
    /// Takes the headers of `request`.
    pub(super) fn of(peer: Peer, request: &mut Request) -> Self {
        let is_proxied = may_be_proxied(request);
        Self { peer, headers: std::mem::take(request.headers_mut()), is_proxied }
    }

    pub(super) const fn headers(&self) -> &HeaderMap {
        &self.headers
    }
}

/// The user that the client has authenticated as, or `None` for an admitted anonymous client.
pub(super) async fn admit(guard: &Guard, arrival: &Arrival) -> Result<Option<Principal>, Refusal> {
    let Arrival { peer, headers, .. } = arrival;
    let image = guard.image()?;
    // A client may still have the credentials of another registry, which mean nothing without
    // users.
    let credentials = Credentials::of(headers).filter(|_| guard.can_authenticate());
    if is_from_another_site(headers, credentials.is_some()) {
        guard.tell_denied(Principal::anonymous(), *peer, Operation::Read, "/registry");
        let why = "the schema registry does not accept requests from scripts on other websites";
        return Err(Refusal::new(StatusCode::FORBIDDEN, why));
    }
    match &credentials {
        Some(password @ Credentials::Password { .. }) => {
            return guard.log_in(*peer, password).await.map(Some);
        }
        Some(Credentials::Token(_)) => {
            let why = "the schema registry requires a user name and a password, not a token";
            return Err(Refusal::new(StatusCode::UNAUTHORIZED, why));
        }
        None => {}
    }
    let peer = Peer { is_same_machine: is_on_this_machine(arrival, &image), ..*peer };
    let reaches_plaintext = reaches_plaintext(guard, peer, &image);
    if guard.decide(Identity::Anonymous, peer, Action::UseRegistry { reaches_plaintext }) {
        return Ok(None);
    }
    guard.tell_denied(Principal::anonymous(), peer, Operation::Read, "/registry");
    Err(if guard.can_authenticate() {
        let why = "the schema registry requires a user name and a password (HTTP Basic)";
        Refusal::new(StatusCode::UNAUTHORIZED, why)
    } else {
        let why = "the schema registry is open only to clients that can use the PLAINTEXT Kafka \
                   listener. On the node's machine, use localhost in the URL. For other machines, \
                   create a user with gofka user add";
        Refusal::new(StatusCode::FORBIDDEN, why)
    })
}

/// Whether a browser has sent the request for a page of another website. Such a page can also have
/// this node's address under its own name, but it then gets no password of this node.
fn is_from_another_site(headers: &HeaderMap, has_credentials: bool) -> bool {
    let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let Some(origin) = text(header::ORIGIN) else { return false };
    let is_same = origin.split_once("://").map(|(_, host)| host) == text(header::HOST);
    !is_same || !(has_credentials || names_address(headers))
}

/// Whether the client itself runs on this machine, and not only a proxy or a browser that shows
/// another website.
fn is_on_this_machine(arrival: &Arrival, image: &MetadataImage) -> bool {
    let Arrival { peer, headers, is_proxied } = arrival;
    let is_own_name = || {
        let host = host_name(headers);
        let mut endpoints = image.brokers.values().flat_map(|broker| &broker.endpoints);
        // A website's name has a dot.
        !host.contains('.') || endpoints.any(|it| it.host.eq_ignore_ascii_case(host))
    };
    peer.is_same_machine && !is_proxied && (names_address(headers) || is_own_name())
}

/// Whether `peer` could connect to a PLAINTEXT listener.
fn reaches_plaintext(guard: &Guard, peer: Peer, image: &MetadataImage) -> bool {
    if guard.config.role == Role::Controller {
        // A dedicated controller knows only the advertised addresses of the brokers.
        let endpoints = image.brokers.values().flat_map(|broker| &broker.endpoints);
        let mut plain =
            endpoints.filter(|it| it.security_protocol == SecurityProtocol::Plaintext as i16);
        let is_exposed =
            |host: &str| !Address { host: Some(host.to_owned()), port: 0 }.is_loopback();
        return plain.any(|it| peer.is_same_machine || is_exposed(&it.host));
    }
    let is_reached = |address: &Address| {
        let ip = address.host.as_deref().and_then(|host| host.parse::<IpAddr>().ok());
        // A listener on one network does not open the registry on the node's other networks.
        address.is_wildcard() || (!address.is_loopback() && ip.is_none_or(|ip| ip == peer.local))
    };
    let mut plain =
        guard.config.listeners.iter().filter(|it| it.protocol == SecurityProtocol::Plaintext);
    plain.any(|listener| peer.is_same_machine || is_reached(&listener.address))
}
