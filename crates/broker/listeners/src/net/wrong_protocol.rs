//! Detects clients that send HTTP or TLS to a plaintext Kafka port, and responds to them.
//!
//! Called by `frames.rs`, which detects the protocol, and by `connection.rs`, which responds before
//! it closes the connection.

use std::fmt;

use bytes::Bytes;
use gofka_node::transport::Transport;
use gofka_wire::Part;

/// The protocol that such a client speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WrongProtocol {
    Http,
    Tls,
}

/// A fatal alert, `handshake_failure`, as every version of TLS reads it (RFC 8446, 6).
const ALERT: &[u8] = &[21, 3, 1, 0, 2, 2, 40];

impl WrongProtocol {
    /// The protocol whose messages begin with these bytes.
    pub(crate) fn detect(first: [u8; 4]) -> Option<Self> {
        match &first {
            [0x16, 0x03, ..] => Some(Self::Tls),
            b"GET " | b"POST" | b"HEAD" | b"PUT " | b"OPTI" | b"DELE" | b"PATC" | b"PRI " => {
                Some(Self::Http)
            }
            _ => None,
        }
    }

    /// Responds in the client's own protocol. `pages` is the address where HTTP is served.
    pub(crate) fn answer(self, stream: &impl Transport, pages: Option<&str>) {
        let text = match self {
            Self::Http => bad_request(pages).into(),
            Self::Tls => Bytes::from_static(ALERT),
        };
        // The response fits into the empty send buffer. A disconnected client needs none.
        let _ = stream.try_send(&[Part::Bytes(text)].into());
    }
}

fn bad_request(pages: Option<&str>) -> Vec<u8> {
    let place = match pages {
        Some(pages) => format!("The console, metrics and health checks are at http://{pages}"),
        None => "HTTP is disabled on this node. Set http.addr to enable it.".to_owned(),
    };
    let body = format!("This port uses the Kafka protocol. {place}\n");
    let head = "HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain; charset=utf-8\r\n\
                connection: close\r\ncontent-length: ";
    format!("{head}{}\r\n\r\n{body}", body.len()).into_bytes()
}

impl fmt::Display for WrongProtocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Http => "the client sent an HTTP request to a Kafka listener",
            Self::Tls => {
                "the client uses TLS, but this listener does not. Check the client's \
                 security.protocol"
            }
        })
    }
}
