//! Calls in both directions between a node and the injector, as lines of JSON on a socket pair.

use std::collections::HashMap;

use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

/// How many messages may wait to be written.
const QUEUE_LENGTH: usize = 1024;

#[derive(Serialize, Deserialize)]
enum Frame {
    Request(u64, Value),
    Response(u64, Value),
}

type Call = (Value, oneshot::Sender<Value>);

/// The other side of a link has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the process has ended")]
pub struct Closed;

/// One side of a link.
#[derive(Clone, Debug)]
pub struct Link(mpsc::Sender<Call>);

impl Link {
    /// The link, and the future that carries its messages and ends when the other side does.
    /// `handle` responds to the other side's calls, several at a time.
    pub fn new<Q, F>(
        stream: UnixStream,
        handle: impl Fn(Q) -> F + Send + Sync + 'static,
    ) -> (Self, impl Future<Output = ()> + Send + 'static)
    where
        Q: DeserializeOwned + 'static,
        F: Future<Output = Value> + Send + 'static,
    {
        let (sender, calls) = mpsc::channel(QUEUE_LENGTH);
        let handle = move |request| serde_json::from_value(request).ok().map(&handle);
        (Self(sender), carry(stream, calls, handle))
    }

    pub async fn call<A: DeserializeOwned>(&self, request: impl Serialize) -> Result<A, Closed> {
        let (sender, response) = oneshot::channel();
        self.0.send((json!(request), sender)).await.or(Err(Closed))?;
        serde_json::from_value(response.await.or(Err(Closed))?).or(Err(Closed))
    }

    /// Like `call`, without waiting. The message is lost if the queue is full.
    pub fn notify(&self, request: impl Serialize) {
        let _ = self.0.try_send((json!(request), oneshot::channel().0));
    }

    pub fn is_closed(&self) -> bool {
        self.0.is_closed()
    }
}

async fn carry<F: Future<Output = Value> + Send + 'static>(
    stream: UnixStream,
    mut calls: mpsc::Receiver<Call>,
    handle: impl Fn(Value) -> Option<F>,
) {
    let (input, mut output) = stream.into_split();
    let waiting: Mutex<HashMap<u64, oneshot::Sender<Value>>> = Mutex::default();
    let (respond, mut responses) = mpsc::channel(QUEUE_LENGTH);
    let reading = async {
        let (mut lines, mut handlers) = (BufReader::new(input).lines(), JoinSet::new());
        while let Ok(Some(line)) = lines.next_line().await {
            match serde_json::from_str(&line) {
                Ok(Frame::Request(id, request)) => {
                    let Some(response) = handle(request) else { return };
                    let respond = respond.clone();
                    handlers.spawn(async move {
                        let _ = respond.send(Frame::Response(id, response.await)).await;
                    });
                }
                Ok(Frame::Response(id, response)) => {
                    // The caller may have stopped waiting.
                    let _ = waiting.lock().remove(&id).map(|caller| caller.send(response));
                }
                Err(_) => return,
            }
            while handlers.try_join_next().is_some() {}
        }
    };
    let writing = async {
        for id in 0_u64.. {
            let frame = tokio::select! {
                Some((request, caller)) = calls.recv() => {
                    waiting.lock().insert(id, caller);
                    Frame::Request(id, request)
                }
                Some(frame) = responses.recv() => frame,
                else => return,
            };
            let mut line = serde_json::to_vec(&frame).expect("a frame is JSON already");
            line.push(b'\n');
            if output.write_all(&line).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        () = reading => {}
        () = writing => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_slow_call_delays_no_other_and_fails_when_the_peer_ends() {
        let (near, far) = UnixStream::pair().unwrap();
        let (link, carrying) = Link::new(near, async |(): ()| Value::Null);
        let (_far, responding) = Link::new(far, async |number: u32| {
            if number == 0 { std::future::pending().await } else { json!(number + 1) }
        });
        let (carrying, responding) = (tokio::spawn(carrying), tokio::spawn(responding));
        let (never, ()) = tokio::join!(link.call::<u32>(0), async {
            assert_eq!(link.call(1).await, Ok(2));
            responding.abort();
        });
        assert_eq!(never, Err(Closed));
        carrying.await.unwrap();
        assert!(link.is_closed());
    }
}
