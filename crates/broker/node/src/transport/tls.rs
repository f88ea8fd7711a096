//! TLS over a socket: the handshake, and records in both directions.
//!
//! Called by `net/connection.rs`, and by `gofka-cluster` between members. rustls encrypts and
//! decrypts the records, and does no socket IO. A connection's reader and writer share the session;
//! both run on one task, so its lock is never contended.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io::{self, BufRead, IoSlice, Write};
use std::os::unix::fs::FileExt;

use bytes::{Buf, BytesMut};
use gofka_auth::principal_mapping::PrincipalMapping;
use gofka_core::user_messages::plain;
use gofka_tls::certificate_refusal::explain;
use gofka_tls::listener::TlsConfig;
use gofka_tls::name::subject;
use gofka_wire::{FileRange, Part};
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::{
    AlertDescription, CertificateError, Connection, InvalidMessage, ProtocolVersion,
    ServerConnection,
};
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::handshake_threads::{HandshakeThreads, Position};
use super::low_watermark::LowWatermark;
use super::socket::{SCRATCH_BYTES, Transport, try_drain};

/// What is received or sent at once: four records of the largest size.
const RECORDS_BYTES: usize = 64 << 10;
/// An upper bound on the size of one record.
const ONE_RECORD_MAX: usize = 17 << 10;

thread_local! {
    /// A buffer for incoming records and outgoing file data.
    static RECORDS: RefCell<Box<[u8]>> = RefCell::new(vec![0; RECORDS_BYTES].into());
}

/// Why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    #[error(
        "connection closed: this listener requires TLS, but the client does not use TLS. Check the \
         client's security.protocol"
    )]
    PlainText,
    #[error(
        "connection closed: ssl.client.auth requires a client certificate, but the client \
         presented none. The certificate must be signed by a CA in ssl.truststore.location. Java \
         and Go clients do not present a certificate from any other CA"
    )]
    NoCertificate,
    #[error("connection closed: the client's certificate {}", explain(.0))]
    Certificate(CertificateError),
    #[error(
        "connection closed: the client reports that this broker's certificate has expired or is \
         not valid yet. Renew the certificate, or check whether the client's clock is wrong"
    )]
    OutOfDate,
    #[error(
        "connection closed: the client rejected this broker's certificate ({0:?}). The client must \
         trust the CA that signed the certificate (ssl.truststore.location or ssl.ca.location) and \
         connect to a host name or address that the certificate lists. The certificate must also \
         be valid according to the client's clock"
    )]
    NotTrusted(AlertDescription),
    #[error(
        "connection closed: no rule in ssl.principal.mapping.rules maps the subject {0:?} of the \
         client's certificate to a principal"
    )]
    NoRule(String),
    #[error("connection closed: the subject of the client's certificate cannot be read")]
    NoName,
    #[error("connection closed: the TLS handshake failed: {0}")]
    Tls(rustls::Error),
    #[error("connection closed: the TLS handshake timed out")]
    TooLate,
    #[error("connection closed: this node had no time for the TLS handshake")]
    Busy,
    #[error("connection closed before the TLS handshake finished: {}", plain(.0))]
    Io(io::Error),
}

impl HandshakeError {
    /// Whether this is a disconnect or a probe, which is routine and needs no warning.
    pub fn is_everyday(&self) -> bool {
        matches!(self, Self::Io(_))
    }

    /// Whether the client failed to authenticate with a certificate.
    pub fn is_failed_login(&self) -> bool {
        matches!(self, Self::NoCertificate | Self::NoRule(_) | Self::NoName | Self::Certificate(_))
    }
}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> Self {
        use AlertDescription as Alert;
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        match inner {
            None => Self::Io(error),
            Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
                Self::PlainText
            }
            Some(rustls::Error::NoCertificatesPresented) => Self::NoCertificate,
            Some(rustls::Error::InvalidCertificate(why)) => Self::Certificate(why.clone()),
            Some(rustls::Error::AlertReceived(Alert::CertificateExpired)) => Self::OutOfDate,
            Some(rustls::Error::AlertReceived(
                alert @ (Alert::UnknownCA | Alert::BadCertificate | Alert::CertificateUnknown),
            )) => Self::NotTrusted(*alert),
            Some(other) => Self::Tls(other.clone()),
        }
    }
}

