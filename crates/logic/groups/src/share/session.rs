//! Share sessions: which partitions each member fetches from this broker.
//!
//! A session belongs to a member and to the connection that opened it. Its epoch counts the
//! member's requests, so that none is processed twice or out of order.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::error::ErrorCode;

use crate::collect_tree::CollectTree as _;
use crate::group::{GroupId, MemberId, TopicIdPartition};

/// The epoch of a request that opens a session.
pub const SESSION_OPENS: i32 = 0;
/// The epoch of one that closes it.
pub const SESSION_CLOSES: i32 = -1;

/// The most partitions in one session.
const PARTITIONS_MAX: usize = 50_000;

/// Distinguishes a session from earlier and later sessions of the same member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Opening(u64);

/// The owner of a session.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SessionKey {
    /// The group.
    pub group: GroupId,
    /// The member.
    pub member: MemberId,
}

/// The partitions of one fetch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fetching {
    /// The session that it belongs to.
    pub opening: Opening,
    /// All partitions of the session, rotated for each request so that none is starved.
    pub partitions: Vec<TopicIdPartition>,
    /// The partitions that the request added.
    pub added: BTreeSet<TopicIdPartition>,
}

#[derive(Debug)]
struct Session {
    opening: Opening,
    connection: u64,
    /// The epoch expected in the next request.
    epoch: i32,
    fetches: usize,
    partitions: BTreeSet<TopicIdPartition>,
}

/// The sessions of a broker.
#[derive(Debug)]
pub struct ShareSessions {
    sessions_max: usize,
    partitions_max: usize,
    partitions: usize,
    last_opening: Opening,
    sessions: BTreeMap<SessionKey, Session>,
}

impl ShareSessions {
    /// Sets the limits on the number of sessions and on their total number of partitions.
    #[must_use]
    pub fn new(sessions_max: usize, partitions_max: usize) -> Self {
        let (last_opening, sessions) = (Opening::default(), BTreeMap::new());
        Self { sessions_max, partitions_max, partitions: 0, last_opening, sessions }
    }

    /// Handles a fetch. One that closes the session has no partitions; [`Self::close`] follows it.
    pub fn fetch(
        &mut self,
        key: &SessionKey,
        (connection, epoch): (u64, i32),
        named: &[TopicIdPartition],
        forgotten: &[TopicIdPartition],
    ) -> Result<Fetching, ErrorCode> {
        if epoch == SESSION_OPENS {
            self.close(key);
            if self.sessions.len() >= self.sessions_max {
                return Err(ErrorCode::ShareSessionLimitReached);
            }
            self.last_opening.0 += 1;
            let (opening, partitions) = (self.last_opening, BTreeSet::new());
            let session = Session { opening, connection, epoch, fetches: 0, partitions };
            self.sessions.insert(key.clone(), session);
        }
        let session = next(&mut self.sessions, key, epoch)?;
        if epoch == SESSION_CLOSES {
            return Ok(Fetching::default());
        }
        self.partitions -= session.partitions.len();
        let added =
            named.iter().copied().filter(|id| session.partitions.insert(*id)).collect_tree();
        for id in forgotten.iter().filter(|_| epoch != SESSION_OPENS) {
            session.partitions.remove(id);
        }
        self.partitions += session.partitions.len();
        if self.partitions > self.partitions_max || session.partitions.len() > PARTITIONS_MAX {
            self.close(key);
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        let mut partitions: Vec<TopicIdPartition> = session.partitions.iter().copied().collect();
        let turn = session.fetches.checked_rem(partitions.len()).unwrap_or(0);
        partitions.rotate_left(turn);
        session.fetches = session.fetches.wrapping_add(1);
        Ok(Fetching { opening: session.opening, partitions, added })
    }

    /// Handles a request that only acknowledges. It cannot open a session.
    pub fn acknowledge(&mut self, key: &SessionKey, epoch: i32) -> Result<(), ErrorCode> {
        if epoch == SESSION_OPENS {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        next(&mut self.sessions, key, epoch).map(drop)
    }

    /// Ends a session, if there is one.
    pub fn close(&mut self, key: &SessionKey) {
        if let Some(session) = self.sessions.remove(key) {
            self.partitions -= session.partitions.len();
        }
    }

    /// The sessions that a connection has opened.
    #[must_use]
    pub fn of_connection(&self, connection: u64) -> Vec<SessionKey> {
        let own = self.sessions.iter().filter(|(_, session)| session.connection == connection);
        own.map(|(key, _)| key.clone()).collect()
    }

    /// The connection that has opened the member's session, if it has one.
    #[must_use]
    pub fn connection_of(&self, key: &SessionKey) -> Option<u64> {
        self.sessions.get(key).map(|session| session.connection)
    }

    /// Whether this session of the member is neither closed nor replaced.
    #[must_use]
    pub fn is_open(&self, key: &SessionKey, opening: Opening) -> bool {
        self.sessions.get(key).is_some_and(|session| session.opening == opening)
    }

    /// Whether any member of the group has a session.
    #[must_use]
    pub fn has_group(&self, group: &GroupId) -> bool {
        let first = SessionKey { group: group.clone(), member: MemberId::new("") };
        self.sessions.range(first..).next().is_some_and(|(key, _)| key.group == *group)
    }
}

/// Advances the session for a request with `epoch`, and returns it.
fn next<'a>(
    sessions: &'a mut BTreeMap<SessionKey, Session>,
    key: &SessionKey,
    epoch: i32,
) -> Result<&'a mut Session, ErrorCode> {
    let session = sessions.get_mut(key).ok_or(ErrorCode::ShareSessionNotFound)?;
    if epoch != SESSION_CLOSES {
        if epoch != session.epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        session.epoch = epoch.checked_add(1).unwrap_or(1);
    }
    Ok(session)
}
