//! Sockets and facts about the process, with what macOS and Linux have in common.

use std::cell::RefCell;
use std::fs::{self, Metadata};
use std::io::{self, IoSlice};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::os::unix::net;

use gofka_wire::FileRange;
use tokio::net::TcpStream;

/// Whether `SO_RCVLOWAT` is used. A reader could wait for more than its receive window admits.
pub const HAS_LOW_WATERMARK: bool = false;

/// How much of a file is read for one write. What the socket does not accept is read again.
const COPY_BYTES: usize = 64 << 10;

thread_local! {
    static COPY: RefCell<Box<[u8]>> = RefCell::new(vec![0; COPY_BYTES].into());
}

/// Leaves the size of the send buffer to the kernel.
pub fn limit_unsent(_stream: &TcpStream, _bytes: u32) {}

/// Sends `slices`. Rust programs ignore SIGPIPE, so a closed connection is an ordinary error.
pub fn send_slices(
    stream: &TcpStream,
    slices: &[IoSlice<'_>],
    _more_follows: bool,
) -> io::Result<usize> {
    Ok(rustix::io::writev(stream, slices)?)
}

/// Sends the start of `range` through the thread's buffer.
pub fn send_file(stream: &TcpStream, range: &FileRange) -> io::Result<usize> {
    COPY.with_borrow_mut(|buffer| {
        let read = range.file.read_at(&mut buffer[..range.len.min(COPY_BYTES)], range.position)?;
        Ok(rustix::io::write(stream, &buffer[..read])?)
    })
}

/// Fails, because only Linux has Unix sockets without a file.
pub fn abstract_address(_name: &[u8]) -> io::Result<net::SocketAddr> {
    let why = "this system has no abstract sockets; use the path of a socket file";
    Err(io::Error::new(io::ErrorKind::Unsupported, why))
}

/// The number of files that this process has open.
pub fn open_files() -> Option<u64> {
    Some(fs::read_dir("/dev/fd").ok()?.count() as u64)
}

/// What distinguishes a directory from a copy that has the same time of creation, as copies on
/// macOS often do: its inode.
pub fn location_of(dir: Option<&Metadata>) -> Vec<u8> {
    dir.map_or(0, MetadataExt::ino).to_be_bytes().into()
}