/// A connection that speaks TLS.
pub struct TlsStream {
    socket: TcpStream,
    session: Mutex<Session>,
    /// The principal name from the client's certificate.
    client_name: Option<String>,
}

struct Session {
    tls: Connection,
    /// Received records for whose plaintext there was no buffer space yet.
    incoming: BytesMut,
    low_watermark: LowWatermark,
}

/// A completed handshake. Until it completes, the caller owns the socket and may cancel.
pub struct Handshake {
    session: Box<Session>,
    client_name: Option<String>,
}

impl Handshake {
    /// Waits until the client has sent something, and its handshake may begin.
    pub async fn wait_for_turn<'a>(
        socket: &TcpStream,
        threads: &'a HandshakeThreads,
    ) -> Result<Position<'a>, HandshakeError> {
        socket.readable().await?;
        let has_to_wait = threads.has_backlog();
        let position = threads.admit().await.ok_or(HandshakeError::Busy)?;

        let has_given_up = has_to_wait && socket.ready(Interest::READABLE).await?.is_read_closed();
        if has_given_up { Err(HandshakeError::Busy) } else { Ok(position) }
    }

    /// Performs the server side of the handshake.
    pub async fn accept(
        socket: &TcpStream,
        config: &TlsConfig,
        threads: &HandshakeThreads,
        position: Position<'_>,
    ) -> Result<Self, HandshakeError> {
        let tls = ServerConnection::new(config.server()).map_err(HandshakeError::Tls)?;
        let agreed = Self::agree(socket, tls.into(), Some((threads, position)));
        let Self { mut session, .. } = agreed.await?;
        let rules = &config.keys().settings.principal_mapping;
        let named = session.peer_certificate().map(|shown| name_of(shown, rules)).transpose();
        let client_name = named.inspect_err(|_| session.end(socket))?;
        Ok(Self { session, client_name })
    }

    /// Performs the handshake, computing on `threads` if given.
    async fn agree(
        socket: &TcpStream,
        tls: Connection,
        mut threads: Option<(&HandshakeThreads, Position<'_>)>,
    ) -> io::Result<Self> {
        let mut session = Box::new(Session {
            tls,
            incoming: BytesMut::new(),
            low_watermark: LowWatermark::default(),
        });
        loop {
            match session.flush(socket) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    socket.writable().await?;
                    continue;
                }
                flushed => flushed?,
            }
            if !session.tls.is_handshaking() {
                return Ok(Self { session, client_name: None });
            }
            match socket.try_receive(&mut session.incoming, None) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    socket.readable().await?;
                    continue;
                }
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                received => received?,
            };
            let step = move || (session.shake_hands(), session);
            let done = match &mut threads {
                Some((threads, position)) => {
                    threads.run(position, step).await.ok_or(io::ErrorKind::Other)?
                }
                None => step(),
            };
            session = done.1;
            if let Err(error) = done.0 {
                // Send the alert, in case the client is still connected.
                let _ = session.flush(socket);
                return Err(error);
            }
        }
    }

    /// Creates the stream over the `socket` on which the handshake ran.
    pub fn into_stream(self, socket: TcpStream) -> TlsStream {
        TlsStream { socket, session: Mutex::new(*self.session), client_name: self.client_name }
    }
}

impl TlsStream {
    /// Registers the socket with the runtime of the calling task.
    pub fn on_this_runtime(self) -> io::Result<Self> {
        Ok(Self { socket: TcpStream::from_std(self.socket.into_std()?)?, ..self })
    }

