//! Members prove to each other that they know `cluster.secret`, without sending it.
//!
//! This handshake opens each plaintext internal connection. Each side sends a nonce, and responds
//! to the other's with a keyed hash of both (HMAC-SHA-256, RFC 2104). The empty secret is not
//! special: nodes without a secret accept only each other. The rest of the connection is not
//! encrypted.
//!
//! During a rotation, a node has two secrets (`cluster.secret.previous`). The server cannot know
//! which one the client has, so it proves both.

use std::fmt;
use std::io::{self, ErrorKind};
use std::sync::Arc;

use gofka_core::ids::Uuid;
use gofka_core::user_messages;
use gofka_raft::PeerError;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use tokio::net::TcpStream;

use super::frame;
use super::keys::{HELLO, MEMBER_MISSED, PROOF, TLS_ONLY};

/// The version of `HELLO` from which on the caller reads more than one proof.
const SEVERAL_PROOFS: i16 = 1;

const NUMBER_BYTES: usize = 16;
const PROOF_BYTES: usize = 32;
/// Of one node.
const SECRETS_MAX: usize = 2;

/// An end of a connection.
#[derive(Clone, Copy)]
pub(super) enum Side {
    Calls,
    Answers,
}

/// Why a node proves that it knows the secret. A proof is valid for one purpose only.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// To send requests.
    Requests,
    /// To report that TLS has failed at the address of a member. Nothing follows.
    MemberMissed,
}

impl Purpose {
    const fn key(self) -> i16 {
        match self {
            Self::Requests => HELLO,
            Self::MemberMissed => MEMBER_MISSED,
        }
    }

    /// What the caller's proof begins with.
    const fn label(self) -> &'static [u8] {
        match self {
            Self::Requests => b"calls",
            Self::MemberMissed => b"misses",
        }
    }
}

/// `cluster.secret`, and the one before it for as long as that counts; cheap to clone, and never
/// shown.
#[derive(Clone, Default)]
pub struct ClusterSecret {
    own: Arc<str>,
    previous: Option<Arc<str>>,
}

impl ClusterSecret {
    /// Stands for no secret in `cluster.secret.previous`, which is not set where it is empty.
    const NONE: &str = "none";

    /// As it was set; empty where it was not.
    pub fn new(secret: &str) -> Self {
        Self { own: secret.into(), previous: None }
    }

    /// Knows nodes, too, that have only the secret of `cluster.secret.previous`.
    pub fn with_previous(self, previous: &str) -> Self {
        let previous = match previous {
            "" => None,
            Self::NONE => Some("".into()),
            secret => Some(secret.into()),
        };
        Self { previous, ..self }
    }

    fn all(&self) -> impl Iterator<Item = &str> {
        [&self.own].into_iter().chain(&self.previous).map(|secret| &**secret)
    }

    /// Whether a node without any is let in.
    pub fn admits_all(&self) -> bool {
        self.all().any(str::is_empty)
    }

    /// Whether there is one: the empty secret gets no node a certificate.
    pub(super) fn is_set(&self) -> bool {
        !self.all().all(str::is_empty)
    }

    /// That this `side` of the TLS connection with `binding` knows the secrets that are set.
    pub(super) fn proofs(&self, side: Side, binding: &[u8]) -> Vec<Vec<u8>> {
        self.hashes(side, binding).map(|hash| hash.finalize().into_bytes().to_vec()).collect()
    }

    /// Whether one of `proofs` is among those that this node would make as that `side`.
    pub(super) fn is_proven(&self, side: Side, binding: &[u8], proofs: &[Vec<u8>]) -> bool {
        let proves =
            |proof: &Vec<u8>| self.hashes(side, binding).any(|it| it.verify_slice(proof).is_ok());
        proofs.iter().take(SECRETS_MAX).any(proves)
    }

