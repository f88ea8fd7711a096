//! A proxy between the nodes of a cluster on loopback, which holds a request back for as long as a
//! test wants. It needs a private network namespace, and its threads end with the process.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::{self, JoinHandle};

use super::Cluster;
use super::network::run;
use crate::faults::namespace;
use crate::time_limits::HANG;

/// The address at which the proxy itself reaches the nodes.
const DIRECT: &str = "127.0.0.2";

/// The proxy in front of all internal listeners.
#[derive(Clone, Debug, Default)]
pub struct Relay(Arc<Mutex<Option<Wanted>>>);

#[derive(Debug)]
struct Wanted {
    key: i16,
    text: &'static str,
    found: mpsc::Sender<HeldRequest>,
}

/// A request that its receiver has not seen yet.
#[derive(Debug)]
pub struct HeldRequest {
    frame: Vec<u8>,
    caller: TcpStream,
    receiver: TcpStream,
    responses: JoinHandle<()>,
}

impl Relay {
    /// The nodes must not run yet.
    pub fn start(cluster: &Cluster) -> Self {
        assert!(namespace::is_private(), "the rules would apply to the whole machine");
        run("nft add table ip relay");
        run("nft add chain ip relay output { type nat hook output priority 0 ; }");
        run(&format!("nft add rule ip relay output ip daddr {DIRECT} dnat to 127.0.0.1"));

        let relay = Self::default();
        for node in &cluster.nodes {
            let port = node.node_address().raft_port;
            let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
            let address = listener.local_addr().expect("an address");
            run(&format!("nft add rule ip relay output tcp dport {port} dnat to {address}"));

            let relay = relay.clone();
            thread::spawn(move || {
                for caller in listener.incoming().flatten() {
                    let relay = relay.clone();
                    thread::spawn(move || relay.forward(caller, port));
                }
            });
        }
        relay
    }

    /// Runs `cause`, and holds the first request with the API key `key` that contains `text`.
    pub fn hold(&self, key: i16, text: &'static str, cause: impl FnOnce()) -> HeldRequest {
        let (found, held) = mpsc::channel();
        *self.0.lock().expect("no panic") = Some(Wanted { key, text, found });

        cause();
        held.recv_timeout(HANG).expect("a node sends the request")
    }

    fn forward(&self, mut caller: TcpStream, port: u16) -> io::Result<()> {
        let mut receiver = TcpStream::connect((DIRECT, port))?;
        caller.set_nodelay(true)?;
        receiver.set_nodelay(true)?;

        let mut from = receiver.try_clone()?;
        let mut to = caller.try_clone()?;
        let responses = thread::spawn(move || {
            let _ = io::copy(&mut from, &mut to);
            let _ = to.shutdown(Shutdown::Both);
        });

        while let Ok(frame) = read_frame(&mut caller) {
            let wanted = self.0.lock().expect("no panic").take_if(|wanted| wanted.matches(&frame));
            if let Some(wanted) = wanted {
                let _ = wanted.found.send(HeldRequest { frame, caller, receiver, responses });
                return Ok(());
            }
            receiver.write_all(&frame)?;
        }
        receiver.shutdown(Shutdown::Both)
    }
}

impl Wanted {
    fn matches(&self, frame: &[u8]) -> bool {
        frame[4..].starts_with(&self.key.to_be_bytes())
            && frame.windows(self.text.len()).any(|window| window == self.text.as_bytes())
    }
}

impl HeldRequest {
    /// Removes the deadline, which is the correlation ID, so that only the other fences remain.
    pub fn remove_deadline(&mut self) {
        self.frame[8..12].fill(0);
    }

    /// Waits until the caller gives up. Returns whether it has reset the connection.
    pub fn wait_for_hang_up(&mut self) -> bool {
        self.caller.read(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::ConnectionReset)
    }

    /// Passes the request on, and waits until the receiver has served or dropped it.
    pub fn deliver(mut self) {
        self.receiver.write_all(&self.frame).expect("the receiver is connected");
        let _ = self.receiver.shutdown(Shutdown::Write);
        self.responses.join().expect("no panic");
    }
}

/// A frame with its size.
fn read_frame(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut size = [0; 4];
    stream.read_exact(&mut size)?;

    let mut frame = size.to_vec();
    frame.resize(4 + u32::from_be_bytes(size) as usize, 0);
    stream.read_exact(&mut frame[4..])?;
    Ok(frame)
}
