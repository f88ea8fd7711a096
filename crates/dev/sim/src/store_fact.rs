//! The facts about tiered storage.

use std::fmt;
use std::ops::Range;
use std::rc::Rc;

use gofka_core::ids::{NodeId, Offset};

use crate::fact::Written;
use crate::messages::PartitionId;

/// The objects of one partition after a commit.
#[derive(Debug, Default, Hash)]
pub(crate) struct Objects {
    /// False for the backup of a compacted topic.
    pub(crate) is_tiered: bool,
    /// The offsets that the metadata says are in the store.
    pub(crate) offsets: Range<Offset>,
    /// The offsets of each object of records, in order. Backups of unstable records are left out.
    pub(crate) ranges: Vec<Range<Offset>>,
    /// The keys of all objects and manifests.
    pub(crate) keys: Vec<String>,
    /// The offsets and the batches of each object that no earlier commit has used.
    pub(crate) added: Vec<(Range<Offset>, Vec<Written>)>,
    /// Why an object cannot be read. The other fields are incomplete then.
    pub(crate) error: Option<String>,
}

/// Something that has happened to the object store or because of it.
#[derive(Clone, Debug, Hash)]
pub(crate) enum StoreFact {
    /// The store has handled a request.
    Requested { node: NodeId, what: String },
    /// The controller has committed a change of a partition's objects.
    Committed { partition: PartitionId, objects: Rc<Objects> },
    /// A replica has removed the records below `start` from its disk.
    Trimmed { node: NodeId, partition: PartitionId, start: Offset },
    /// A leader has downloaded records for its consumers.
    Downloaded { node: NodeId, partition: PartitionId, offsets: Range<Offset> },
    /// A sweep has deleted objects.
    Deleted { node: NodeId, keys: Vec<String> },
    /// The store has these objects at the end of the run.
    Listed { keys: Vec<String> },
}

impl fmt::Display for StoreFact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Requested { node, what } => write!(f, "node {node} requests {what}"),
            Self::Committed { partition, objects } => {
                let (Range { start, end }, count) = (&objects.offsets, objects.keys.len());
                write!(f, "the store has {start}..{end} of {partition} in {count} objects")
            }
            Self::Trimmed { node, partition, start } => {
                write!(f, "node {node} keeps {partition} on its disk from {start}")
            }
            Self::Downloaded { node, partition, offsets: Range { start, end } } => {
                write!(f, "node {node} downloads {start}..{end} of {partition}")
            }
            Self::Deleted { node, keys } => write!(f, "node {node} deletes {keys:?}"),
            Self::Listed { keys } => write!(f, "the store ends with {} objects", keys.len()),
        }
    }
}
