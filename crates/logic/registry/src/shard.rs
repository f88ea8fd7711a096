//! The registry's state machine, over the single partition of `_schemas`.
//!
//! It hands out snapshots of the store, and appends the records that were decided on the latest
//! one. The runner appends only in the shard's leader epoch, and a reply waits for the commit. So
//! an id that a client has seen is in the log of every later leader.

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_core::coordinator::{PendingReply, ReplyTo, StateMachine, Step, Wait};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{Offset, ProducerId};
use gofka_core::time::{MonotonicMs, Now};
use gofka_core::topic_name::SCHEMAS;

use crate::names;
use crate::record::{Key, Record, Value};
use crate::sequence::{Placement, Sequences};
use crate::store::{Spellings, Store};

/// The state of the registry at the leader of `_schemas`.
#[derive(Debug, Default)]
pub struct SchemaShard {
    store: Arc<Store>,
    record_bytes_max: usize,
    spellings: Spellings,
    sequences: Sequences,
    /// The store without the [`Placement::Late`] records, while there are any.
    without_late: Option<Store>,
    /// The records of open transactions. Only another registry or a mirror writes such records.
    transactions: BTreeMap<ProducerId, Vec<Record>>,
    unsupported: usize,
}

/// What must be in the log before the response to a request may be sent.
#[derive(Clone, Debug, Default)]
pub struct Commit {
    /// The last record that the decision depends on.
    pub based_on: Option<Offset>,
    /// The records to append. They are refused if any record has followed `based_on`.
    pub records: Vec<Record>,
}

/// The log has this many schema records that cannot be read. Their ids are never assigned again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnsupportedSchemas(pub usize);

impl SchemaShard {
    /// A snapshot. It may include records that are not committed yet.
    pub fn snapshot(&self) -> Arc<Store> {
        self.store.clone()
    }

    /// The size of the largest record that the topic accepts.
    pub const fn record_bytes_max(&self) -> usize {
        self.record_bytes_max
    }

    fn apply(&mut self, at: Offset, record: Record) {
        self.unsupported += usize::from(matches!(record.value, Some(Value::UnsupportedSchema(_))));
        self.spellings.replay(&record);
        let store = Arc::make_mut(&mut self.store);
        match self.sequences.replay(at, &record) {
            Placement::Lost => return,
            Placement::Late => {
                self.without_late.get_or_insert_with(|| store.clone());
            }
            Placement::Exact => {
                if let Some(without_late) = self.without_late.take() {
                    *store = without_late;
                }
            }
            Placement::Unchecked => {
                if let Some(without_late) = &mut self.without_late {
                    without_late.replay(at, record.key.clone(), record.value.clone());
                }
            }
        }
        if let (Key::ClearSubject(scope), Some(_)) = (&record.key, &record.value) {
            for key in store.soft_deleted(scope) {
                store.replay(at, key.clone(), None);
                if let Some(without_late) = &mut self.without_late {
                    without_late.replay(at, key.clone(), None);
                }
                self.spellings.lacks_tombstone(key);
            }
        }
        store.replay(at, record.key, record.value);
    }
}

impl StateMachine for SchemaShard {
    const TOPIC: &'static str = SCHEMAS;

    /// The size of the largest record.
    type Settings = usize;
    type Command = Commit;
    /// After an error, the request must be decided again. Its records may have been stored.
    type Reply = Result<(), ErrorCode>;
    type Record = Record;
    type Event = UnsupportedSchemas;

    fn new(record_bytes_max: Arc<usize>) -> Self {
        Self { record_bytes_max: *record_bytes_max, ..Self::default() }
    }

    fn unavailable(error: ErrorCode) -> Self::Reply {
        Err(error)
    }

    fn expire_command() -> Commit {
        Commit::default()
    }

    fn replay(&mut self, at: Offset, producer: Option<ProducerId>, record: Record) {
        let Some(producer) = producer else { return self.apply(at, record) };
        if let (Key::Schema(subject, _), Some(Value::Schema { schema, .. })) =
            (&record.key, &record.value)
        {
            Arc::make_mut(&mut self.store).reserve_id(names::context_of(subject), schema.id);
        }
        self.sequences.note_transaction();
        self.transactions.entry(producer).or_default().push(record);
    }

    fn replay_marker(&mut self, at: Offset, producer: ProducerId, committed: bool) {
        let records = self.transactions.remove(&producer).filter(|_| committed);
        for record in records.unwrap_or_default() {
            self.apply(at, record);
        }
    }

    fn loaded(&mut self, _now: Now) -> Step<Self> {
        let unsupported = (self.unsupported > 0).then_some(UnsupportedSchemas(self.unsupported));
        // Another registry may have deleted the schema with the highest id.
        let ids =
            self.store.unrecorded_ids().map(|(context, _)| self.store.highest_id_record(context));
        let records =
            self.spellings.in_all(ids.chain(self.spellings.missing_tombstones()).collect());
        Step { records, events: unsupported.into_iter().collect(), ..Step::default() }
    }

    fn stood_still(&mut self, _now: Now) -> Step<Self> {
        Step::default()
    }

    fn handle(&mut self, _now: Now, to: ReplyTo, commit: Commit) -> Step<Self> {
        let Commit { based_on, records } = commit;
        let (records, reply, wait) = if records.is_empty() {
            (records, Ok(()), Wait::through(based_on))
        } else if based_on == self.store.last_record() {
            (self.spellings.in_all(records), Ok(()), Wait::Records)
        } else {
            (Vec::new(), Err(ErrorCode::CoordinatorLoadInProgress), Wait::No)
        };
        Step { records, answers: vec![PendingReply { to, reply, wait }], ..Step::default() }
    }

    fn next_deadline(&self) -> Option<MonotonicMs> {
        None
    }

    fn on_timer(&mut self, _now: Now) -> Step<Self> {
        Step::default()
    }
}
