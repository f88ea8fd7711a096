//! Feature levels (KIP-584), finalized by the controller or changed by an administrator.
//!
//! The controller only raises levels. A manual downgrade is recorded as a separate feature,
//! [`LOWERED`] followed by the name, which every release can replay.

use std::fmt::Display;

use gofka_core::error::{ApiError, ErrorCode};

use super::{Decision, FEATURES, RECOVERY_FEATURE};
use crate::image::{BACKUP_FEATURE, BrokerImage, MIRROR_FEATURE, MetadataImage, RELEASE_0_6_LEVEL};
use crate::record::MetadataRecord;
use crate::request_types::FeatureUpdate;

/// The prefix of Gofka's own features, which are hidden from clients.
pub const OWN_FEATURES: &str = "gofka.";
const LOWERED: &str = "gofka.lowered.";

const METADATA: &str = "metadata.version";
/// Kafka 4.4's. It is not finalized unasked: the release before refuses a cluster that has it.
pub const METADATA_VERSION_MAX: i16 = 33;
/// The one step down across which Kafka's records are the same.
const METADATA_STEP_DOWN: (i16, i16) = (31, 30);
/// What these stand for cannot be turned off.
const ALWAYS_ON: [&str; 2] = ["eligible.leader.replicas.version", "kraft.version"];

/// At level 1, consumer groups are served (KIP-848).
pub const GROUP_FEATURE: &str = "group.version";
/// At level 1, share groups are served (KIP-932); at 2, they write dead letters (KIP-1191).
pub const SHARE_FEATURE: &str = "share.version";
/// At level 1, streams groups are served (KIP-1071).
pub const STREAMS_FEATURE: &str = "streams.version";
/// A broker that lacks one of these passes over its records, and would give partitions a second
/// owner.
const OF_GROUPS: &[&str] = &[GROUP_FEATURE, SHARE_FEATURE, STREAMS_FEATURE];

/// Whether a broker that does not even name the feature is kept out.
pub(super) fn is_needed(name: &str, level: i16) -> bool {
    level > 0
        && (OF_GROUPS.contains(&name)
            || [RECOVERY_FEATURE, BACKUP_FEATURE, MIRROR_FEATURE].contains(&name))
}

fn level_of(image: &MetadataImage, name: &str) -> i16 {
    image.features.get(name).copied().unwrap_or(0)
}

fn record(name: &str, level: i16) -> MetadataRecord {
    MetadataRecord::FeatureLevel { name: name.to_owned(), level }
}

/// A feature that a broker does not name, it has at level 0.
fn supports(broker: &BrokerImage, name: &str, level: i16) -> bool {
    let (least, most) = broker.features.get(name).copied().unwrap_or_default();
    (least..=most).contains(&level)
}

/// Raises `features` to these levels if all brokers support them and none was lowered manually.
pub(crate) fn finalize_features(image: &MetadataImage, features: &[(&str, i16)]) -> Decision<()> {
    let is_due = |(name, level): &&(&str, i16)| {
        level_of(image, name) < *level
            && level_of(image, &format!("{LOWERED}{name}")) == 0
            && !(image.brokers.is_empty() && is_needed(name, *level))
            && image.brokers.values().all(|broker| supports(broker, name, *level))
    };
    let records = features.iter().filter(is_due).map(|(name, level)| record(name, *level));
    Decision { records: records.collect(), answer: () }
}

/// The records that keep releases up to 0.5.0 out, before a change that they would ignore.
pub(super) fn refuse_release_0_5(image: &MetadataImage) -> Vec<MetadataRecord> {
    finalize_features(image, &[(RECOVERY_FEATURE, RELEASE_0_6_LEVEL)]).records
}

/// Applies all of `updates`, which name one feature each, or none.
pub(crate) fn update_features(
    image: &MetadataImage,
    updates: &[FeatureUpdate],
) -> Decision<Result<(), ApiError>> {
    let mut records = Vec::new();
    for update in updates {
        let FeatureUpdate { name, level, .. } = update;
        let unasked = match check(image, update) {
            Ok(unasked) => unasked,
            Err(error) => return Decision { records: Vec::new(), answer: Err(error) },
        };
        let lowered = format!("{LOWERED}{name}");
        for (name, level) in [(name, *level), (&lowered, i16::from(*level < unasked))] {
            if level_of(image, name) != level {
                records.push(record(name, level));
            }
        }
    }
    Decision { records, answer: Ok(()) }
}

/// The level that the controller gives the feature by itself, if the update is valid.
fn check(image: &MetadataImage, update: &FeatureUpdate) -> Result<i16, ApiError> {
    let FeatureUpdate { name, level, is_downgrade } = update;
    let Some((_, unasked)) = FEATURES.iter().find(|(known, _)| known == name) else {
        return Err(update.refused("The feature does not exist."));
    };
    let (most, now) =
        (if name == METADATA { METADATA_VERSION_MAX } else { *unasked }, level_of(image, name));
    if !(0..=most).contains(level) {
        return Err(update.refused(format_args!("The supported levels are 0 to {most}.")));
    }
    if let Some(broker) = image.brokers.values().find(|broker| !supports(broker, name, *level)) {
        return Err(
            update.refused(format_args!("Broker {} does not support this level.", broker.id))
        );
    }
    let why = match (level.cmp(&now), is_downgrade) {
        (std::cmp::Ordering::Less, false) => {
            "This feature level is below the current level, but the request is an upgrade. \
             Set the upgrade type to a downgrade."
        }
        (std::cmp::Ordering::Greater, true) => {
            "This level is above the current level. Request an upgrade instead."
        }
        _ if *level < *unasked && ALWAYS_ON.contains(&name.as_str()) => {
            "The feature cannot be disabled."
        }
        _ if *level < now && name == METADATA && (now, *level) != METADATA_STEP_DOWN => {
            "The metadata records of the two levels are not compatible."
        }
        _ => return Ok(*unasked),
    };
    Err(update.refused(why))
}

