//! Which topics are read-only copies of a mirror, and the state of each in one word.

use std::collections::BTreeMap;

use gofka_client::Connection;
use gofka_mirror::State;
use gofka_mirror::api::TopicStatus;
use serde::Serialize;

use crate::mirrors;

/// A mirrored topic before the end of its cut-over.
#[derive(Debug, Serialize)]
pub struct MirrorCopy {
    pub mirror: String,
    /// The bootstrap servers of the source.
    pub source: String,
    pub state: CopyState,
    pub problem: Option<String>,
    /// The offsets that only the source has.
    pub lag: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum CopyState {
    /// The source has not reported its end yet.
    Starting,
    Current,
    Behind,
    Paused,
    /// A partition cannot be copied at present, and the mirror keeps trying.
    Broken,
    /// The mirror has given up.
    Failed,
    Stopping,
}

/// The copies by topic name. Empty if the broker does not list its mirrors, for which the user
/// needs Describe permission on the cluster.
pub fn query(connection: &mut Connection) -> BTreeMap<String, MirrorCopy> {
    let mut copies = BTreeMap::new();
    for mirror in mirrors::describe(connection).unwrap_or_default() {
        for topic in mirror.topics {
            let Some(state) = state_of(&topic) else { continue };
            let copy = MirrorCopy {
                mirror: mirror.name.clone(),
                source: mirror.source.clone(),
                state,
                problem: topic.problem(),
                lag: topic.lag(),
            };
            copies.insert(topic.name, copy);
        }
    }
    copies
}

fn state_of(topic: &TopicStatus) -> Option<CopyState> {
    Some(match topic.state {
        State::Stopped(_) => return None,
        State::Paused => CopyState::Paused,
        State::Failed(_) => CopyState::Failed,
        State::Draining(_) | State::Sealing(_) => CopyState::Stopping,
        State::Mirroring if topic.problem().is_some() => CopyState::Broken,
        State::Mirroring => match topic.lag() {
            None => CopyState::Starting,
            Some(0) => CopyState::Current,
            Some(_) => CopyState::Behind,
        },
    })
}
