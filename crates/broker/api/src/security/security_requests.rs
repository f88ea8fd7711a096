//! Gofka's own requests from `gofka user`, `acl`, `cert`, `listener` and `cluster invite`, carried
//! in a tagged field of AlterUserScramCredentials.
//!
//! Called by that API's handler. Each request returns once all nodes have applied it.
//!
//! ACLs: Describe on the cluster to read the status; all other requests require the same
//! permissions as altering users.

use std::path::PathBuf;

use gofka_assembly::Broker;
use gofka_assembly::endpoint_names::is_of_tls_listener;
use gofka_auth::authorizer::Operation;
use gofka_auth::sasl::http::metrics_token;
use gofka_config::{Address, SecurityProtocol};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::security::{
    CaStatus, CertificateStatus, PlainAccess, SecurityRequest, SecurityStatus, TLS_LISTENER,
};
use gofka_core::time::TimestampMs;
use gofka_node::security::policy::{of_cluster, of_node};
use gofka_node::security::trust::certificates::fingerprint;
use gofka_node::security::trust::token::Token;
use gofka_raft::image::trust::{CertificateAuthority, Installed};
use gofka_raft::{BrokerImage, Endpoint, MetadataImage, TrustChange};
use gofka_requests::{ListenerKind, RequestContext, permission};

use super::access_report;
use crate::common::audit_events;

/// A join token is valid for at most thirty days.
const TOKEN_LIFE_MAX_MS: i64 = 30 * 24 * 60 * 60 * 1000;

/// Runs the JSON request in `field`. Returns the JSON response, and the code of a refusal.
pub(crate) async fn handle(context: &RequestContext, field: &[u8]) -> (Vec<u8>, Option<ErrorCode>) {
    let unknown = "the node does not support this request; upgrade it to a newer release";
    let result = match serde_json::from_slice(field) {
        Ok(request) => run(context, request).await,
        Err(_) => Err(ApiError::new(ErrorCode::UnsupportedVersion, unknown)),
    };
    let code = result.as_ref().err().map(|error| error.code);
    let result = result.map_err(|error| error.message.unwrap_or_default());
    (serde_json::to_vec(&result).expect("plain texts and numbers"), code)
}

async fn run(
    context: &RequestContext,
    request: SecurityRequest,
) -> Result<SecurityStatus, ApiError> {
    let broker = &context.broker;
    if matches!(request, SecurityRequest::Describe | SecurityRequest::Explain(_)) {
        permission::on_cluster(context, Operation::Describe)?;
        let decisions = match &request {
            SecurityRequest::Explain(query) => access_report::explain(broker, query)?,
            _ => Vec::new(),
        };
        return Ok(SecurityStatus { decisions, ..status(context) });
    }
    permission::on_credentials(context)?;
    let mut token = None;
    match request {
        SecurityRequest::Describe | SecurityRequest::Explain(_) => {}
        SecurityRequest::EnforceAcls(is_on) => enforce_acls(broker, is_on).await?,
        SecurityRequest::PrepareForUsers => prepare_for_users(broker).await?,
        SecurityRequest::SetPlainAccess(plain) => set_plain_access(context, plain).await?,
        SecurityRequest::Invite { valid_ms } => token = Some(invite(context, valid_ms).await?),
        SecurityRequest::UseFiles(ref files) => use_files(context, files.clone()).await?,
        SecurityRequest::MetricsToken(ref user) => {
            let nobody =
                || format!("user {user} does not exist; run gofka user list to see all users");
            let found = metrics_token(&broker.controller.image().users, user);
            token =
                Some(found.ok_or_else(|| ApiError::new(ErrorCode::ResourceNotFound, nobody()))?);
        }
        SecurityRequest::Renew => renew(broker).await?,
        SecurityRequest::AddAuthority => add_authority(broker).await?,
        SecurityRequest::SwitchAuthority => {
            let members = broker.controller.directories().into_values().collect();
            broker.controller.change_trust(TrustChange::SwitchAuthority(members)).await?;
            all_show_new_certificates(broker).await?;
        }
    }
    audit_events::security_changed(context, &request);
    Ok(SecurityStatus { token, ..status(context) })
}

fn has_own_sasl_listener(image: &MetadataImage) -> bool {
    let mut endpoints = image.brokers.values().flat_map(|broker| &broker.endpoints);
    let with_login = [SecurityProtocol::SaslPlaintext as i16, SecurityProtocol::SaslSsl as i16];
    !image.trust.policy.has_tls_listener
        && endpoints.any(|endpoint| with_login.contains(&endpoint.security_protocol))
}

