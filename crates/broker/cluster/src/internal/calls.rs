//! Calls to other members' internal listeners, over connections that are kept for the next call.
//!
//! Used by the metadata quorum (as [`Peers`]) and by the fetchers of followers; any task.

use std::collections::HashMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use gofka_core::ids::Uuid;
use gofka_node::clock::timer_now;
use gofka_node::security::trust::certificates::PrivateKey;
use gofka_node::security::trust::keyring::Keyring;
use gofka_node::transport::{Duplex, Transport};
use gofka_raft::image::trust::{Encryption, Fingerprint};
use gofka_raft::{Handshake, PeerApi, PeerError, PeerReply, Peers, RpcServer};
use gofka_replicas::replication::Arrivals;
use parking_lot::Mutex;
use rustls::ClientConfig;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::deadline::{self, Deadlines};
use super::keys::{AUTHORITY_KEY, PACED_FETCH, REGISTRY_DELETE, REPLICATION_STREAM};
use super::link::{Link, connect};
use super::secret::{ClusterSecret, Purpose};
use super::{frame, paced};

/// Connections kept for one address.
const IDLE_MAX: usize = 8;
/// For a member to give the key of an authority.
const KEY_TIMEOUT: Duration = Duration::from_secs(5);

/// Cheap to clone; clones share the connections.
#[derive(Clone, Debug, Default)]
pub struct Calls {
    secret: ClusterSecret,
    keyring: Keyring,
    /// Knows the keys of the members.
    members: Option<RpcServer>,
    idle: Arc<Mutex<HashMap<String, Vec<Connection>>>>,
}

#[derive(Debug)]
struct Connection {
    link: Link,
    deadlines: Deadlines,
    resets_on_close: bool,
    /// The directory of the node at the other end; nil until a handshake has shown it.
    directory: Uuid,
}

/// The member that a call is for.
#[derive(Clone, Copy, Debug)]
pub struct Destination<'a> {
    pub address: &'a str,
    /// The member's directory; nil for any node at the address.
    pub directory: Uuid,
}

impl Calls {
    /// To members that know `secret`.
    pub fn new(secret: ClusterSecret) -> Self {
        Self { secret, ..Self::default() }
    }

    /// The same with TLS, once the credentials in `keyring` say so.
    pub fn with_keyring(self, keyring: Keyring) -> Self {
        Self { keyring, ..self }
    }

    /// The same, only to nodes whose keys are in the metadata of `members`.
    pub fn with_members(self, members: RpcServer) -> Self {
        Self { members: Some(members), ..self }
    }

    /// The same over connections of its own.
    pub fn apart(&self) -> Self {
        Self { idle: Arc::default(), ..self.clone() }
    }

    /// What proves this node to be a member in plain text.
    pub fn secret(&self) -> &ClusterSecret {
        &self.secret
    }

    /// What proves it with TLS.
    pub fn keyring(&self) -> &Keyring {
        &self.keyring
    }

    /// Asks the member at `address` for the key of `authority`, which a voter gets.
    pub async fn authority_key(
        &self,
        address: &str,
        authority: &Fingerprint,
    ) -> Result<PrivateKey, PeerError> {
        let asked = self.call(address, (AUTHORITY_KEY, 0), authority.0.as_bytes(), KEY_TIMEOUT);
        let refused = || {
            PeerError::NoAnswer(
                "the remote node does not recognize this node as a voter".to_owned(),
            )
        };
        PrivateKey::from_pem(&asked.await?).ok_or_else(refused)
    }

    /// Sends one request to any node at `address`, and returns the body of its response.
    pub async fn call(
        &self,
        address: &str,
        api: (i16, i16),
        body: &[u8],
        limit: Duration,
    ) -> Result<Bytes, PeerError> {
        self.call_member(Destination { address, directory: Uuid::nil() }, api, body, limit).await
    }

    /// The same for a request that no other node may receive.
    pub async fn call_member(
        &self,
        destination: Destination<'_>,
        api: (i16, i16),
        body: &[u8],
        limit: Duration,
    ) -> Result<Bytes, PeerError> {
        self.transfer(destination, api, body, limit, &Arrivals::default()).await
    }

    /// The same, counting the bytes of the response in `arrivals`. They extend the `limit`.
    pub async fn transfer(
        &self,
        Destination { address, directory }: Destination<'_>,
        (key, version): (i16, i16),
        body: &[u8],
        limit: Duration,
        arrivals: &Arrivals,
    ) -> Result<Bytes, PeerError> {
        let deadline =
            if deadline::applies_to(key) { timer_now().checked_add(limit) } else { None };
        let work = async {
            if let Some(mut kept) = self.take(address)
                && kept.check_node(directory).await.is_ok()
            {
                match kept.call((key, version), body, deadline, arrivals).await {
                    Ok(answer) => {
                        self.keep(address, kept);
                        return Ok(answer);
                    }
                    // It may have been closed while nobody looked. A decision is not asked twice.
                    Err(error) if key == PeerApi::Request as i16 || key == REGISTRY_DELETE => {
                        return Err(PeerError::NoAnswer(error.to_string()));
                    }
                    Err(_) => {}
                }
            }
            let mut new = self.open(address).await?;
            new.check_node(directory).await?;
            let answer = new.call((key, version), body, deadline, arrivals).await;
            let answer = answer.map_err(|error| PeerError::NoAnswer(error.to_string()))?;
            self.keep(address, new);
            Ok(answer)
        };
        let answered = arrivals.while_arriving(limit, pin!(work)).await;
        answered.unwrap_or_else(|| Err(PeerError::NoAnswer("the request timed out".to_owned())))
    }

