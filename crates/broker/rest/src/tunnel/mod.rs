//! One connection to each other broker, which carries the calls of all HTTP clients at once.
//!
//! A frame is a call's number and a [`Head`] in postcard, followed by a Kafka message if there is
//! one. A change to this form needs a new level of `gofka.rest.version`.

mod calling;
mod serving;

use std::io;

use bytes::Bytes;
pub(crate) use calling::{CallError, Tunnels};
use gofka_node::transport::Duplex;
use gofka_wire::Part;
use serde::{Deserialize, Serialize};

use crate::Caller;
use crate::leader::Watch;

/// The frames that an end handles before it lets other tasks run.
const FRAMES_PER_TURN: usize = 128;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Head {
    Request {
        caller: Caller,
        key: i16,
        version: i16,
    },
    Watch(Watch),
    /// Gets an empty response at once.
    Ping,
    /// Nobody waits for the response any more.
    Cancel,
    Response,
    /// A Kafka client's connection would have been closed.
    NoResponse,
}

#[derive(Debug)]
struct Frame {
    id: u64,
    head: Head,
    body: Bytes,
}

impl Frame {
    fn parse(frame: &Bytes) -> io::Result<Self> {
        let ((id, head), body) = postcard::take_from_bytes(frame).map_err(|_| invalid_frame())?;
        Ok(Self { id, head, body: frame.slice_ref(body) })
    }

    fn push_to(self, duplex: &mut Duplex) -> io::Result<()> {
        let head = postcard::to_stdvec(&(self.id, self.head)).map_err(io::Error::other)?;
        duplex.push(&head, vec![Part::Bytes(self.body)])
    }
}

fn invalid_frame() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "received an invalid frame of the REST API")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn fuzzed_frames_keep_their_body_when_written_again() {
        let peer: std::net::SocketAddr = "[::1]:1".parse().unwrap();
        let caller = Caller { user: Some("é".into()), peer, local: peer.ip() };
        let watch = Watch {
            topic: gofka_core::ids::Uuid::nil(),
            partitions: vec![(0, 1), (i32::MIN, i64::MAX)],
            queue: Some(("workers".into(), 1)),
        };
        let heads = [Head::Request { caller, key: 1, version: 12 }, Head::Watch(watch), Head::Ping];
        let seeds = heads.map(|head| postcard::to_stdvec(&(u64::MAX, head, *b"body")).unwrap());
        fuzz(&seeds, |input| {
            let frame = Frame::parse(&Bytes::copy_from_slice(input)).ok()?;
            assert!(input.ends_with(&frame.body));
            let mut written = postcard::to_stdvec(&(frame.id, &frame.head)).unwrap();
            written.extend_from_slice(&frame.body);
            let again = Frame::parse(&Bytes::from(written)).unwrap();
            assert_eq!((again.id, again.body), (frame.id, frame.body));
            Some(())
        });
    }
}
