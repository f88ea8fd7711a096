//! Creates and deletes topics under a few names, and records the responses, which must be
//! linearizable for each name.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::time::MonotonicMs;
use gofka_raft::{NewTopic, TopicRef};

use super::{ANSWER_LIMIT, Client, View, pause};
use crate::fact::{Change, Fact, Outcome};
use crate::messages::{Call, Message, Reply, Request, Response};
use crate::node::Cx;

/// How many names there are.
const NAMES: u64 = 3;
/// The most changes of one client, because the check tries every order.
const CHANGES: u32 = 40;

pub(crate) struct Names {
    view: View,
    asked: Option<(Call, MonotonicMs)>,
    left: u32,
}

impl Names {
    pub(crate) fn new(view: View) -> Self {
        Self { view, asked: None, left: CHANGES }
    }

    fn end(&mut self, cx: &mut Cx<'_>, outcome: Outcome) {
        if let Some((call, _)) = self.asked.take() {
            cx.tell(Fact::Changed { call, outcome });
        }
    }
}

impl Client for Names {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        match self.asked {
            Some((_, limit)) if cx.now.monotonic < limit => {}
            Some(_) => self.end(cx, Outcome::Unknown),
            None if self.left > 0 => {
                self.left -= 1;
                let (number, makes) = (cx.random.below(NAMES) as u8, cx.random.below(2) == 0);
                let name = format!("name-{number}");
                let ask = if makes {
                    let (partitions, replication_factor) = (Some(1), Some(1));
                    let topic =
                        NewTopic { name, partitions, replication_factor, ..NewTopic::default() };
                    Request::CreateTopic(topic)
                } else {
                    Request::DeleteTopic(TopicRef::Name(name))
                };
                let call = cx.call();
                self.asked = Some((call, cx.now.monotonic.after(ANSWER_LIMIT)));
                cx.tell(Fact::Changes { call, change: Change { name: number, makes } });
                let to = self.view.anyone(cx);
                cx.send(to, Message::Request(call, ask));
            }
            None => {}
        }
        pause(cx, 500);
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        let Message::Response(call, reply) = message else { return };
        if self.asked.is_none_or(|(asked, _)| asked != call) {
            return;
        }
        let outcome = match reply {
            Reply::Elsewhere => Outcome::Unknown,
            Reply::Decided(answer, _) => match *answer {
                Response::Created(made) => outcome(made.map(|_| ())),
                Response::Deleted(deleted) => outcome(deleted.map(|_| ())),
                _ => return,
            },
        };
        self.end(cx, outcome);
    }

    fn finish(&mut self) {
        self.left = 0;
    }

    fn unfinished(&self) -> Option<String> {
        self.asked.map(|_| "a topic is being made or deleted".to_owned())
    }
}

fn outcome(answer: Result<(), ApiError>) -> Outcome {
    match answer.map_err(|error| error.code) {
        Ok(()) => Outcome::Done,
        Err(ErrorCode::TopicAlreadyExists | ErrorCode::UnknownTopicOrPartition) => Outcome::WasSo,
        Err(_) => Outcome::Refused,
    }
}