    /// Turns a connection to the member at `address` into a replication stream.
    pub async fn open_stream(
        &self,
        destination: Destination<'_>,
        opening: &[u8],
    ) -> Result<Duplex, PeerError> {
        self.open_duplex(destination, REPLICATION_STREAM, opening).await
    }

    /// Sends the request `key`, after which both ends may send frames at any time.
    pub async fn open_duplex(
        &self,
        Destination { address, directory }: Destination<'_>,
        key: i16,
        opening: &[u8],
    ) -> Result<Duplex, PeerError> {
        let mut connection = match self.take(address) {
            Some(kept) => kept,
            None => self.open(address).await?,
        };
        connection.check_node(directory).await?;
        connection.reset_on_close();
        let accepted = connection.call((key, 0), opening, None, &Arrivals::default()).await;
        accepted.map_err(|error| PeerError::NoAnswer(error.to_string()))?;
        let (link, calls) = (Arc::new(connection.link), self.clone());
        Ok(Duplex::new(link.clone(), move || calls.may_use(&link)))
    }

    fn may_use(&self, link: &Link) -> bool {
        link.is_trusted(&self.keyring, Encryption::Spoken) && !self.leads_to_stranger(link)
    }

    async fn open(&self, address: &str) -> Result<Connection, PeerError> {
        let deadlines = Deadlines::new(timer_now());
        let socket = connect(address).await?;
        let tls = self.keyring.tls().filter(|tls| tls.credentials.encryption >= Encryption::Spoken);
        let Some(tls) = tls else {
            self.secret.introduce(&socket, Purpose::Requests).await?;
            return Ok(Connection::new(Link::Plain(socket), deadlines));
        };
        // It is rare, and its state is large.
        let link = Box::pin(self.open_with_tls(address, socket, tls.client.clone())).await?;
        Ok(Connection::new(link, deadlines))
    }

    async fn open_with_tls(
        &self,
        address: &str,
        socket: TcpStream,
        config: Arc<ClientConfig>,
    ) -> Result<Link, PeerError> {
        let agreed = Link::to_member(socket, config).await;
        if agreed.is_err() && self.keyring.encryption() == Encryption::Required {
            // A member that has lost its disk may have founded a cluster there. This stops it.
            if let Ok(socket) = connect(address).await {
                let _ = self.secret.introduce(&socket, Purpose::MemberMissed).await;
            }
        }
        let link = agreed?.introduce(&self.keyring).await?;
        Some(link).filter(|link| !self.leads_to_stranger(link)).ok_or_else(|| {
            PeerError::Unreachable(
                "the remote node's key does not belong to a cluster member".to_owned(),
            )
        })
    }

    fn leads_to_stranger(&self, link: &Link) -> bool {
        link.key().zip(self.members.as_ref()).is_some_and(|(key, it)| it.is_stranger(key))
    }

    /// A kept connection on which nothing has happened since.
    fn take(&self, address: &str) -> Option<Connection> {
        let mut idle = self.idle.lock();
        let kept = idle.get_mut(address)?;
        while let Some(connection) = kept.pop() {
            if self.may_use(&connection.link)
                && connection.link.is_quiet()
                && !connection.deadlines.is_stale(timer_now())
            {
                return Some(connection);
            }
        }
        None
    }

    fn keep(&self, address: &str, connection: Connection) {
        let mut idle = self.idle.lock();
        let kept = idle.entry(address.to_owned()).or_default();
        if kept.len() < IDLE_MAX {
            kept.push(connection);
        }
    }
}

impl Connection {
    fn new(link: Link, deadlines: Deadlines) -> Self {
        Self { link, deadlines, resets_on_close: false, directory: Uuid::nil() }
    }

    /// Fails unless the node with `directory` is at the other end. The caller then drops the
    /// connection, and the next one resolves the name again.
    async fn check_node(&mut self, directory: Uuid) -> Result<(), PeerError> {
        if directory.is_nil() || directory == self.directory {
            return Ok(());
        }
        let request = gofka_raft::message(Uuid::nil(), &());
        let response =
            self.call((PeerApi::Greet as i16, 0), &request, None, &Arrivals::default()).await;
        let response = response.map_err(|error| PeerError::Unreachable(error.to_string()))?;
        self.directory = gofka_raft::read_answer::<Handshake>(&response)?.directory;
        if self.directory == directory {
            return Ok(());
        }
        Err(PeerError::Unreachable("a different node responds at that address".to_owned()))
    }

    /// After a usual close, the kernel would keep sending a request that nobody waits for.
    fn reset_on_close(&mut self) {
        if !self.resets_on_close {
            self.resets_on_close = self.link.socket().set_zero_linger().is_ok();
        }
    }

    async fn call(
        &mut self,
        (key, version): (i16, i16),
        body: &[u8],
        deadline: Option<Instant>,
        arrivals: &Arrivals,
    ) -> io::Result<Bytes> {
        if deadline.is_some() {
            self.reset_on_close();
        }

        let correlation_id = self.deadlines.send(deadline, timer_now());
        frame::send(&self.link, frame::request(key, version, correlation_id, body)).await?;
        if key == PACED_FETCH {
            paced::receive(&self.link, correlation_id, arrivals).await
        } else {
            frame::receive_reply(&self.link, correlation_id, arrivals).await
        }
    }
}

impl Peers for Calls {
    fn call<'a>(
        &'a self,
        address: &'a str,
        api: PeerApi,
        body: Vec<u8>,
        limit: Duration,
    ) -> PeerReply<'a> {
        Box::pin(async move { self.call(address, (api as i16, 0), &body, limit).await })
    }

    fn accepts<'a>(&'a self, address: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async move { connect(address).await.is_ok() })
    }

    fn disconnect(&self, address: &str) {
        self.idle.lock().remove(address);
    }
}
