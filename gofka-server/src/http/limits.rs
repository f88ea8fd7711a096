//! Limits the number of HTTP connections and their idle time.
//!
//! Used by `tls.rs`; one object per listener, one per connection.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use gofka_node::clock::{Clock, timer_now};
use gofka_node::platform;
use gofka_node::transport::{ConnectionPool, FIRST_BYTES_GRACE, Slot};
use rustix::process::{Resource, getrlimit};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Sleep, sleep};
use tokio_util::sync::WaitForCancellationFutureOwned;

/// Connections at once; one more closes the oldest silent one. Each serializer of a producer or a
/// consumer keeps a connection to the schema registry open.
const CONNECTIONS_MAX: usize = 1_024;
/// The same where the process may open only few files.
pub(super) const CONNECTIONS_MIN: usize = 128;
/// A connection without an answer for so long is closed, whether it says nothing or asks a byte at
/// a time; scrapers come every minute at most.
const IDLE_MAX: Duration = Duration::from_secs(90);
/// In a full pool, a request that takes longer than this counts as silence.
const REQUEST_GRACE: Duration = Duration::from_secs(1);
/// Otherwise the node would render 4 MB for each client that does not read, outside its budget.
const UNSENT_BYTES_MAX: u32 = 32 << 10;
/// The wait after a failure that is not the connection's own.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// How many connections a port accepts: at most an eighth of the files that the process may open.
pub(super) fn capacity() -> usize {
    (open_files_max() / 8).clamp(CONNECTIONS_MIN, CONNECTIONS_MAX)
}

pub(crate) fn open_files_max() -> usize {
    // The node raises its soft limit while it starts.
    let files = getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX);
    usize::try_from(files).unwrap_or(usize::MAX)
}

/// A listener that accepts no more than so many connections.
pub(super) struct Limited {
    listener: TcpListener,
    pool: ConnectionPool,
    /// Accepted, and waiting for a slot. It is kept here, because `accept` may be cancelled.
    waiting: Option<(TcpStream, SocketAddr)>,
    idle_max: Duration,
}

impl Limited {
    pub(super) fn new(listener: TcpListener, capacity: usize, clock: Clock) -> Self {
        let pool = ConnectionPool::new(capacity, clock);
        Self { listener, pool, waiting: None, idle_max: IDLE_MAX }
    }
}

