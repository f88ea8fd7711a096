//! Limits of messages: the frame's size, and the memory that the message needs beside its frame.
//!
//! Used by the walker, and by the connection for the frame. One request never takes more memory
//! than its frame and 128 MiB, including what a handler creates for each element.

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

/// The limits of one API's requests, or of one response.
#[derive(Debug, PartialEq, Eq)]
pub struct Limits {
    /// Bytes of the frame; `None` means what `socket.request.max.bytes` allows.
    pub frame_bytes_max: Option<usize>,
    /// Tagged fields that no schema knows; clients send them only to newer brokers than this.
    pub unknown_tags_max: usize,
    /// Bytes beside the frame, as estimated from the grammar.
    pub memory_bytes_max: usize,
    /// What a handler creates for an element of an array: its result, also in encoded form.
    pub(super) result_bytes: usize,
    /// How often a handler may copy the names above an element, such as a partition's topic.
    pub(super) name_copies: usize,
}

/// A response of `body_bytes`.
///
/// The densest real responses, lists of bare error codes, take 33 times their size. The settings
/// of 100,000 topics take about 1 GiB.
pub(super) fn of_response(body_bytes: usize) -> Limits {
    Limits {
        frame_bytes_max: None,
        unknown_tags_max: usize::MAX,
        memory_bytes_max: body_bytes.saturating_add(KIB).saturating_mul(64).min(2048 * MIB),
        result_bytes: 0,
        name_copies: 0,
    }
}

/// Requests that carry records.
pub(super) const RECORDS: Limits = Limits { frame_bytes_max: None, ..LARGE };

/// Requests that list topics, partitions or producers, or have blobs of clients. They have room for
/// the 100,000 partitions of a node, also if each belongs to another topic.
pub(super) const LARGE: Limits = Limits {
    frame_bytes_max: Some(32 * MIB),
    unknown_tags_max: 256,
    memory_bytes_max: 128 * MIB,
    result_bytes: 256,
    name_copies: 1,
};

/// Joins of a group: what a member says of itself under each of up to 300 protocols.
pub(super) const GROUP: Limits = Limits { memory_bytes_max: 128 * KIB, name_copies: 0, ..MEDIUM };

/// Requests about up to 50,000 groups, ACLs, users or other things that an administrator names.
pub(super) const MEDIUM: Limits =
    Limits { frame_bytes_max: Some(8 * MIB), memory_bytes_max: 24 * MIB, ..LARGE };

/// Requests with acknowledgements of a share group: a byte for each of a million records. The
/// frame takes a range for each, so that such a request can be told what is wrong.
pub(super) const VERDICTS: Limits = Limits { memory_bytes_max: 48 * MIB, ..LARGE };

/// Requests of a few fields.
pub(super) const SMALL: Limits = Limits {
    frame_bytes_max: Some(128 * KIB),
    unknown_tags_max: 64,
    memory_bytes_max: MIB,
    ..LARGE
};
