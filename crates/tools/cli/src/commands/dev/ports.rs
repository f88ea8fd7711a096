//! The ports of the nodes, which stay reserved while a node is down.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use gofka_admin::Result;
use gofka_core::user_messages::plain;
use gofka_faults::Injector;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;

/// After a failed `accept`, such as one without free file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A port for a node.
pub(super) struct Port {
    pub(super) number: u16,
    /// A socket that is bound but never listens. The kernel gives its port to no other program that
    /// asks for a free one, and still lets the node bind it on the loopback address.
    _reservation: Option<TcpSocket>,
}

impl Port {
    fn new(chosen: Option<u16>) -> io::Result<Self> {
        if let Some(number) = chosen {
            return Ok(Self { number, _reservation: None });
        }
        let socket = TcpSocket::new_v4()?;
        socket.bind((Ipv4Addr::UNSPECIFIED, 0).into())?;
        socket.set_reuseaddr(true)?;
        Ok(Self { number: socket.local_addr()?.port(), _reservation: Some(socket) })
    }
}

/// All ports of one node.
pub(super) struct NodePorts {
    pub(super) plaintext: Port,
    pub(super) tls: Port,
    pub(super) http: Port,
    pub(super) raft: Port,
}

impl NodePorts {
    /// `first` is the port for the clients of the first node, if the user has chosen one.
    pub(super) fn reserve(nodes: u8, first: Option<u16>, has_tls: bool) -> Result<Vec<Self>> {
        let of_node = |index: u8| {
            let chosen = first.map(|first| first + u16::from(index));
            Ok(Self {
                plaintext: Port::new(chosen.filter(|_| !has_tls))?,
                tls: Port::new(chosen.filter(|_| has_tls))?,
                http: Port::new(None)?,
                raft: Port::new(None)?,
            })
        };
        let all: io::Result<Vec<Self>> = (0..nodes).map(of_node).collect();
        Ok(all.map_err(|error| format!("cannot reserve a port: {}", plain(&error)))?)
    }
}

pub(super) fn address(port: u16) -> String {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port)).to_string()
}

/// Passes each connection to the first node that responds, so that the registry and the console
/// keep one URL while nodes are down. `targets` has the HTTP port of each node.
pub(super) async fn forward(listener: TcpListener, targets: Vec<u16>, injector: Arc<Injector>) {
    let mut connections = JoinSet::new();
    loop {
        let Ok((mut near, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Some(&(node, _)) = injector.responding_nodes().first() else { continue };
        let port = targets[node as usize - 1];
        connections.spawn(async move {
            let mut far = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
            near.set_nodelay(true).and(far.set_nodelay(true))?;
            tokio::io::copy_bidirectional(&mut near, &mut far).await
        });
        while connections.try_join_next().is_some() {}
    }
}