async fn prepare_for_users(broker: &Broker) -> Result<(), ApiError> {
    broker.trust.encrypt_for_users().await?;
    if has_own_sasl_listener(&broker.controller.image()) {
        return Ok(());
    }
    broker.controller.change_trust(TrustChange::OpenTlsListener).await?;
    let late = |image: &MetadataImage| {
        image.live_brokers().filter(|it| tls_endpoint(it).is_none()).map(|it| it.id).collect()
    };
    broker.trust.wait_for_nodes("opened the TLS listener", late).await
}

/// Prevents lockouts: only an authenticated client may disable unauthenticated access entirely.
async fn set_plain_access(context: &RequestContext, plain: PlainAccess) -> Result<(), ApiError> {
    let broker = &context.broker;
    let has_logged_in = context.listener().kind == ListenerKind::Client
        && context.connection.principal.get().is_some();
    if plain == PlainAccess::Closed && !has_logged_in {
        let text = "to disable unauthenticated access for local clients, you must authenticate as \
                    a user with Alter permission on the cluster. Create such a user with gofka \
                    user add NAME --admin, and pass the user's client settings with \
                    --command-config";
        return Err(ApiError::new(ErrorCode::PolicyViolation, text));
    }
    let is_plain = |it: &Endpoint| it.security_protocol == SecurityProtocol::Plaintext as i16;
    let image = broker.controller.image();
    let has_none_here =
        !broker.config.has_authenticating_listener() && !image.trust.policy.has_tls_listener;
    let has_none =
        has_none_here || image.live_brokers().any(|it| it.endpoints.iter().all(is_plain));
    if plain != PlainAccess::Open && has_none {
        let text = "clients would have no listener left to connect to: first run gofka user add, \
                    which opens a TLS listener";
        return Err(ApiError::new(ErrorCode::PolicyViolation, text));
    }
    if image.trust.policy.plain == plain {
        return Ok(());
    }
    broker.trust.encrypt_for_users().await?;
    broker.controller.change_trust(TrustChange::SetPlainAccess(plain)).await
}

async fn enforce_acls(broker: &Broker, is_on: bool) -> Result<(), ApiError> {
    let image = broker.controller.image();
    let policy = &image.trust.policy;
    let has_authorizer = broker.config.authorizer.is_some();

    let why = if has_authorizer && !is_on {
        "authorizer.class.name enforces the ACLs; remove that setting from all brokers first"
    } else if policy.enforces_acls == is_on || (has_authorizer && !policy.has_tls_listener) {
        return Ok(());
    } else if has_own_sasl_listener(&image) {
        "the brokers' settings have a SASL listener, so ACLs require authorizer.class.name; set it \
         on all brokers"
    } else if !policy.has_tls_listener {
        "the cluster has no ACLs yet; create its first user with gofka user add NAME --admin"
    } else if is_on && let Err(refusal) = image.check_acl_enforcement() {
        // A controller of that release could not read the request.
        return Err(refusal);
    } else {
        return broker.controller.change_trust(TrustChange::EnforceAcls(is_on)).await;
    };
    Err(ApiError::new(ErrorCode::PolicyViolation, why))
}

async fn invite(context: &RequestContext, valid_ms: i64) -> Result<String, ApiError> {
    let broker = &context.broker;
    if !(1..=TOKEN_LIFE_MAX_MS).contains(&valid_ms) {
        return Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "the lifetime of a join token must be positive and at most 30 days",
        ));
    }
    // If a CA exists, do not wait for all nodes: the missing one may be the node being invited.
    if broker.controller.image().trust.policy.signer.is_none() {
        if broker.controller.is_alone() {
            broker.trust.encrypt().await?;
        } else {
            broker.trust.encrypt_for_users().await?;
        }
    }
    let token = Token::new(&broker.controller.image().trust.policy);
    let ends = TimestampMs(broker.clock.now().wall.0 + valid_ms);
    let invite = TrustChange::Invite { token: fingerprint(token.secret.as_bytes()), ends };
    broker.controller.change_trust(invite).await.map(|()| token.to_string())
}

