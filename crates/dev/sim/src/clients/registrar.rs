//! A client of the schema registry. It registers, looks up and deletes schemas through any node.
//!
//! All such clients register new schemas in the same short bursts, so they race for ids. The last
//! schemas of a burst go to temporary subjects, which are then deleted. Until the next burst, the
//! highest id therefore belongs to no schema, while the log is compacted and leaders change.

use std::collections::{BTreeMap, VecDeque};

use gofka_core::time::MonotonicMs;

use super::{ANSWER_LIMIT, Client, View, pause};
use crate::fact::Fact;
use crate::messages::{Address, Call, Message};
use crate::node::Cx;
use crate::schemas::{Schema, SchemaRequest, SchemaResponse};

/// A burst starts this often, and lasts this long.
const BURST_INTERVAL_MS: u64 = 4_000;
const BURST_MS: u64 = 600;
/// From this time after the start of a burst, clients only read. An isolated leader then has no
/// uncommitted record that would hold back its outdated responses.
const WRITES_MS: u64 = 1_500;
/// The schemas from which all clients choose in one half of a burst.
const CHOICES: u64 = 4;
/// The subjects that all clients share, and never delete.
const SHARED_SUBJECTS: u64 = 3;
const SHARED: &str = "shared";

pub(crate) struct Registrar {
    number: u32,
    view: View,
    asked: Option<(Call, MonotonicMs, SchemaRequest)>,
    /// The requests that are repeated until they get a response.
    due: VecDeque<SchemaRequest>,
    /// The id of each schema that it has registered under a shared subject.
    registered: BTreeMap<(String, Schema), i64>,
    highest_id: i64,
    is_finishing: bool,
}

impl Registrar {
    pub(crate) fn new(number: u32, view: View) -> Self {
        let (due, registered) = Default::default();
        Self { number, view, asked: None, due, registered, highest_id: 0, is_finishing: false }
    }

    fn choose(&self, cx: &mut Cx<'_>) -> SchemaRequest {
        let now = cx.now.monotonic.0;
        let (burst, elapsed) = (now / BURST_INTERVAL_MS, now % BURST_INTERVAL_MS);
        let temporary = format!("temporary{}", cx.call());
        if elapsed < BURST_MS {
            let half = elapsed * 2 / BURST_MS;
            let schema = Schema((burst * 2 + half) * CHOICES + cx.random.below(CHOICES));
            let shared = format!("{SHARED}{}", cx.random.below(SHARED_SUBJECTS));
            let subject = if half == 0 { shared } else { temporary };
            return SchemaRequest::Register { subject, schema };
        }
        let known: Vec<_> = self.registered.keys().collect();
        match (cx.random.pick(&known).copied().cloned(), cx.random.below(4)) {
            // This fills segments without taking an id.
            (Some((_, schema)), 0 | 2) if elapsed < WRITES_MS => {
                SchemaRequest::Register { subject: temporary, schema }
            }
            (Some((subject, schema)), 1) => SchemaRequest::Find { subject, schema },
            // The ids above the highest one may come from other clients.
            _ => {
                SchemaRequest::Fetch { id: 1 + cx.random.below(self.highest_id as u64 + 3) as i64 }
            }
        }
    }

    fn send(&mut self, cx: &mut Cx<'_>, request: SchemaRequest) {
        let (call, to) = (cx.call(), self.view.anyone(cx));
        cx.tell(Fact::AsksRegistry { client: self.number, request: request.clone() });
        let http = Box::new(request.to_http());
        cx.send(to, Message::Schemas(call, Address::Client(self.number), http));
        self.asked = Some((call, cx.now.monotonic.after(ANSWER_LIMIT), request));
    }

    fn repeat_later(&mut self) {
        if let Some((.., request)) = self.asked.take() {
            self.due.push_front(request);
        }
    }

    fn note_registration(&mut self, cx: &mut Cx<'_>, subject: String, schema: Schema, id: i64) {
        if subject.starts_with(SHARED) {
            self.registered.insert((subject, schema), id);
            return;
        }
        let is_version = cx.random.below(2) == 0;
        let delete = |is_permanent| SchemaRequest::Delete {
            subject: subject.clone(),
            is_version,
            is_permanent,
        };
        // A soft-deleted schema is still found by its id.
        self.due.extend([delete(false), SchemaRequest::Fetch { id }]);
        if cx.random.permille(900) {
            self.due.push_back(delete(true));
        }
    }
}

impl Client for Registrar {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        if self.asked.as_ref().is_some_and(|(_, limit, _)| *limit <= cx.now.monotonic) {
            self.repeat_later();
        }
        if self.asked.is_none() {
            let due = self.due.pop_front();
            if let Some(request) = due.or_else(|| (!self.is_finishing).then(|| self.choose(cx))) {
                self.send(cx, request);
            }
        }
        pause(cx, 200);
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        let Message::SchemasReply(call, http) = message else { return };
        if self.asked.as_ref().is_none_or(|(asked, ..)| *asked != call) {
            return;
        }
        let Some(http) = http else { return self.repeat_later() };
        let Some((.., request)) = self.asked.take() else { return };
        let response = request.read(&http);
        let response = response.unwrap_or_else(|| panic!("{request:?} has the response {http:?}"));
        cx.tell(Fact::RegistryResponded { client: self.number, response });
        if let SchemaResponse::Found { id, .. } = response {
            self.highest_id = self.highest_id.max(id);
            if let SchemaRequest::Register { subject, schema } = request {
                self.note_registration(cx, subject, schema, id);
            }
        }
        if let Some(next) = self.due.pop_front() {
            self.send(cx, next);
        }
    }

    /// Looks up all of its schemas once more.
    fn finish(&mut self) {
        self.is_finishing = true;
        for ((subject, schema), id) in std::mem::take(&mut self.registered) {
            self.due.extend([SchemaRequest::Find { subject, schema }, SchemaRequest::Fetch { id }]);
        }
    }

    fn unfinished(&self) -> Option<String> {
        let request = self.asked.as_ref().map(|(.., request)| request).or(self.due.front())?;
        Some(format!("the registry has not responded to {request:?}"))
    }
}