    /// Performs the handshake as client or server, depending on `tls`.
    pub async fn agree(socket: TcpStream, tls: Connection) -> io::Result<Self> {
        Ok(Handshake::agree(&socket, tls, None).await?.into_stream(socket))
    }

    /// The principal name from the client's certificate, if it presented one.
    pub fn client_name(&self) -> Option<String> {
        self.client_name.clone()
    }

    /// The peer's certificate, if it presented one.
    pub fn peer_certificate(&self) -> Option<CertificateDer<'static>> {
        self.session.lock().peer_certificate().cloned()
    }

    /// Bytes that both ends share and that are unique to this connection (RFC 9266).
    pub fn channel_binding(&self) -> io::Result<[u8; 32]> {
        let session = self.session.lock();
        let made = session.tls.export_keying_material([0; 32], b"EXPORTER-Channel-Binding", None);
        made.map_err(io::Error::other)
    }
}

impl Transport for TlsStream {
    fn socket(&self) -> &TcpStream {
        &self.socket
    }

    fn try_receive(&self, received: &mut BytesMut, end: Option<usize>) -> io::Result<usize> {
        let end = end.unwrap_or(received.len() + SCRATCH_BYTES);
        let mut session = self.session.lock();
        let count = session.receive(&self.socket, received, end);
        // Part of one record may have arrived already.
        let coming = end.saturating_sub(received.len() + ONE_RECORD_MAX);
        if coming > ONE_RECORD_MAX
            && count.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
        {
            session.low_watermark.raise(&self.socket, coming);
        }
        if session.tls.wants_write() {
            // A key update or an alert. Anything left is sent with the next response.
            let _ = session.flush(&self.socket);
        }
        count
    }

    fn try_send(&self, parts: &VecDeque<Part>) -> io::Result<usize> {
        let mut session = self.session.lock();
        session.flush(&self.socket)?;
        let taken = session.take(parts)?;
        // The accepted bytes count as sent. The next flush detects a failure.
        let _ = session.flush(&self.socket);
        Ok(taken)
    }

    fn holds_unsent(&self) -> bool {
        self.session.lock().tls.wants_write()
    }

    fn tls_version(&self) -> Option<&'static str> {
        match self.session.lock().tls.protocol_version()? {
            ProtocolVersion::TLSv1_2 => Some("TLSv1.2"),
            ProtocolVersion::TLSv1_3 => Some("TLSv1.3"),
            _ => None,
        }
    }

    fn end(&self) {
        self.session.lock().end(&self.socket);
    }
}