impl axum::serve::Listener for Limited {
    type Io = Connection;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Connection, SocketAddr) {
        while self.waiting.is_none() {
            match self.listener.accept().await {
                Ok(accepted) => self.waiting = Some(accepted),
                Err(_) => sleep(ACCEPT_PAUSE).await,
            }
        }
        let slot = Arc::new(self.pool.enter().await);
        let (stream, peer) = self.waiting.take().expect("the loop has accepted one");
        // An event must not wait until the client has acknowledged the previous one.
        let _ = stream.set_nodelay(true);
        platform::limit_unsent(&stream, UNSENT_BYTES_MAX);
        let (idle, idle_max) = (Box::pin(sleep(self.idle_max)), self.idle_max);
        let evicted = Box::pin(slot.evicted().clone().cancelled_owned());
        (Connection { stream, idle, idle_max, is_answered: true, slot, evicted }, peer)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// A connection that ends when nothing was answered for too long.
pub(super) struct Connection {
    stream: TcpStream,
    idle: Pin<Box<Sleep>>,
    idle_max: Duration,
    /// Nothing was asked since the last answer.
    is_answered: bool,
    pub(super) slot: Arc<Slot>,
    evicted: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl Connection {
    pub(super) fn local_addr(&self) -> io::Result<SocketAddr> {
        self.stream.local_addr()
    }

    /// Peeks, so that no connection keeps a buffer for this. `None` if the client has left.
    pub(super) async fn first_byte(&mut self) -> io::Result<Option<u8>> {
        let mut byte = [0];
        let peeking = std::future::poll_fn(|context| {
            self.check(context)?;
            self.stream.poll_peek(context, &mut ReadBuf::new(&mut byte))
        });
        let count = peeking.await?;
        self.slot.keep_for(REQUEST_GRACE);
        Ok((count > 0).then_some(byte[0]))
    }

    fn restart(&mut self) {
        self.idle.as_mut().reset(timer_now() + self.idle_max);
    }

    fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        if self.evicted.as_mut().poll(context).is_ready() {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        match self.idle.as_mut().poll(context) {
            Poll::Ready(()) => Err(io::ErrorKind::TimedOut.into()),
            Poll::Pending => Ok(()),
        }
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(context)?;
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if read.is_ready() && std::mem::take(&mut self.is_answered) {
            self.restart();
            self.slot.keep_for(REQUEST_GRACE);
        }
        read
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[io::IoSlice::new(bytes)])
    }

    /// Otherwise hyper copies each body, and its memory is no longer counted while it is unsent.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, parts);
        if written.is_ready() {
            self.restart();
            self.slot.keep_for(FIRST_BYTES_GRACE);
            self.is_answered = true;
        } else {
            self.check(context)?;
        }
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use axum::serve::Listener;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::timeout;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);

    async fn listen() -> Limited {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        Limited::new(listener, CONNECTIONS_MIN, Clock::start())
    }

    #[tokio::test]
    async fn a_request_sent_one_byte_at_a_time_is_cut_off() {
        let mut limited = listen().await;
        limited.idle_max = Duration::from_millis(50);
        let mut client = TcpStream::connect(limited.local_addr().unwrap()).await.unwrap();
        let (mut connection, _) = limited.accept().await;
        let heard = async {
            loop {
                client.write_all(b"G").await.unwrap();
                if let Err(error) = connection.read_u8().await {
                    return error.kind();
                }
                sleep(Duration::from_millis(5)).await;
            }
        };
        assert_eq!(heard.await, io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_silent_connection_ends() {
        let mut limited = listen().await;
        limited.idle_max = Duration::from_millis(10);
        let address = limited.local_addr().unwrap();
        let _client = std::net::TcpStream::connect(address).unwrap();
        let (mut connection, _) = limited.accept().await;
        let read = connection.read_u8().await.unwrap_err();
        assert_eq!(read.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn one_connection_too_many_closes_the_oldest_silent_one() {
        let mut limited = listen().await;
        let address = limited.local_addr().unwrap();
        let (mut clients, mut connections) = (Vec::new(), Vec::new());
        for _ in 0..CONNECTIONS_MIN {
            clients.push(TcpStream::connect(address).await.unwrap());
            connections.push(timeout(LIMIT, limited.accept()).await.unwrap());
        }
        clients.push(TcpStream::connect(address).await.unwrap());
        assert!(timeout(LIMIT, limited.accept()).await.is_ok());
        let closed = connections[0].0.read_u8().await.unwrap_err();
        assert_eq!(closed.kind(), io::ErrorKind::ConnectionAborted);
    }

    #[tokio::test]
    #[cfg(all(target_os = "linux", not(feature = "portable")))]
    async fn the_kernel_takes_little_for_a_client_that_does_not_read() {
        let mut limited = listen().await;
        let _client = TcpStream::connect(limited.local_addr().unwrap()).await.unwrap();
        let (connection, _) = limited.accept().await;
        connection.stream.writable().await.unwrap();

        let mut taken = 0;
        while let Ok(count) = connection.stream.try_write(&[0; 16 << 10]) {
            taken += count;
        }
        assert!((1..512 << 10).contains(&taken), "{taken} bytes");
    }

    #[tokio::test]
    async fn a_client_that_never_reads_its_response_is_closed() {
        let mut limited = listen().await;
        limited.idle_max = Duration::from_millis(50);
        let _client = TcpStream::connect(limited.local_addr().unwrap()).await.unwrap();
        let (mut connection, _) = limited.accept().await;
        // More than two sockets hold.
        let answer = vec![0; 64 << 20];
        let written = timeout(LIMIT, connection.write_all(&answer)).await.expect("it ends");
        assert_eq!(written.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
