//! Sockets and facts about the process, with Linux's own interfaces.

use std::fs::{self, Metadata};
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net;

use gofka_core::security::socket_name;
use gofka_wire::FileRange;
use rustix::net::{SendAncillaryBuffer, SendFlags, sendmsg};
use tokio::net::{TcpStream, UnixListener};

/// Whether `SO_RCVLOWAT` is used. Linux wakes the reader anyway when the sender has to wait.
pub const HAS_LOW_WATERMARK: bool = true;

/// Keeps the kernel from buffering more than about `bytes` that the peer has no room for yet.
pub fn limit_unsent(stream: &TcpStream, bytes: u32) {
    // This fails only if the connection is closed.
    let _ = socket2::SockRef::from(stream).set_tcp_notsent_lowat(bytes);
}

/// Sends `slices`, and tells the kernel whether more data follows.
#[inline]
pub fn send_slices(
    stream: &TcpStream,
    slices: &[IoSlice<'_>],
    more_follows: bool,
) -> io::Result<usize> {
    let mut flags = SendFlags::NOSIGNAL;
    flags.set(SendFlags::MORE, more_follows);
    let mut ancillary = SendAncillaryBuffer::default();
    Ok(sendmsg(stream, slices, &mut ancillary, flags)?)
}

/// Sends the start of `range` without copying it.
#[inline]
pub fn send_file(stream: &TcpStream, range: &FileRange) -> io::Result<usize> {
    let mut position = range.position;
    Ok(rustix::fs::sendfile(stream, &range.file, Some(&mut position), range.len)?)
}

/// A Unix socket that is named after a TCP address. It is abstract, so no file is left behind.
#[derive(Debug)]
pub struct NamedListener(UnixListener);

impl NamedListener {
    /// Needs a runtime.
    pub fn bind(beside: SocketAddr) -> io::Result<Self> {
        let listener =
            net::UnixListener::bind_addr(&abstract_address(socket_name(beside).as_bytes())?)?;
        listener.set_nonblocking(true)?;
        UnixListener::from_std(listener).map(Self)
    }

    pub const fn socket(&self) -> &UnixListener {
        &self.0
    }
}

/// The address of a Unix socket that has a name but no file.
pub fn abstract_address(name: &[u8]) -> io::Result<net::SocketAddr> {
    net::SocketAddr::from_abstract_name(name)
}

/// The number of files that this process has open.
pub fn open_files() -> Option<u64> {
    Some(fs::read_dir("/proc/self/fd").ok()?.count() as u64)
}

/// What distinguishes a directory from a copy that has the same time of creation: the machine.
pub fn location_of(_dir: Option<&Metadata>) -> Vec<u8> {
    fs::read("/etc/machine-id").unwrap_or_default()
}
