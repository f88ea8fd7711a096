//! Both sides of the exchange in which a node gets its first certificate from the cluster's CA.
//!
//! The node requests the CA certificates in plaintext, and then connects with TLS and no client
//! certificate. A node with a token accepts only a CA that the token names, and sends the token's
//! secret. Without a token, both sides prove that they know `cluster.secret`, with proofs that are
//! bound to this connection. Called by `assembly/src/join.rs` and `internal_listener/`.

use std::io::{self, ErrorKind};
use std::time::Duration;

use futures_util::future::BoxFuture;
use gofka_core::error::ErrorCode;
use gofka_core::time::TimestampMs;
use gofka_core::user_messages::plain;
use gofka_node::security::trust::certificates::{self, fingerprint};
use gofka_node::security::trust::keyring::{Credentials, newcomer_tls};
use gofka_node::security::trust::token::Token;
use gofka_node::transport::TlsStream;
use gofka_raft::image::trust::{Encryption, Subject};
use gofka_raft::{Controller, MetadataImage, NotAdmitted, TrustChange};
use serde::{Deserialize, Serialize};

use super::frame;
use super::keys::{ENROL, TLS_ONLY};
use super::link::{Link, connect};
use super::secret::{ClusterSecret, Side};

/// For a member with the authority's key to sign.
const SIGN_TIMEOUT: Duration = Duration::from_secs(10);
/// For all that a node asks of one member.
const ASK_TIMEOUT: Duration = Duration::from_secs(25);
/// A request with the names of a machine that has very many.
const REQUEST_BYTES_MAX: usize = 64 << 10;

/// What a node asks for. It has no `Debug`, as it holds a secret.
#[derive(Serialize, Deserialize)]
pub struct Request {
    subject: Subject,
    /// The secret of its token.
    token: Option<String>,
    /// That it knows `cluster.secret`, and the one before it.
    proofs: Vec<Vec<u8>>,
}

#[derive(Serialize, Deserialize)]
struct Granted {
    credentials: Credentials,
    proofs: Vec<Vec<u8>>,
}

/// Asks the member at `address` for a certificate.
pub async fn ask(
    address: &str,
    subject: Subject,
    token: Option<&Token>,
    secret: &ClusterSecret,
) -> Result<Credentials, NotAdmitted> {
    if token.is_none() && !secret.is_set() {
        let why = "the cluster uses TLS between nodes, so a new node needs a join token: run gofka \
                   cluster invite on that cluster, and pass the token to this node with \
                   --token-file";
        return Err(NotAdmitted::Never(why.to_owned()));
    }
    let asked = async {
        let config = newcomer_tls(&authorities(address, token).await?).map_err(not_yet)?;
        let link = Link::to_member(connect(address).await.map_err(not_yet)?, config);
        let link = link.await.map_err(not_yet)?;
        let Link::Tls(stream, _) = &link else { unreachable!("TLS was agreed on") };
        let binding = stream.channel_binding().map_err(not_yet)?;
        let proofs =
            if token.is_none() { secret.proofs(Side::Calls, &binding) } else { Vec::new() };
        let request = Request { subject, token: token.map(|it| it.secret.clone()), proofs };
        let answer = frame::call(&link, (ENROL, 0), 0, &to_json(&request)).await;
        let answer = answer.map_err(|error| not_yet(plain(&error)))?;
        let granted: Result<Granted, NotAdmitted> =
            serde_json::from_slice(&answer).map_err(not_yet)?;
        let Granted { credentials, proofs } = granted?;
        if token.is_none() && !secret.is_proven(Side::Answers, &binding, &proofs) {
            return Err(NotAdmitted::Never(
                "the remote node does not have the same cluster.secret as this node".to_owned(),
            ));
        }
        Ok(credentials)
    };
    let answered = tokio::time::timeout(ASK_TIMEOUT, asked).await;
    answered.unwrap_or_else(|_| Err(not_yet("the request timed out")))
}

