//! An HTTP proxy in front of an object store. It records each request, and treats it as the
//! current rule says. Each connection has a thread and carries one request.
//!
//! The `Host` header is forwarded unchanged, because the signatures cover it.

use std::io::{self, BufReader};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use super::elements;
use super::http::{Message, Operation, Request};
use crate::ports;

/// What the proxy does with a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Pass,
    /// Forwards the request after this time.
    Delay(Duration),
    /// Forwards the request after [`Proxy::release`], even if the client has given up.
    Hold,
    /// Forwards the request at once, and the response after [`Proxy::release`].
    HoldResponse,
    /// Closes the connection. The store does not see the request.
    Drop,
    /// Closes the connection after the store has carried out the request.
    DropResponse,
    /// Responds with this status, such as 503 or 507. The store does not see the request.
    Status(u16),
    /// Changes the byte in the middle of the request's body.
    CorruptRequest,
    /// Changes the byte in the middle of the response's body.
    CorruptResponse,
    /// Closes the connection after half of the response's body.
    CutResponse,
    /// Leaves every second object out of a listing, starting with the first.
    CutListing,
}

type Rule = Box<dyn FnMut(&Request) -> Action + Send>;

struct State {
    rule: Rule,
    requests: Vec<Request>,
    held: Vec<Request>,
    /// How often the held requests were released.
    releases: u64,
    is_stopped: bool,
}

struct Shared {
    store: SocketAddr,
    state: Mutex<State>,
    released: Condvar,
}

/// A running proxy. Dropping it closes its port.
pub struct Proxy {
    address: SocketAddr,
    shared: Arc<Shared>,
}

impl Proxy {
    pub(super) fn start(store: SocketAddr) -> Self {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, ports::free()));
        let listener = TcpListener::bind(address).expect("the port is free");
        let rule: Rule = Box::new(|_| Action::Pass);
        let state = State { rule, requests: vec![], held: vec![], releases: 0, is_stopped: false };
        let shared = Arc::new(Shared { store, state: state.into(), released: Condvar::new() });
        let proxy = Self { address, shared: shared.clone() };
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| !shared.lock().is_stopped) {
                let shared = shared.clone();
                // After an error, the client sees a closed connection.
                thread::spawn(move || shared.serve(&client).ok());
            }
        });
        proxy
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Replaces the rule for new requests. The rule must not call the proxy.
    pub fn set_rule(&self, rule: impl FnMut(&Request) -> Action + Send + 'static) {
        self.shared.lock().rule = Box::new(rule);
    }

    /// Sets a rule that applies `action` to each `operation` with `part` in its path or query,
    /// and passes all other requests.
    pub fn apply(&self, action: Action, operation: Operation, part: &str) {
        let part = part.to_owned();
        self.set_rule(move |it| if it.is(operation, &part) { action } else { Action::Pass });
    }

    /// Lets the requests that are held now continue. The rule stays.
    pub fn release(&self) {
        let mut state = self.shared.lock();
        state.releases += 1;
        state.held.clear();
        self.shared.released.notify_all();
    }

    /// Passes all requests again, including those that are held.
    pub fn heal(&self) {
        self.set_rule(|_| Action::Pass);
        self.release();
    }

    /// The requests that are held now.
    pub fn held(&self) -> Vec<Request> {
        self.shared.lock().held.clone()
    }

    /// All requests so far, in order of arrival.
    pub fn requests(&self) -> Vec<Request> {
        self.shared.lock().requests.clone()
    }

    /// How many requests for `operation` with `part` in their path or query have arrived.
    pub fn count(&self, operation: Operation, part: &str) -> usize {
        self.shared.lock().requests.iter().filter(|it| it.is(operation, part)).count()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.shared.lock().is_stopped = true;
        self.heal();
        // The connection wakes the thread that accepts.
        TcpStream::connect(self.address).ok();
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no rule panics")
    }

    fn serve(&self, client: &TcpStream) -> io::Result<()> {
        let mut message = Message::read(&mut BufReader::new(client), true)?;
        let request = message.describe();
        let (action, releases) = {
            let mut state = self.lock();
            state.requests.push(request.clone());
            ((state.rule)(&request), state.releases)
        };
        match action {
            Action::Delay(time) => {
                drop(self.released.wait_timeout_while(self.lock(), time, |it| !it.is_stopped));
            }
            Action::Hold => self.hold(&request, releases),
            Action::Drop => return Ok(()),
            Action::Status(status) => return Message::error(status).write(client),
            Action::CorruptRequest => flip_middle(&mut message.body, 1),
            _ => {}
        }
        let store = TcpStream::connect(self.store)?;
        store.set_nodelay(true)?;
        message.write(&store)?;
        let has_body = request.operation != Operation::Head;
        let mut response = Message::read(&mut BufReader::new(&store), has_body)?;
        match action {
            Action::HoldResponse => self.hold(&request, releases),
            Action::DropResponse => return Ok(()),
            Action::CorruptResponse => flip_middle(&mut response.body, 2),
            Action::CutResponse => response.body.truncate(response.length / 2),
            Action::CutListing if request.operation == Operation::List => cut(&mut response),
            _ => {}
        }
        client.set_nodelay(true)?;
        response.write(client)
    }

    /// Waits until there have been more than `releases`.
    fn hold(&self, request: &Request, releases: u64) {
        let mut state = self.lock();
        if state.releases == releases {
            state.held.push(request.clone());
        }
        drop(self.released.wait_while(state, |it| it.releases == releases));
    }
}

/// Requests and responses get different `bits`. Otherwise a corrupt response could undo the damage
/// of an upload while the broker reads it back, and the broker would commit a corrupt object.
fn flip_middle(body: &mut [u8], bits: u8) {
    if let Some(byte) = body.get_mut(body.len() / 2) {
        *byte ^= bits;
    }
}

fn cut(listing: &mut Message) {
    let whole = String::from_utf8_lossy(&listing.body).into_owned();
    let mut rest = whole.clone();
    // S3 and Azure have different names for an entry.
    for name in ["Contents", "Blob"] {
        for entry in elements(&whole, name).into_iter().step_by(2) {
            rest = rest.replace(&format!("<{name}>{entry}</{name}>"), "");
        }
    }
    listing.length = rest.len();
    listing.body = rest.into_bytes();
}