/// Only the node's owner may set files: the node reads them with its own file permissions, and
/// reports errors about them.
async fn use_files(context: &RequestContext, files: Vec<PathBuf>) -> Result<(), ApiError> {
    let broker = &context.broker;
    if context.listener().kind != ListenerKind::Owner {
        let text = "run this command on the node's machine, as root or as the node's system user, \
                    and without --command-config";
        return Err(ApiError::new(ErrorCode::ClusterAuthorizationFailed, text));
    }
    let image = broker.controller.image();
    let own = image.brokers.get(&broker.node).into_iter().flat_map(|own| &own.endpoints);
    let own = own.filter(|endpoint| is_of_tls_listener(endpoint));
    let hosts: Vec<String> = own.map(|endpoint| endpoint.host.clone()).collect();
    let used = if hosts.is_empty() && !files.is_empty() {
        Err("the TLS listener is not open yet: run gofka user add to open it. For listeners that \
             you configured yourself, set ssl.keystore.location instead"
            .to_owned())
    } else {
        broker.trust.certificate().use_files(files, hosts, context.now.wall).await
    };
    used.map_err(|why| ApiError::new(ErrorCode::InvalidRequest, why))
}

async fn renew(broker: &Broker) -> Result<(), ApiError> {
    let is_first = broker.controller.image().trust.policy.signer.is_none();
    broker.trust.encrypt().await?;
    if !is_first {
        broker.controller.change_trust(TrustChange::Renew).await?;
    }
    all_show_new_certificates(broker).await
}

/// Keeps a previously added CA as long as a node has its key: clients may already trust it.
async fn add_authority(broker: &Broker) -> Result<(), ApiError> {
    let before = broker.controller.image().trust.clone();
    let is_kept = |next: &CertificateAuthority| {
        before.nodes.values().any(|node| node.installed.keeps.contains(&next.fingerprint))
    };
    if !before.policy.next.as_ref().is_some_and(is_kept) {
        broker.trust.make_authority(TrustChange::AddAuthority).await?;
    }
    let image = broker.controller.image();
    let next = image.trust.policy.next.as_ref();
    let knows = |it: &Installed| next.is_none_or(|next| it.is_ready_for(next));
    broker.trust.all_install("added the new CA to their trust store", knows).await
}

async fn all_show_new_certificates(broker: &Broker) -> Result<(), ApiError> {
    let image = broker.controller.image();
    let policy = &image.trust.policy;
    let newest = policy.signer.as_ref().map(|it| (it.fingerprint.clone(), policy.generation));
    broker.trust.all_install("installed a new certificate", |it| it.shows == newest).await
}

fn tls_endpoint(broker: &BrokerImage) -> Option<&Endpoint> {
    broker.endpoints.iter().find(|endpoint| endpoint.listener == TLS_LISTENER)
}

fn status(context: &RequestContext) -> SecurityStatus {
    let broker = &context.broker;
    let image = broker.controller.image();
    let policy = &image.trust.policy;
    let members = broker.controller.directories().into_iter();
    let members: Vec<_> =
        members.filter_map(|(node, id)| Some((node, image.trust.node_of(id)?.1))).collect();
    let authority = |it: &CertificateAuthority| {
        let keepers =
            members.iter().filter(|(_, own)| own.installed.keeps.contains(&it.fingerprint));
        CaStatus {
            fingerprint: it.fingerprint.0.clone(),
            certificate: it.certificate.clone(),
            ends: it.ends,
            signs: policy.signer.as_ref() == Some(it),
            is_key_exposed: policy.is_key_exposed(it),
            keepers: keepers.map(|(node, _)| *node).collect(),
        }
    };
    let certificates = members.iter().filter_map(|(node, own)| {
        let own = own.certificate.as_ref()?;
        let (names, authority) = (own.names.clone(), own.authority.0.clone());
        Some(CertificateStatus { node: *node, names, ends: own.ends, authority })
    });
    let address =
        |it: &Endpoint| Address { host: Some(it.host.clone()), port: it.port }.to_string();
    let exposed = broker.config.exposed_listeners().filter(|_| policy.plain == PlainAccess::Open);
    SecurityStatus {
        authorities: policy.authorities().map(authority).collect(),
        certificates: certificates.collect(),
        tls_addresses: image
            .brokers
            .values()
            .filter_map(|it| tls_endpoint(it))
            .map(address)
            .collect(),
        plain: policy.plain,
        exposed: exposed.map(|listener| listener.address.to_string()).collect(),
        plain_clients: broker.plain_clients.list(broker.clock.now()),
        has_own_sasl_listener: has_own_sasl_listener(&image),
        is_unguarded: of_node(&broker.config, &|| Some(of_cluster(&image))).is_unguarded(),
        token: None,
        access: Some(access_report::status(context)),
        decisions: Vec::new(),
        files: broker.trust.certificate().files(),
    }
}