    fn hashes(&self, side: Side, binding: &[u8]) -> impl Iterator<Item = Hmac<Sha256>> {
        // No proof in plain text begins so.
        let side: &[u8] = match side {
            Side::Calls => b"enrols",
            Side::Answers => b"grants",
        };
        self.all().filter(|it| !it.is_empty()).map(move |secret| hash(secret, side, binding, &[]))
    }

    /// Opens a connection as the one who calls. Requests can follow at once.
    pub(super) async fn introduce(
        &self,
        stream: &TcpStream,
        purpose: Purpose,
    ) -> Result<(), PeerError> {
        let lost = |error: io::Error| PeerError::Unreachable(user_messages::plain(&error));
        let own = Uuid::new_v4().into_bytes();
        let answer = frame::call(stream, (purpose.key(), SEVERAL_PROOFS), 0, &own).await;
        let answer = answer.map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::InvalidData => {
                let why = "the program at that address is stopping, or does not respond like a \
                           Gofka node";
                PeerError::Unreachable(why.to_owned())
            }
            _ => lost(error),
        })?;
        if answer.starts_with(TLS_ONLY) {
            return Err(PeerError::Encrypted);
        }
        let (theirs, proofs) = answer.split_at_checked(NUMBER_BYTES).ok_or(PeerError::Stranger)?;
        let is_theirs = |secret: &&str| {
            let proves = |proof| hash(secret, b"answers", &own, theirs).verify_slice(proof).is_ok();
            proofs.chunks(PROOF_BYTES).take(SECRETS_MAX).any(proves)
        };
        let Some(shared) = self.all().find(is_theirs) else {
            // So that the other side can say so, too. It may have gone.
            let _ = frame::send(stream, frame::request(PROOF, 0, 0, &[])).await;
            return Err(PeerError::Stranger);
        };
        let proof = hash(shared, purpose.label(), &own, theirs).finalize().into_bytes();
        frame::send(stream, frame::request(PROOF, 0, 0, &proof)).await.map_err(lost)
    }

    /// Opens a connection as the side that is called, after the caller's `hello`. Returns `None` if
    /// the caller has left without a proof.
    pub async fn examine(
        &self,
        stream: &TcpStream,
        hello: &frame::Request,
    ) -> io::Result<Option<Purpose>> {
        let stranger = |why| io::Error::new(io::ErrorKind::InvalidData, why);
        let purpose =
            if hello.key == MEMBER_MISSED { Purpose::MemberMissed } else { Purpose::Requests };
        if hello.key != purpose.key() || hello.body.len() != NUMBER_BYTES {
            return Err(stranger("the remote side is not a Gofka node"));
        }
        let own = Uuid::new_v4().into_bytes();
        let mut answer = own.to_vec();
        // An earlier release reads one proof, and will hardly have the new secret yet.
        let reads_one = hello.version < SEVERAL_PROOFS;
        let passed_over = if reads_one { self.all().count() - 1 } else { 0 };
        for secret in self.all().skip(passed_over) {
            answer.extend(hash(secret, b"answers", &hello.body, &own).finalize().into_bytes());
        }
        frame::reply(stream, 0, &answer).await?;
        let Some(asked) = frame::read_request(stream, frame::HELLO_BYTES_MAX).await? else {
            return Ok(None);
        };
        let proves = |secret| {
            hash(secret, purpose.label(), &hello.body, &own).verify_slice(&asked.body).is_ok()
        };
        let why = "the two nodes do not have the same cluster.secret";
        if self.all().any(proves) { Ok(Some(purpose)) } else { Err(stranger(why)) }
    }
}

/// Of a side's name and both numbers, the caller's first.
fn hash(secret: &str, side: &[u8], calls: &[u8], answers: &[u8]) -> Hmac<Sha256> {
    let hash = Hmac::new_from_slice(secret.as_bytes()).expect("a key may have any length");
    hash.chain_update(side).chain_update(calls).chain_update(answers)
}

impl fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_set() { "[hidden]" } else { "none" })
    }
}
