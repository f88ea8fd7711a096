//! Connects to a node's socket file, and checks who listens there.

use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net;

use gofka_core::security::socket_path;
use tokio::net::UnixStream;

/// The socket must belong to the current user. That applies to root too, because nothing portable
/// shows whether another user's socket belongs to the process that has the TCP port.
pub(super) fn beside(listener: SocketAddr) -> Option<UnixStream> {
    let own = rustix::process::geteuid().as_raw();
    let network = std::fs::metadata("/proc/self/ns/net").ok().map(|it| it.ino());
    let stream = net::UnixStream::connect(socket_path(own, network, listener)).ok()?;
    stream.set_nonblocking(true).ok()?;
    let stream = UnixStream::from_std(stream).ok()?;
    (stream.peer_cred().ok()?.uid() == own).then_some(stream)
}
