//! The sockets of all clients, so that a broker can close them without running their tasks.
//!
//! A connection's task may be waiting for a disk. The server's watchdog does the closing.

use std::collections::HashMap;
use std::os::fd::{AsRawFd as _, BorrowedFd, RawFd};

use gofka_core::time::MonotonicMs;
use nix::sys::socket::{Shutdown, shutdown};
use parking_lot::Mutex;

/// The open connections of clients.
#[derive(Debug, Default)]
pub struct ClientSockets(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// By connection ID.
    open: HashMap<u64, RawFd>,
    closing_at: HashMap<u64, MonotonicMs>,
}

/// Removes a socket from [`ClientSockets`] when it is dropped. It borrows the socket, so that the
/// descriptor cannot belong to another file before that.
#[derive(Debug)]
pub struct RegisteredSocket<'a> {
    sockets: &'a ClientSockets,
    connection: u64,
}

impl ClientSockets {
    pub fn register<'a>(&'a self, connection: u64, socket: BorrowedFd<'a>) -> RegisteredSocket<'a> {
        self.0.lock().open.insert(connection, socket.as_raw_fd());
        RegisteredSocket { sockets: self, connection }
    }

    /// Schedules the end of a connection, unless it has one already. Requests that have arrived by
    /// then get their responses.
    pub fn close_at(&self, connection: u64, time: MonotonicMs) {
        self.0.lock().closing_at.entry(connection).or_insert(time);
    }

    /// Ends the connections whose time has come.
    pub fn close_due(&self, now: MonotonicMs) {
        let State { open, closing_at } = &mut *self.0.lock();
        for (connection, _) in closing_at.extract_if(|_, time| *time <= now) {
            if let Some(socket) = open.get(&connection) {
                // This fails only if the client has already left.
                let _ = shutdown(*socket, Shutdown::Read);
            }
        }
    }

    /// Ends all connections at once, without responses.
    pub fn abort_all(&self) {
        for socket in self.0.lock().open.values() {
            let _ = shutdown(*socket, Shutdown::Both);
        }
    }
}

impl Drop for RegisteredSocket<'_> {
    fn drop(&mut self) {
        self.sockets.0.lock().open.remove(&self.connection);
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
    fn a_connection_ends_at_its_first_deadline_and_can_still_respond() {
        let sockets = ClientSockets::default();
        let (server, _client) = UnixStream::pair().unwrap();
        let _registered = sockets.register(1, server.as_fd());
        sockets.close_at(1, MonotonicMs(10));
        sockets.close_at(1, MonotonicMs(20));
        sockets.close_due(MonotonicMs(9));
        assert!(!has_ended(&server));
        sockets.close_due(MonotonicMs(10));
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
