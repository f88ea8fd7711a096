//! The sockets of all clients, so that a broker can close them without running their tasks.
//!
//! A connection's task may be waiting for a disk.

use std::collections::HashMap;
use std::os::fd::{AsRawFd as _, BorrowedFd, RawFd};

use nix::sys::socket::{Shutdown, shutdown};
use parking_lot::Mutex;

/// The open sockets, by connection ID.
#[derive(Debug, Default)]
pub struct ClientSockets(Mutex<HashMap<u64, RawFd>>);

/// Removes a socket from [`ClientSockets`] when it is dropped. It borrows the socket, so that the
/// descriptor cannot belong to another file before that.
#[derive(Debug)]
pub struct RegisteredSocket<'a> {
    sockets: &'a ClientSockets,
    connection: u64,
}

impl ClientSockets {
    pub fn register<'a>(&'a self, connection: u64, socket: BorrowedFd<'a>) -> RegisteredSocket<'a> {
        self.0.lock().insert(connection, socket.as_raw_fd());
        RegisteredSocket { sockets: self, connection }
    }

    /// Ends a connection after the responses to the requests that have arrived.
    pub fn close(&self, connection: u64) {
        if let Some(socket) = self.0.lock().get(&connection) {
            // This fails only if the client has already left.
            let _ = shutdown(*socket, Shutdown::Read);
        }
    }

    /// Ends all connections at once, without responses.
    pub fn abort_all(&self) {
        for socket in self.0.lock().values() {
            let _ = shutdown(*socket, Shutdown::Both);
        }
    }
}

impl Drop for RegisteredSocket<'_> {
    fn drop(&mut self) {
        self.sockets.0.lock().remove(&self.connection);
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::os::fd::AsFd as _;
    use std::os::unix::net::UnixStream;

    use super::*;

    fn has_ended(mut socket: &UnixStream) -> bool {
        socket.set_nonblocking(true).unwrap();
        matches!(socket.read(&mut [0]), Ok(0))
    }

    #[test]
    fn a_closed_connection_can_still_respond() {
        let sockets = ClientSockets::default();
        let (server, _client) = UnixStream::pair().unwrap();
        let _registered = sockets.register(1, server.as_fd());
        sockets.close(2);
        assert!(!has_ended(&server));
        sockets.close(1);
        assert!(has_ended(&server));
        (&server).write_all(b"response").unwrap();
    }

    #[test]
    fn only_registered_sockets_are_aborted() {
        let sockets = ClientSockets::default();
        let (server, client) = UnixStream::pair().unwrap();
        drop(sockets.register(1, server.as_fd()));
        sockets.abort_all();
        assert!(!has_ended(&client));
        let _registered = sockets.register(2, server.as_fd());
        sockets.abort_all();
        assert!(has_ended(&client));
    }
}
