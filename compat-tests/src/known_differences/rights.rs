//! Where users of Gofka are told otherwise on purpose than those of an Apache Kafka with the same
//! ACLs.

use super::{KnownDifference, known};

const FOLLOWERS: &str = "followers fetch on the internal listener only";

/// Every intended difference. Steps end with who asked.
pub const KNOWN_RIGHTS: &[KnownDifference] = &[
    known("rights/fetch-replica", 18..=18, "as a replica by cluster-action/", FOLLOWERS),
    known("rights/fetch-replica", 18..=18, "as a replica by cluster-all/", FOLLOWERS),
    known("rights/fetch-replica", 18..=18, "as a replica by cluster-no-alter/", FOLLOWERS),
    known("rights/fetch-replica", 18..=18, "as a replica by root/", FOLLOWERS),
];