/// The authorities that the member at `address` names, as far as `token` names them, too.
async fn authorities(address: &str, token: Option<&Token>) -> Result<Vec<String>, NotAdmitted> {
    let socket = connect(address).await.map_err(not_yet)?;
    let answer = frame::call(&socket, (ENROL, 0), 0, &[]).await.unwrap_or_default();
    let told = answer.strip_prefix(TLS_ONLY).and_then(|json| serde_json::from_slice(json).ok());
    let mut told: Vec<String> =
        told.ok_or_else(|| not_yet("the remote node has no certificate yet"))?;
    told.retain(|pem| {
        let found = certificates::from_pem(pem).map(|der| fingerprint(&der));
        found.is_ok_and(|found| token.is_none_or(|token| token.authorities.contains(&found)))
    });
    if told.is_empty() {
        let why =
            "this node's join token is for another cluster, or for a CA that has been replaced";
        return Err(NotAdmitted::Never(why.to_owned()));
    }
    Ok(told)
}

/// Tells a caller in plain text that it has to speak TLS, and who signs for this cluster.
pub async fn tell_authorities(
    stream: &tokio::net::TcpStream,
    credentials: &Credentials,
) -> io::Result<()> {
    frame::reply(stream, 0, &[&TLS_ONLY[..], &to_json(&credentials.authorities)].concat()).await
}

/// The only request of a caller that has shown no certificate.
pub async fn read_request(stream: &TlsStream) -> io::Result<Request> {
    let request = frame::read_request(stream, REQUEST_BYTES_MAX).await?;
    let request = request.ok_or(ErrorKind::UnexpectedEof)?;
    let read = serde_json::from_slice(&request.body).ok().filter(|_| request.key == ENROL);
    read.ok_or_else(|| {
        io::Error::new(ErrorKind::InvalidData, "the remote node presented no certificate")
    })
}

/// Answers `request`. An error says why the node is refused for good.
pub fn answer<'a>(
    stream: &'a TlsStream,
    request: Request,
    secret: &'a ClusterSecret,
    (controller, now): (Option<&'a Controller>, TimestampMs),
) -> BoxFuture<'a, io::Result<()>> {
    Box::pin(async move {
        let binding = stream.channel_binding()?;
        let by_secret = request.token.is_none();
        let granted = match controller {
            _ if by_secret && !secret.is_proven(Side::Calls, &binding, &request.proofs) => {
                let why = "the two nodes do not have the same cluster.secret";
                Err(NotAdmitted::Never(why.to_owned()))
            }
            Some(controller) => admit(controller, request, now).await,
            None => Err(not_yet("the remote node is still starting")),
        };
        let proofs = if by_secret { secret.proofs(Side::Answers, &binding) } else { Vec::new() };
        let granted = granted.map(|credentials| Granted { credentials, proofs });
        frame::reply(stream, 0, &to_json(&granted)).await?;
        match granted {
            Err(NotAdmitted::Never(why)) => Err(io::Error::new(
                ErrorKind::InvalidData,
                format!("rejected a node that tried to join: {why}"),
            )),
            _ => Ok(()),
        }
    })
}

async fn admit(
    controller: &Controller,
    Request { subject, token, .. }: Request,
    now: TimestampMs,
) -> Result<Credentials, NotAdmitted> {
    let key = certificates::key_of_subject(&subject);
    let key = key.ok_or_else(|| {
        NotAdmitted::Never("the public key of the joining node cannot be read".to_owned())
    })?;
    // Admitting a new key for a directory revokes its old key.
    controller.check_not_running(subject.directory, &key).await?;
    let token = token.map(|secret| fingerprint(secret.as_bytes()));
    let admit = TrustChange::Admit { key: key.clone(), subject, token, now };
    controller.change_trust(admit).await.map_err(|error| match error.code {
        ErrorCode::PolicyViolation => NotAdmitted::Never(error.message.unwrap_or_default()),
        _ => not_yet(error),
    })?;
    let signed = |image: &MetadataImage| {
        let certificate = image.trust.nodes.get(&key)?.certificate.clone()?;
        let credentials = Credentials::new(certificate, &image.trust.policy);
        // The others may refuse plain text by the time that the node has joined.
        Some(Credentials {
            encryption: credentials.encryption.max(Encryption::Spoken),
            ..credentials
        })
    };
    let mut images = controller.subscribe();
    let done = async { drop(images.wait_for(|image| signed(image).is_some()).await) };
    let _ = tokio::time::timeout(SIGN_TIMEOUT, done).await;
    let why = "no running node has the CA key; run gofka cert show to see which nodes have it";
    signed(&controller.image()).ok_or_else(|| not_yet(why))
}

fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("plain texts and numbers")
}

fn not_yet(why: impl std::fmt::Display) -> NotAdmitted {
    NotAdmitted::NotYet(why.to_string())
}
