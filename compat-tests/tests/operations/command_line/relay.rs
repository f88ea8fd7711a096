//! A TCP proxy with which a test observes, holds, cuts or changes the traffic of a command.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

/// Listens on a free port until the test program ends. `pass` sees each chunk of both directions
/// and may change it. It returns false to close the connection instead.
pub(super) fn start(
    target: SocketAddr,
    pass: impl Fn(&mut [u8]) -> bool + Send + Sync + 'static,
) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (address, pass) = (listener.local_addr().expect("an address"), Arc::new(pass));
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(target).expect("the target listens");
            let copy = |stream: &TcpStream| stream.try_clone().expect("a second handle");
            for (mut from, mut to) in [(copy(&client), copy(&server)), (server, client)] {
                let pass = pass.clone();
                thread::spawn(move || {
                    let mut chunk = vec![0; 1 << 16];
                    while let Ok(length @ 1..) = from.read(&mut chunk)
                        && pass(&mut chunk[..length])
                        && to.write_all(&chunk[..length]).is_ok()
                    {}
                    let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
                });
            }
        }
    });
    address
}

/// The position of `text` in `chunk`.
pub(super) fn find(chunk: &[u8], text: &str) -> Option<usize> {
    chunk.windows(text.len()).position(|window| window == text.as_bytes())
}
