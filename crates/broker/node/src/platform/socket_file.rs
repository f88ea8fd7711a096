//! A Unix socket that is named after a TCP address, for systems without abstract sockets.
//!
//! Its file is in a directory that only the node's system user can enter. The file's permissions
//! authenticate nobody: both ends check their peer's credentials.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, MetadataExt};
use std::os::unix::net;
use std::path::{Path, PathBuf};

use gofka_core::security::socket_path;
use rustix::process::geteuid;
use tokio::net::UnixListener;

/// A listening socket, whose file is removed when it is dropped.
#[derive(Debug)]
pub struct NamedListener {
    listener: UnixListener,
    path: PathBuf,
}

impl NamedListener {
    /// Needs a runtime.
    pub fn bind(beside: SocketAddr) -> io::Result<Self> {
        let network = fs::metadata("/proc/self/ns/net").ok().map(|it| it.ino());
        let path = socket_path(geteuid().as_raw(), network, beside);
        Self::bind_at(&path)
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
    }

    fn bind_at(path: &Path) -> io::Result<Self> {
        let dir = open_private_dir(path.parent().ok_or(ErrorKind::InvalidInput)?)?;
        // Otherwise, of two nodes that find a stale file, one could remove the other's new socket.
        dir.lock()?;
        let listener = match net::UnixListener::bind(path) {
            Err(error) if error.kind() == ErrorKind::AddrInUse && is_stale(path) => {
                fs::remove_file(path)?;
                net::UnixListener::bind(path)?
            }
            bound => bound?,
        };
        listener.set_nonblocking(true)?;
        Ok(Self { listener: UnixListener::from_std(listener)?, path: path.to_owned() })
    }

    pub const fn socket(&self) -> &UnixListener {
        &self.listener
    }
}

impl Drop for NamedListener {
    /// The socket still listens, so no other node has taken its file for a stale one.
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

/// Creates `dir` if necessary. Fails if another user has created it or could change it.
fn open_private_dir(dir: &Path) -> io::Result<File> {
    match DirBuilder::new().mode(0o700).create(dir) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let found = fs::symlink_metadata(dir)?;
    let is_shared = found.mode() & 0o077 != 0;
    if !found.is_dir() || found.uid() != geteuid().as_raw() || is_shared {
        let why = "its directory is not private to this user; remove the directory, and restart \
                   the node";
        return Err(io::Error::new(ErrorKind::PermissionDenied, why));
    }
    File::open(dir)
}

/// Whether `path` is a socket that a killed process has left behind.
fn is_stale(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|found| found.file_type().is_socket())
        && net::UnixStream::connect(path).is_err_and(|it| it.kind() == ErrorKind::ConnectionRefused)
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    fn refusal(path: &Path) -> ErrorKind {
        NamedListener::bind_at(path).unwrap_err().kind()
    }

    #[tokio::test]
    async fn only_a_stale_socket_is_replaced_and_no_file_is_left() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("private/socket");
        let first = NamedListener::bind_at(&path).unwrap();
        assert_eq!(refusal(&path), ErrorKind::AddrInUse);
        drop(first);
        assert!(!path.exists());

        drop(net::UnixListener::bind(&path).unwrap());
        let second = NamedListener::bind_at(&path).unwrap();
        let _client = net::UnixStream::connect(&path).unwrap();
        let peer = second.socket().accept().await.unwrap().0.peer_cred().unwrap();
        assert_eq!(peer.uid(), geteuid().as_raw());
        drop(second);

        fs::write(&path, "text").unwrap();
        assert_eq!(refusal(&path), ErrorKind::AddrInUse);
        assert_eq!(fs::read(&path).unwrap(), b"text");
    }

    #[tokio::test]
    async fn a_directory_that_others_can_enter_or_a_link_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let [dir, link] = ["dir", "link"].map(|name| root.path().join(name));
        drop(open_private_dir(&dir).unwrap());
        symlink(&dir, &link).unwrap();
        assert_eq!(refusal(&link.join("socket")), ErrorKind::PermissionDenied);
        fs::set_permissions(&dir, Permissions::from_mode(0o777)).unwrap();
        assert_eq!(refusal(&dir.join("socket")), ErrorKind::PermissionDenied);
    }

    #[test]
    fn the_longest_path_fits_into_a_socket_address_of_macos() {
        const SUN_PATH_BYTES: usize = 104;
        let address = std::net::SocketAddrV6::new(u128::MAX.into(), u16::MAX, 0, u32::MAX);
        let path = socket_path(u32::MAX, Some(u64::MAX), address.into());
        assert!(path.as_os_str().len() < SUN_PATH_BYTES, "{}", path.display());
    }
}
