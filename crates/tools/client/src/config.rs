//! What a client needs to connect: addresses, credentials, and the transport.

use std::io;
use std::pin::Pin;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};

use crate::{Credentials, Error};

/// The settings of a client. Has no `Debug`, because it contains a password.
#[derive(Clone)]
pub struct Config {
    /// The bootstrap servers, as `HOST:PORT,...`. The port defaults to 9092.
    pub servers: String,
    pub client_id: &'static str,
    /// Set if the brokers use TLS.
    pub tls: Option<Arc<dyn Tls>>,
    /// Set if the brokers require authentication.
    pub credentials: Option<Credentials>,
    /// Connects to the Unix socket of the local node at an address, which is then preferred to TCP.
    /// The second argument is false until the client has bootstrapped.
    pub owner_socket: fn(&str, bool) -> Option<UnixStream>,
    /// Gets each address that the client begins to wait for.
    pub on_wait: fn(&str),
    /// The flag for a file with TLS settings and credentials, which error messages name.
    pub settings_flag: &'static str,
    /// The limit for a response. Beyond it, a fetch fails with [`Error::TooLarge`].
    pub response_bytes_max: usize,
}

impl Config {
    /// Plaintext TCP without authentication.
    pub fn new(servers: &str) -> Self {
        Self {
            servers: servers.to_owned(),
            client_id: gofka_core::tagged_fields::COMMANDS,
            tls: None,
            credentials: None,
            owner_socket: |_, _| None,
            on_wait: |_| {},
            settings_flag: "--command-config",
            response_bytes_max: 256 << 20,
        }
    }
}

/// The bytes of a connection.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A TLS handshake in progress.
pub type TlsHandshake<'a> =
    Pin<Box<dyn Future<Output = Result<Box<dyn Stream>, Error>> + Send + 'a>>;

/// A TLS library with its certificates.
pub trait Tls: Send + Sync {
    /// Starts TLS on a connection to the broker at `address`. The client limits the time.
    fn connect<'a>(&'a self, stream: TcpStream, address: &'a str) -> TlsHandshake<'a>;

    /// The text for an error of one of its streams.
    fn describe(&self, error: &io::Error) -> String;
}
