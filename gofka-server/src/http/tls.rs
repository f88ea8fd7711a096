//! HTTPS at the port of HTTP: the first byte of a connection tells which one it speaks. So probes
//! and scrapers keep their address when a node gets a certificate.
//!
//! Used by `http::serve`. Each new connection has a task until it is clear how it speaks.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::connect_info::Connected;
use axum::serve::{IncomingStream, Listener};
use gofka_core::containment::contain_future;
use gofka_tls::listener::TlsConfig;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

use super::limits::{CONNECTIONS_MAX, Connection, Limited};
use crate::clock::Clock;
use crate::net::HandshakePace;

/// The type of the record with which TLS begins (RFC 8446).
const HANDSHAKE: u8 = 22;

/// What new connections are shown, if there is a certificate by now.
pub(super) type CurrentTls = Arc<dyn Fn() -> Option<TlsConfig> + Send + Sync>;

type Stream = Either<BufReader<Connection>, Box<TlsStream<BufReader<Connection>>>>;

/// Who is at the other end of a connection.
#[derive(Clone, Copy, Debug)]
pub struct Peer {
    /// Its address.
    pub address: SocketAddr,
    /// The address of this node that it has connected to.
    pub local: IpAddr,
    /// Whether its address is loopback, or equals `local`.
    pub is_same_machine: bool,
    /// Whether it speaks HTTPS.
    pub has_tls: bool,
}

/// A listener for both protocols.
pub(super) struct WithTls {
    listener: Limited,
    tls: CurrentTls,
    pace: HandshakePace,
    clock: Clock,
    opening: JoinSet<io::Result<(Stream, Peer)>>,
}

impl WithTls {
    pub(super) fn new(listener: Limited, tls: CurrentTls, clock: Clock) -> Self {
        Self {
            listener,
            tls,
            pace: HandshakePace::new(CONNECTIONS_MAX / 2),
            clock,
            opening: JoinSet::new(),
        }
    }
}

impl Listener for WithTls {
    type Io = Stream;
    type Addr = Peer;

    async fn accept(&mut self) -> (Stream, Peer) {
        loop {
            tokio::select! {
                biased;
                Some(opened) = self.opening.join_next() => match opened {
                    Ok(Ok(open)) => return open,
                    Ok(Err(error)) => tracing::debug!(%error, "an HTTPS handshake failed"),
                    Err(error) => tracing::error!(%error, "an HTTP connection failed"),
                },
                (connection, address) = self.listener.accept() => {
                    let (tls, pace) = (self.tls.clone(), self.pace.clone());
                    let opening = open(connection, address, tls, pace, self.clock);
                    self.opening.spawn(contain_future(opening));
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<Peer> {
        let address = self.listener.local_addr()?;
        Ok(Peer { address, local: address.ip(), is_same_machine: true, has_tls: false })
    }
}

impl Connected<IncomingStream<'_, WithTls>> for Peer {
    fn connect_info(stream: IncomingStream<'_, WithTls>) -> Self {
        *stream.remote_addr()
    }
}

async fn open(
    connection: Connection,
    address: SocketAddr,
    tls: CurrentTls,
    pace: HandshakePace,
    clock: Clock,
) -> io::Result<(Stream, Peer)> {
    let ip = address.ip().to_canonical();
    let local = connection.local_addr()?.ip().to_canonical();
    let is_same_machine = ip.is_loopback() || ip == local;
    let mut connection = BufReader::new(connection);
    let is_handshake = connection.fill_buf().await?.first() == Some(&HANDSHAKE);
    // Without a certificate the client is answered in plain text, which it names as the cause.
    let tls = if is_handshake { tls() } else { None };
    let address = SocketAddr::new(ip, address.port());
    let peer = Peer { address, local, is_same_machine, has_tls: tls.is_some() };
    let stream = match tls {
        Some(tls) => {
            pace.turn(ip, clock.monotonic()).await?;
            let agreed = TlsAcceptor::from(tls.server()).accept(connection).await;
            Either::Right(Box::new(agreed.inspect_err(|_| pace.failed(ip, clock.monotonic()))?))
        }
        None => Either::Left(connection),
    };
    Ok((stream, peer))
}
