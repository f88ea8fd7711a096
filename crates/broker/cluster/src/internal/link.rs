//! A connection between two members, in plaintext or with TLS, and each side's handshake.
//!
//! Called by `calls.rs` and `internal_listener/`. With TLS, both sides present a certificate from
//! the cluster's CA, and the server reports whether it accepts the client's.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use gofka_core::user_messages::plain;
use gofka_node::security::trust::certificates::{MEMBER_NAME, key_of_certificate};
use gofka_node::security::trust::keyring::Keyring;
use gofka_node::transport::{TlsStream, Transport};
use gofka_raft::PeerError;
use gofka_raft::image::trust::{Encryption, Fingerprint};
use gofka_wire::Part;
use rustls::{ClientConfig, ClientConnection};
use tokio::net::TcpStream;

use super::frame;
use super::hello::{self, HelloResponse};
use super::keys::HELLO;

/// A machine that does not answer in this time is taken for cut off.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);
/// What a node reports when it receives [`HelloResponse::Revoked`].
const REVOKED_MESSAGE: &str = "this node has been unregistered, so the other nodes refuse its \
                               certificate. To add the node again, create a token with gofka \
                               cluster invite, and start the node with that token and empty \
                               directories";

/// A connection on which requests can be sent.
pub enum Link {
    Plain(TcpStream),
    /// With the key of the member at the other end.
    Tls(Box<TlsStream>, Fingerprint),
}

impl Link {
    /// Asks the member at the other end of a new TLS connection whether it accepts this node.
    pub(super) async fn introduce(self, keyring: &Keyring) -> Result<Self, PeerError> {
        if !self.is_trusted(keyring, Encryption::Spoken) {
            return Err(PeerError::Unreachable("the remote node has been unregistered".to_owned()));
        }
        let response = frame::call(&self, (HELLO, hello::VERSION), 0, &[]).await;
        match HelloResponse::decode(&response.map_err(|error| no_tls(&error))?) {
            HelloResponse::Accepted => Ok(self),
            HelloResponse::Revoked => {
                keyring.note_own_key_revoked();
                Err(PeerError::Unreachable(REVOKED_MESSAGE.to_owned()))
            }
            HelloResponse::Refused(why) => Err(PeerError::Unreachable(why)),
        }
    }

    /// Agrees on TLS with a member for which an authority of `config` has signed.
    pub(super) async fn to_member(
        socket: TcpStream,
        config: Arc<ClientConfig>,
    ) -> Result<Self, PeerError> {
        let name = MEMBER_NAME.try_into().expect("it is a name");
        let tls = ClientConnection::new(config, name).map_err(io::Error::other);
        let agreed = async {
            let stream = TlsStream::agree(socket, tls?.into()).await?;
            let key = key_of_peer(&stream).ok_or(ErrorKind::InvalidData)?;
            Ok(Self::Tls(Box::new(stream), key))
        };
        agreed.await.map_err(|error| no_tls(&error))
    }

    /// Takes the member with `key`, which has called with TLS, or tells it why not.
    pub async fn welcome(
        stream: TlsStream,
        key: Fingerprint,
        keyring: &Keyring,
    ) -> io::Result<Self> {
        let request = frame::read_request(&stream, frame::HELLO_BYTES_MAX).await?;
        let version = request.map_or(0, |request| request.version);
        if keyring.is_revoked(&key) {
            frame::reply(&stream, 0, HelloResponse::Revoked.encode(version)).await?;
            let why = "the remote node presented the certificate of an unregistered node";
            return Err(io::Error::new(ErrorKind::InvalidData, why));
        }
        frame::reply(&stream, 0, HelloResponse::Accepted.encode(version)).await?;
        Ok(Self::Tls(Box::new(stream), key))
    }

    /// Registers the socket with the runtime of the calling task.
    pub fn on_this_runtime(self) -> io::Result<Self> {
        Ok(match self {
            Self::Plain(socket) => Self::Plain(TcpStream::from_std(socket.into_std()?)?),
            Self::Tls(stream, key) => Self::Tls(Box::new(stream.on_this_runtime()?), key),
        })
    }

    /// The key that the other side has shown.
    pub const fn key(&self) -> Option<&Fingerprint> {
        match self {
            Self::Plain(_) => None,
            Self::Tls(_, key) => Some(key),
        }
    }

    /// Whether the connection may still be used. Plain text ends with the step `plain_until`.
    pub fn is_trusted(&self, keyring: &Keyring, plain_until: Encryption) -> bool {
        match self {
            Self::Plain(_) => keyring.encryption() < plain_until,
            Self::Tls(_, key) => !keyring.is_revoked(key),
        }
    }

    /// Whether nothing has come since the last answer, not even the end.
    pub(super) fn is_quiet(&self) -> bool {
        let received = self.try_receive(&mut BytesMut::new(), None);
        matches!(received, Err(error) if error.kind() == ErrorKind::WouldBlock)
    }

    fn transport(&self) -> &dyn Transport {
        match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream, _) => &**stream,
        }
    }
}

impl Transport for Link {
    fn socket(&self) -> &TcpStream {
        self.transport().socket()
    }

    fn try_receive(&self, received: &mut BytesMut, end: Option<usize>) -> io::Result<usize> {
        self.transport().try_receive(received, end)
    }

    fn try_send(&self, parts: &VecDeque<Part>) -> io::Result<usize> {
        self.transport().try_send(parts)
    }

    fn holds_unsent(&self) -> bool {
        self.transport().holds_unsent()
    }
}

impl std::fmt::Debug for Link {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.socket().fmt(f)
    }
}

/// The key in the certificate that the other side has shown, if it did.
pub fn key_of_peer(stream: &TlsStream) -> Option<Fingerprint> {
    key_of_certificate(&stream.peer_certificate()?)
}

/// A socket to the internal listener at `address`.
pub(crate) async fn connect(address: &str) -> Result<TcpStream, PeerError> {
    let connecting = tokio::time::timeout(CONNECT_LIMIT, TcpStream::connect(address));
    match connecting.await {
        Ok(Ok(stream)) => {
            // Messages are written whole; one that could not be set is only slower.
            let _ = stream.set_nodelay(true);
            Ok(stream)
        }
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => Err(PeerError::Gone),
        Ok(Err(error)) => Err(PeerError::Unreachable(plain(&error))),
        Err(_) => Err(PeerError::Unreachable("the connection attempt timed out".to_owned())),
    }
}

fn no_tls(error: &io::Error) -> PeerError {
    let why = plain(error);
    PeerError::Unreachable(format!(
        "the remote node did not present a certificate of this cluster ({why})"
    ))
}
