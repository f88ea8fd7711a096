//! Notifies systemd of the process's state, if systemd expects that (`sd_notify(3)`).
//!
//! Called by `run.rs` when clients can connect, and at shutdown, and by `metadata.rs` while the
//! node waits for other nodes.

use std::convert::Infallible;
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

use gofka_node::log;
use gofka_raft::RpcServer;

/// A node whose peers are running finds them within this time.
const PEERS_TIMEOUT: Duration = Duration::from_secs(5);

/// Reports the service as started if the node has to wait for other nodes. Otherwise `systemctl
/// start`, a package upgrade and the machine's boot would wait for other machines without a limit,
/// and a script that starts one node after the other would never reach the second.
pub(crate) async fn report_wait_for_peers(rpc_server: &RpcServer) -> Infallible {
    loop {
        tokio::time::sleep(PEERS_TIMEOUT).await;
        if rpc_server.awaits_peers() {
            tell("READY=1\nSTATUS=waiting for other nodes, and not serving clients yet");
            return std::future::pending().await;
        }
    }
}

use gofka_node::platform::abstract_address;

/// Says `state`, if somebody listens.
pub fn tell(state: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return };
    if let Err(error) = send(&socket, state) {
        log::warn!(%error, "could not send a status notification to systemd");
    }
}

fn send(socket: &OsStr, state: &str) -> io::Result<()> {
    // A name that begins so is not that of a file.
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => abstract_address(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hears(listener: &UnixDatagram, socket: &OsStr) {
        send(socket, "READY=1").unwrap();
        let mut heard = [0; 16];
        let length = listener.recv(&mut heard).unwrap();
        assert_eq!(&heard[..length], b"READY=1", "{}", socket.display());
    }

    #[test]
    fn systemd_listens_at_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        hears(&UnixDatagram::bind(&path).unwrap(), path.as_os_str());
    }

    #[test]
    #[cfg(all(target_os = "linux", not(feature = "portable")))]
    fn systemd_listens_at_a_name() {
        let name = format!("gofka/{}", uuid::Uuid::new_v4());
        let address = abstract_address(name.as_bytes()).unwrap();
        let listener = UnixDatagram::bind_addr(&address).unwrap();
        hears(&listener, OsStr::new(&format!("@{name}")));
    }
}
