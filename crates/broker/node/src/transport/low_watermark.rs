//! How many bytes have to wait at a socket before its reader is woken (`SO_RCVLOWAT`).
//!
//! Used by `tls.rs`. Clients send a large request as separate TLS records of 16 KiB, and waking for
//! each record costs more than decrypting it.

use std::io;

use nix::sys::socket::setsockopt;
use nix::{libc, setsockopt_impl, sockopt_impl};
use tokio::net::TcpStream;

use crate::platform;

/// The progress of a slow client that this can hide is about what `activity.rs` tolerates.
const BYTES_MAX: usize = 96 << 10;

sockopt_impl!(ReceiveLowWatermark, SetOnly, libc::SOL_SOCKET, libc::SO_RCVLOWAT, usize);

/// The low watermark of one socket.
#[derive(Default)]
pub(crate) struct LowWatermark {
    is_raised: bool,
}

impl LowWatermark {
    /// Call before waiting for at least `coming` bytes.
    pub(crate) fn raise(&mut self, socket: &TcpStream, coming: usize) {
        // If this fails, the reader is only woken more often.
        self.is_raised = platform::HAS_LOW_WATERMARK
            && setsockopt(socket, ReceiveLowWatermark, &coming.min(BYTES_MAX)).is_ok();
    }

    /// Call before the next read, after which fewer bytes may be outstanding.
    pub(crate) fn lower(&mut self, socket: &TcpStream) -> io::Result<()> {
        if std::mem::take(&mut self.is_raised) {
            setsockopt(socket, ReceiveLowWatermark, &1)?;
        }
        Ok(())
    }
}
