//! Limits of messages: the frame's size, the number of elements, and the memory after decoding.
//!
//! Used by the walker, and by the connection for the frame. One request never takes more memory
//! than its frame and 64 MiB, including what a handler creates for each element.

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

/// The limits of one API's requests, or of one response.
#[derive(Debug, PartialEq, Eq)]
pub struct Limits {
    /// Bytes of the frame; `None` means what `socket.request.max.bytes` allows.
    pub frame_bytes_max: Option<usize>,
    /// Elements of all arrays together.
    pub elements_max: usize,
    /// So many elements of a single byte count as one.
    pub bytes_per_element: usize,
    /// Tagged fields that no schema knows; clients send them only to newer brokers than this.
    pub unknown_tags_max: usize,
    /// Bytes of the decoded message beside the frame, as estimated from the grammar.
    pub decoded_bytes_max: usize,
}

/// A response of `body_bytes`. Only its memory is limited, which also bounds what it counts.
///
/// The densest real responses, lists of bare error codes, take 33 times their size. The settings
/// of 100,000 topics take about 1 GiB.
pub(super) fn of_response(body_bytes: usize) -> Limits {
    Limits {
        elements_max: usize::MAX,
        unknown_tags_max: usize::MAX,
        decoded_bytes_max: body_bytes.saturating_add(KIB).saturating_mul(64).min(2048 * MIB),
        ..RECORDS
    }
}

/// Requests that carry records.
pub(super) const RECORDS: Limits = Limits {
    frame_bytes_max: None,
    elements_max: 100_000,
    bytes_per_element: 1,
    unknown_tags_max: 256,
    decoded_bytes_max: 16 * MIB,
};

/// Requests about very many partitions, or with blobs of clients.
pub(super) const LARGE: Limits = Limits {
    frame_bytes_max: Some(32 * MIB),
    elements_max: 100_000,
    bytes_per_element: 1,
    unknown_tags_max: 256,
    decoded_bytes_max: 16 * MIB,
};

/// Joins of a group: what a member says of itself under each of its few protocols.
pub(super) const GROUP: Limits = Limits {
    frame_bytes_max: Some(8 * MIB),
    elements_max: 256,
    bytes_per_element: 1,
    unknown_tags_max: 256,
    decoded_bytes_max: 16 * MIB,
};

/// Requests about a number of things that an administrator names.
pub(super) const MEDIUM: Limits = Limits {
    frame_bytes_max: Some(8 * MIB),
    elements_max: 50_000,
    bytes_per_element: 1,
    unknown_tags_max: 256,
    decoded_bytes_max: 16 * MIB,
};

/// Requests with acknowledgements of a share group: a byte for each of a million records. The
/// frame takes a range for each, so that such a request can be told what is wrong.
pub(super) const VERDICTS: Limits =
    Limits { frame_bytes_max: LARGE.frame_bytes_max, bytes_per_element: 25, ..MEDIUM };

/// Requests of a few fields.
pub(super) const SMALL: Limits = Limits {
    frame_bytes_max: Some(128 * KIB),
    elements_max: 0,
    bytes_per_element: 1,
    unknown_tags_max: 64,
    decoded_bytes_max: MIB,
};
