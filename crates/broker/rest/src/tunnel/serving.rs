//! The leader's end of a tunnel. All its calls run on the connection's task.

use std::collections::HashMap;
use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::{AbortHandle, Abortable, BoxFuture, abortable};
use futures_util::stream::FuturesUnordered;
use gofka_assembly::TunnelServer;
use gofka_node::transport::Duplex;
use gofka_wire::grammar;

use super::{FRAMES_PER_TURN, Frame, Head, invalid_frame};
use crate::leader::Leader;

struct Serving<'a> {
    leader: &'a Leader,
    duplex: Duplex,
    /// The other broker's limits on connections and waiting requests bound their number.
    calls: FuturesUnordered<Abortable<BoxFuture<'a, Frame>>>,
    aborts: HashMap<u64, AbortHandle>,
}

impl TunnelServer for Leader {
    fn serve(&self, duplex: Duplex) -> BoxFuture<'_, io::Result<()>> {
        let mut serving = Serving {
            leader: self,
            duplex,
            calls: FuturesUnordered::new(),
            aborts: HashMap::new(),
        };
        Box::pin(poll_fn(move |task| serving.poll(task)))
    }
}

impl Serving<'_> {
    fn poll(&mut self, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        // A broker that takes no responses gets no new calls started.
        let may_receive = self.duplex.poll_flush(task)?.is_ready();
        let mut received = 0;
        while may_receive
            && received < FRAMES_PER_TURN
            && let Poll::Ready(frame) = self.duplex.poll_receive(task)?
        {
            self.start(Frame::parse(&frame)?)?;
            received += 1;
        }
        while let Poll::Ready(Some(finished)) = self.calls.poll_next_unpin(task) {
            if let Ok(response) = finished {
                self.aborts.remove(&response.id);
                response.push_to(&mut self.duplex)?;
            }
        }
        if self.duplex.poll_flush(task)?.is_ready() && (!may_receive || received == FRAMES_PER_TURN)
        {
            task.waker().wake_by_ref();
        }
        Poll::Pending
    }

    fn start(&mut self, Frame { id, head, body }: Frame) -> io::Result<()> {
        let leader = self.leader;
        let call: BoxFuture<'_, Frame> = match head {
            Head::Request { caller, key, version } => Box::pin(async move {
                if grammar::check(key, version, &body).is_ok()
                    && let Some(body) =
                        leader.handle(leader.connection(&caller), key, version, body).await
                {
                    return Frame { id, head: Head::Response, body };
                }
                Frame { id, head: Head::NoResponse, body: Bytes::new() }
            }),
            Head::Watch(watch) => Box::pin(async move {
                leader.watch(&watch).await;
                Frame { id, head: Head::Response, body: Bytes::new() }
            }),
            Head::Ping => {
                return Frame { id, head: Head::Response, body }.push_to(&mut self.duplex);
            }
            Head::Cancel => {
                if let Some(call) = self.aborts.remove(&id) {
                    call.abort();
                }
                return Ok(());
            }
            Head::Response | Head::NoResponse => return Err(invalid_frame()),
        };
        let (call, abort) = abortable(call);
        self.calls.push(call);
        self.aborts.insert(id, abort);
        Ok(())
    }
}
