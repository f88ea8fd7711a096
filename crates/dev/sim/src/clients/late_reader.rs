//! A consumer that starts late and reads a tiered topic from its beginning, so that most of its
//! records come from the object store.

use gofka_core::ids::Offset;

use super::reading::Reading;
use super::{Client, View, pause};
use crate::messages::Message;
use crate::node::Cx;
use crate::plan::COPIES_TOPIC;

pub(crate) struct LateReader {
    number: u32,
    topic: String,
    view: View,
    reading: Reading,
}

impl LateReader {
    /// It uses `read_committed` for the topic that has transactions.
    pub(crate) fn new(number: u32, topic: &str, view: View) -> Self {
        let reading =
            if topic == COPIES_TOPIC { Reading::of_committed() } else { Reading::default() };
        Self { number, topic: topic.to_owned(), view, reading }
    }
}

impl Client for LateReader {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        self.view.look(cx);
        for partition in self.view.partitions(&self.topic) {
            self.reading.begin(partition, Offset::ZERO);
        }
        self.reading.read(cx, &mut self.view);
        pause(cx, 100);
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        match message {
            Message::Metadata(image) => self.view.learn(image),
            Message::Records(call, found) => {
                self.reading.records(cx, &mut self.view, self.number, call, found);
            }
            _ => {}
        }
    }

    fn finish(&mut self) {}

    fn unfinished(&self) -> Option<String> {
        (!self.reading.is_at_end()).then(|| format!("late reader {} is behind", self.number))
    }
}