impl Session {
    fn peer_certificate(&self) -> Option<&CertificateDer<'static>> {
        self.tls.peer_certificates()?.first()
    }

    fn end(&mut self, socket: &TcpStream) {
        self.tls.send_close_notify();
        // Ignore errors: the client may have disconnected.
        let _ = self.flush(socket);
    }

    /// Processes the received handshake messages and prepares the responses.
    fn shake_hands(&mut self) -> io::Result<()> {
        let come = std::mem::take(&mut self.incoming);
        let mut rest = &come[..];
        while !rest.is_empty() && self.tls.is_handshaking() {
            self.open_next(&mut rest)?;
        }
        // The first request may have come with the last part.
        self.incoming.extend_from_slice(rest);
        Ok(())
    }

    /// Receives what is there into `received`, up to `end`.
    fn receive(
        &mut self,
        socket: &TcpStream,
        received: &mut BytesMut,
        end: usize,
    ) -> io::Result<usize> {
        let before = received.len();
        let mut kept = std::mem::take(&mut self.incoming);
        let mut rest = &kept[..];
        let goes_on = self.open(&mut rest, received, end)?;
        let left = rest.len();
        if left > 0 {
            kept.advance(kept.len() - left);
            self.incoming = kept;
        }
        if !goes_on || received.len() > before {
            return Ok(received.len() - before);
        }
        self.low_watermark.lower(socket)?;
        RECORDS.with_borrow_mut(|scratch| {
            loop {
                let count = try_drain(socket, scratch.len(), || socket.try_read(scratch))?;
                let mut rest = &scratch[..count];
                let goes_on = count > 0 && self.open(&mut rest, received, end)?;
                self.incoming.extend_from_slice(rest);
                if !goes_on || received.len() > before {
                    return Ok(received.len() - before);
                }
            }
        })
    }

    /// Decrypts the records in `rest` into `received`, up to the length `end`. Returns false if the
    /// client has closed the stream.
    fn open(&mut self, rest: &mut &[u8], received: &mut BytesMut, end: usize) -> io::Result<bool> {
        loop {
            if !self.take_opened(received, end)? {
                return Ok(false);
            }
            if rest.is_empty() || received.len() >= end {
                return Ok(true);
            }
            self.open_next(rest)?;
        }
    }

    /// Decrypts the next records in `rest`. The plaintext stays in the session's small buffer.
    fn open_next(&mut self, rest: &mut &[u8]) -> io::Result<()> {
        if self.tls.read_tls(rest)? == 0 {
            // The client has closed the stream.
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let opened = self.tls.process_new_packets();
        opened.map(drop).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    /// Moves the plaintext to `received`. Returns false at the end of the stream.
    fn take_opened(&mut self, received: &mut BytesMut, end: usize) -> io::Result<bool> {
        let mut reader = self.tls.reader();
        while received.len() < end {
            let count = match reader.fill_buf() {
                Ok([]) => return Ok(false),
                Ok(opened) => {
                    let count = opened.len().min(end - received.len());
                    received.extend_from_slice(&opened[..count]);
                    count
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(true),
                Err(error) => return Err(error),
            };
            reader.consume(count);
        }
        Ok(true)
    }

    /// Encrypts the start of `parts`, up to the amount that is buffered for one write.
    fn take(&mut self, parts: &VecDeque<Part>) -> io::Result<usize> {
        let mut taken = 0;
        for part in parts {
            let count = match part {
                Part::Bytes(bytes) => self.tls.writer().write(bytes)?,
                Part::File(range) => match self.take_file(range) {
                    // Report the bytes already accepted, so that they are not sent twice.
                    Err(_) if taken > 0 => break,
                    count => count?,
                },
            };
            taken += count;
            if count < part.len() {
                break;
            }
        }
        Ok(taken)
    }

    fn take_file(&mut self, range: &FileRange) -> io::Result<usize> {
        RECORDS.with_borrow_mut(|scratch| {
            let room = range.len.min(scratch.len());
            match range.file.read_at(&mut scratch[..room], range.position)? {
                // The file is shorter than it was.
                0 => Err(io::ErrorKind::WriteZero.into()),
                count => self.tls.writer().write(&scratch[..count]),
            }
        })
    }

    /// Sends the buffered records.
    fn flush(&mut self, socket: &TcpStream) -> io::Result<()> {
        while self.tls.wants_write() {
            self.tls.write_tls(&mut Outgoing(socket))?;
        }
        Ok(())
    }
}

/// The principal name for a client certificate. A certificate with an unreadable name is rejected,
/// because the client would get the permissions of an anonymous client.
fn name_of(certificate: &[u8], rules: &PrincipalMapping) -> Result<String, HandshakeError> {
    let name = subject(certificate).ok_or(HandshakeError::NoName)?;
    rules.apply(&name).ok_or(HandshakeError::NoRule(name))
}

/// A socket as rustls writes to it.
struct Outgoing<'a>(&'a TcpStream);

impl Write for Outgoing<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_whose_name_cannot_be_read_is_not_taken_for_none() {
        let named = name_of(b"no certificate", &PrincipalMapping::default());
        assert!(matches!(named, Err(HandshakeError::NoName)));
    }
}
