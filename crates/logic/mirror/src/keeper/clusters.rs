//! What the keeper needs of the source and of its own cluster. The broker implements it with
//! connections, and the simulator with models.

use std::collections::BTreeMap;
use std::pin::Pin;

use gofka_core::error::ErrorCode;
use gofka_core::time::Now;

use crate::Change;
use crate::cut_over::{Ends, Reports};
use crate::groups::GroupOffsets;
use crate::local_state::{Differences, Groups, View};
use crate::source_state::{SourceState, Unread};

pub type Call<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Either cluster can change between any two calls.
pub trait Clusters: Send {
    fn now(&self) -> Now;

    /// Includes the result of each earlier [`Self::change`].
    fn view(&self) -> View;

    /// With `is_stable`, the source withholds the offsets of a group while a transaction commits
    /// newer ones.
    fn read_source(&mut self, is_stable: bool) -> Call<'_, Result<SourceState, Unread>>;

    /// The high watermarks of all these topics at the source.
    fn source_ends(&mut self, topics: Vec<String>) -> Call<'_, Result<Ends, Unread>>;

    /// Has the controller decide `change`. Returns notes on what it has left out.
    fn change(&mut self, change: Change) -> Call<'_, Result<Vec<String>, Unread>>;

    /// Asks the leaders of these copies.
    fn reports(&mut self, topics: Vec<String>) -> Call<'_, Reports>;

    /// Reads the offsets that these groups have here. The flag marks a share group.
    fn read_groups(&mut self, groups: Vec<(String, bool)>) -> Call<'_, Groups>;

    /// Returns the errors by group. With `NON_EMPTY_GROUP`, the group consumes one of the topics
    /// here, and the offsets for the others are stored.
    fn store_groups(&mut self, groups: Vec<GroupOffsets>) -> Call<'_, BTreeMap<String, ErrorCode>>;

    fn compare<'a>(&'a mut self, source: &'a SourceState) -> Call<'a, Result<Differences, Unread>>;
}