impl FeatureUpdate {
    /// The error that refuses it; `why` is a sentence.
    pub fn refused(&self, why: impl Display) -> ApiError {
        let text = format!("Cannot set level {} of {}. {why}", self.level, self.name);
        ApiError::new(ErrorCode::InvalidUpdateVersion, text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decisions::testing::{Cluster, registration};
    use crate::request_types::{BrokerRegistration, FeatureRange};

    const TRANSACTIONS: &str = "transaction.version";

    /// A broker that knows all features, `transaction.version` up to `transactions`.
    fn broker(id: i32, transactions: i16) -> BrokerRegistration {
        let range = |(name, level): &(&str, i16)| {
            let max = match *name {
                METADATA => METADATA_VERSION_MAX,
                TRANSACTIONS => transactions,
                _ => *level,
            };
            ((*name).to_owned(), FeatureRange { min: 0, max })
        };
        BrokerRegistration { features: FEATURES.iter().map(range).collect(), ..registration(id, 1) }
    }

    fn cluster() -> Cluster {
        let mut cluster = Cluster::of_brokers(0);
        cluster.register(&broker(1, 2)).unwrap();
        cluster
    }

    fn is_made(cluster: &mut Cluster, updates: &[(&str, i16, bool)]) -> bool {
        let update = |(name, level, is_downgrade): &(&str, i16, bool)| FeatureUpdate {
            name: (*name).to_owned(),
            level: *level,
            is_downgrade: *is_downgrade,
        };
        let updates: Vec<_> = updates.iter().map(update).collect();
        cluster.run(|image, _| update_features(image, &updates)).is_ok()
    }

    #[test]
    fn newer_groups_wait_for_all_brokers_and_then_keep_older_ones_out() {
        for (name, level) in [(GROUP_FEATURE, 1), (SHARE_FEATURE, 2), (STREAMS_FEATURE, 1)] {
            let older = |id| {
                let mut older = broker(id, 2);
                older.features.remove(name);
                older
            };
            let mut cluster = Cluster::of_brokers(0);
            cluster.run(|image, _| finalize_features(image, FEATURES));
            cluster.register(&older(1)).unwrap();
            cluster.register(&broker(2, 2)).unwrap();
            assert_eq!(level_of(&cluster.image, name), 0);
            cluster.register(&broker(1, 2)).unwrap();
            cluster.run(|image, _| finalize_features(image, FEATURES));
            assert_eq!(level_of(&cluster.image, name), level);
            assert_eq!(
                cluster.register(&older(3)).unwrap_err().code,
                ErrorCode::UnsupportedVersion
            );
            assert!(is_made(&mut cluster, &[(name, 0, true)]));
            cluster.register(&older(3)).unwrap();
        }
    }

    #[test]
    fn a_manual_level_outlasts_new_brokers_and_new_leaders() {
        for (name, level, is_downgrade) in
            [(TRANSACTIONS, 0, true), (TRANSACTIONS, 1, true), (METADATA, 33, false)]
        {
            let mut cluster = cluster();
            assert!(is_made(&mut cluster, &[(name, level, is_downgrade)]));
            cluster.register(&broker(2, 2)).unwrap();
            cluster.run(|image, _| finalize_features(image, FEATURES));
            assert_eq!(level_of(&cluster.image, name), level);
        }
    }

    #[test]
    fn a_feature_that_is_raised_again_keeps_rising_with_later_releases() {
        let mut cluster = cluster();
        let before = cluster.image.features.clone();
        assert!(is_made(&mut cluster, &[(TRANSACTIONS, 0, true)]));
        assert!(is_made(&mut cluster, &[(TRANSACTIONS, 2, false)]));
        assert_eq!(cluster.image.features, before);
    }

    #[test]
    fn a_level_waits_for_the_last_broker() {
        let mut cluster = cluster();
        assert!(is_made(&mut cluster, &[(TRANSACTIONS, 0, true)]));
        cluster.register(&broker(2, 1)).unwrap();
        assert!(!is_made(&mut cluster, &[(TRANSACTIONS, 2, false)]));
        assert!(is_made(&mut cluster, &[(TRANSACTIONS, 1, false)]));
    }

    #[test]
    fn one_refused_update_stops_all() {
        let mut cluster = cluster();
        let before = cluster.image.features.clone();
        for wrong in [
            ("no.such.version", 0, true),
            (crate::SECURITY_FEATURE, 0, true),
            ("kraft.version", 0, true),
            (METADATA, 29, true),
            (METADATA, 31, true),
            (METADATA, 34, false),
        ] {
            assert!(!is_made(&mut cluster, &[(TRANSACTIONS, 1, true), wrong]), "{wrong:?}");
            assert_eq!(cluster.image.features, before);
        }
    }
}
