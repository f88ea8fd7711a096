//! The client for threads that may block. Each method waits for the async one of the same name.
//!
//! All threads share one runtime, which has no thread of its own: whichever thread waits drives it.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::pin::{Pin, pin};
use std::sync::LazyLock;

use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::protocol::Request;
use tokio::runtime::{Builder, Runtime};

use crate::{Config, Connection, Error, Target};

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    Builder::new_current_thread().enable_all().build().expect("the system can poll sockets")
});

/// Runs a future of this crate. It must not be called from async code.
pub fn wait<T>(future: impl Future<Output = T>) -> T {
    let mut output = None;
    block_on(pin!(async { output = Some(future.await) }));
    output.expect("the future has finished")
}

/// tokio's scheduler would be compiled again for each type of future.
fn block_on(future: Pin<&mut dyn Future<Output = ()>>) {
    RUNTIME.block_on(future);
}

impl Connection {
    /// Waits for [`Connection::send`].
    pub fn call<R: Request>(&mut self, newest: i16, request: &R) -> Result<R::Response, Error> {
        wait(self.send(newest, request))
    }
}

/// A blocking [`crate::Client`]. It dereferences to that, whose other methods go with [`wait`].
pub struct Client(crate::Client);

impl Client {
    pub fn connect(config: Config) -> Result<Self, Error> {
        wait(crate::Client::connect(config)).map(Self)
    }

    pub fn topics(
        &mut self,
        names: Option<&[String]>,
    ) -> Result<Vec<MetadataResponseTopic>, Error> {
        wait(self.0.topics(names))
    }

    pub fn ids(&mut self) -> Result<Vec<i32>, Error> {
        wait(self.0.ids())
    }

    pub fn node(&mut self, id: i32) -> Result<&mut Connection, Error> {
        wait(self.0.node(id))
    }

    pub fn into_node(self, id: i32) -> Result<Connection, Error> {
        wait(self.0.into_node(id))
    }

    pub fn send<R: Request>(
        &mut self,
        target: Target<'_>,
        newest: i16,
        request: &R,
        codes: impl Fn(&R::Response) -> Vec<i16>,
    ) -> Result<R::Response, Error> {
        wait(self.0.send(target, newest, request, codes))
    }

    pub fn send_to_controller<R: Request>(
        &mut self,
        newest: i16,
        request: &R,
        codes: impl Fn(&R::Response) -> Vec<i16>,
    ) -> Result<R::Response, Error> {
        wait(self.0.send_to_controller(newest, request, codes))
    }

    pub fn send_to_leaders<R: Request>(
        &mut self,
        topics: &[MetadataResponseTopic],
        newest: i16,
        request: impl Fn(BTreeMap<&str, Vec<i32>>) -> R,
        codes: impl Fn(&R::Response) -> Vec<i16>,
    ) -> Result<Vec<R::Response>, Error> {
        wait(self.0.send_to_leaders(topics, newest, request, codes))
    }
}

impl Deref for Client {
    type Target = crate::Client;

    fn deref(&self) -> &crate::Client {
        &self.0
    }
}

impl DerefMut for Client {
    fn deref_mut(&mut self) -> &mut crate::Client {
        &mut self.0
    }
}
