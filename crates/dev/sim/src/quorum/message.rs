//! The stored state and the messages of the simulator's quorum.

use std::rc::Rc;

use gofka_core::ids::{NodeId, Offset};
use gofka_core::time::MonotonicMs;
use gofka_raft::record::MetadataRecord;
use gofka_raft::rollback::{Evidence, LogPosition};

/// The records of one decision; none where a new leader begins.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) term: u64,
    /// The offset after it. An entry without records counts as one.
    pub(crate) end: Offset,
    pub(crate) records: Rc<[MetadataRecord]>,
}

/// What is on the disk of a member.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stored {
    pub(crate) term: u64,
    pub(crate) vote: Option<NodeId>,
    pub(crate) log: Vec<Entry>,
    /// This many entries are known to be committed.
    pub(crate) committed: usize,
    pub(crate) evidence: Evidence,
}

impl Stored {
    /// The end of the log.
    pub(crate) fn last(&self) -> LogPosition {
        self.position(self.log.len())
    }

    /// The position after `length` entries.
    pub(crate) fn position(&self, length: usize) -> LogPosition {
        let term = length.checked_sub(1).map_or(0, |last| self.log[last].term);
        LogPosition { term, length: length as u64 }
    }
}

/// Where a log ends: the term of its last entry, and how many there are.
pub(super) type LogEnd = (u64, usize);

/// The messages between members.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    /// Asks for a vote; with `only_asks`, whether it would be given.
    Stand { term: u64, last: LogEnd, only_asks: bool },
    /// Gives it.
    Vote { term: u64, only_asked: bool },
    /// The leader's entries after `after`, or a heartbeat. A leader without a majority does not
    /// send its commit index.
    Append {
        sent: Sent,
        after: LogEnd,
        entries: Vec<Entry>,
        committed: usize,
        /// When the last response that the leader has received was sent, by this receiver's clock.
        answered_at: Option<MonotonicMs>,
    },
    /// The log matches the leader's up to `length`; or it does not, and is shorter than `length`.
    /// `sent` identifies the message that this responds to.
    Appended { sent: Sent, length: usize, matches: bool, at: MonotonicMs },
}

/// What a leader notes on each of its messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sent {
    pub(super) term: u64,
    /// See [`super::Member::confirm`].
    pub(super) round: u64,
    /// By the leader's clock.
    pub(super) at: MonotonicMs,
}

impl Message {
    pub(super) fn term(&self) -> u64 {
        match self {
            // A pre-vote, which binds no member.
            Self::Stand { only_asks: true, .. } | Self::Vote { only_asked: true, .. } => 0,
            Self::Stand { term, .. } | Self::Vote { term, .. } => *term,
            Self::Append { sent, .. } | Self::Appended { sent, .. } => sent.term,
        }
    }

    /// Whether the sender counts as alive by that.
    pub(super) fn is_sign_of_life(&self) -> bool {
        !matches!(self, Self::Stand { only_asks: true, .. } | Self::Vote { .. })
    }
}

/// Messages to be sent.
pub(crate) type Outbox = Vec<(NodeId, Message)>;
