//! Names each way in which a restored topic will differ from its original.

use gofka_core::config::{StaticConfig, TopicConfig};
use gofka_core::ids::Offset;
use gofka_core::user_messages::short_list;
use gofka_raft::{MetadataImage, TopicImage};
use gofka_wire::topic_restore::TopicRestore;

use super::groups::Saved;
use super::incarnations::partitions;
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::{Snapshot, shown_time};

const SHOWN: usize = 10;

pub(super) struct Comparison<'a> {
    pub(super) shared: &'a Shared,
    pub(super) request: &'a TopicRestore,
    pub(super) snapshot: &'a Snapshot,
    pub(super) old: &'a TopicImage,
    /// The cluster's metadata with the new topic.
    pub(super) after: &'a MetadataImage,
}

impl Comparison<'_> {
    pub(super) fn differences(&self, saved: &Saved) -> Vec<String> {
        let node = self.shared.options.partitions.node();
        let fixed = &*self.shared.options.config.fixed;
        let started_with =
            self.snapshot.backup.cut.as_ref().map(|cut| StaticConfig::new(cut.settings.clone()));
        let before = self.snapshot.image.topic_config(
            &self.request.topic,
            node,
            started_with.as_ref().unwrap_or(fixed),
        );
        let now = self.after.topic_config(&self.request.name, node, fixed);
        let mut all = self.of_records(&before);
        all.extend(self.expired(&now));
        all.extend(self.of_settings(&before, &now));
        all.extend(self.of_groups(saved));
        if !saved.lowered.is_empty() && self.request.name == self.request.topic {
            let groups = short_list(&saved.lowered, SHOWN);
            all.push(format!("these groups had read more, and continue at the end: {groups}"));
        }
        all
    }

    fn of_records(&self, before: &TopicConfig) -> Vec<String> {
        let Self { snapshot, old, .. } = *self;
        let taken_at = snapshot.backup.taken_at;
        let mut all = vec![format!(
            "it has a new topic ID, and no record from after {}",
            shown_time(taken_at)
        )];
        let mut behind = Vec::new();
        for partition in partitions(old) {
            let time = snapshot.time_of(partition);
            if time != taken_at {
                let since = if time.0 > 0 { shown_time(time) } else { "its start".to_owned() };
                let end = snapshot.end(partition);
                behind
                    .push(format!("{} (ends at offset {end}, behind since {since})", partition.1));
            }
        }
        if !behind.is_empty() {
            all.push(format!(
                "earlier records may be missing too, because the backup of these partitions was \
                 behind: {}",
                short_list(behind, SHOWN)
            ));
        }
        let has_no_uploads = before.tiering.is_some_and(|tiering| tiering.is_copy_disabled);
        let is_foreign = *snapshot.backup.cluster_id != *self.after.cluster_id;
        for (applies, difference) in [
            (
                !snapshot.is_consistent(),
                "the backup is no consistent cut, so a transaction may be only partly in it",
            ),
            (has_no_uploads, "the records since remote.log.copy.disable=true are in no backup"),
            (is_foreign, "the backup is of the cluster that this one was restored from"),
            (
                snapshot.image.is_mirrored(old.name.as_str()),
                "the original was a mirror's copy, which may have lacked records of its source",
            ),
        ] {
            all.extend(applies.then(|| difference.to_owned()));
        }
        all
    }

    fn expired(&self, config: &TopicConfig) -> Option<String> {
        let retention = config.retention();
        let now = self.shared.options.clock.now().wall;
        let kept_since = retention.ms.map(|ms| now.0.saturating_sub_unsigned(ms));
        let mut records = 0;
        for partition in partitions(self.old) {
            let Some(stored) = self.snapshot.image.stored_log(partition) else { continue };
            let slices =
                self.snapshot.backup.tail(partition).into_iter().flat_map(|tail| &tail.slices);
            let mut extents: Vec<_> = stored.extents.iter().chain(&stored.unstable).collect();
            extents.extend(slices.map(|slice| &slice.extent));
            let mut later_bytes: u64 = extents.iter().map(|extent| extent.record_bytes).sum();
            // The first extent may list many objects, of which only the oldest have expired.
            let oldest = stored.oldest.filter(|oldest| Some(oldest.max_timestamp.0) < kept_since);
            let mut end = oldest.map_or(Offset::ZERO, |oldest| oldest.end);
            for extent in extents {
                later_bytes -= extent.record_bytes;
                let is_old = Some(extent.max_timestamp.0) < kept_since;
                if !is_old && retention.bytes.is_none_or(|limit| later_bytes < limit) {
                    break;
                }
                end = extent.end;
            }
            records += (end.0 - stored.start.0).max(0);
        }
        (records > 0).then(|| {
            format!(
                "at least {records} records are past the topic's retention, and are deleted again \
                 at once. To keep them, restore under an unused name with --id {} --config \
                 retention.ms=-1 --config retention.bytes=-1",
                self.old.id
            )
        })
    }

    fn of_settings(&self, before: &TopicConfig, now: &TopicConfig) -> Vec<String> {
        let TopicRestore { topic, name, settings, .. } = self.request;
        let mut all = Vec::new();
        if !settings.is_empty() {
            let settings = settings.iter().map(|(name, value)| format!("{name}={value}"));
            all.push(format!("--config has set {}", short_list(settings, SHOWN)));
        }
        for (setting, differs) in [
            ("retention.ms", before.retention_ms != now.retention_ms),
            ("retention.bytes", before.retention_bytes != now.retention_bytes),
            ("cleanup.policy", before.cleanup_policy != now.cleanup_policy),
        ] {
            if differs && !settings.contains_key(setting) {
                all.push(format!(
                    "it has another {setting}, because the brokers' default has changed"
                ));
            }
        }
        let had = self.snapshot.image.replicas_of(topic);
        let has = self.after.replicas_of(name);
        if has != had {
            all.push(format!("it begins with a replication factor of {has} instead of {had}"));
        }
        if name != topic {
            all.push(format!(
                "the ACLs and schema subjects that name {topic} do not apply to {name}"
            ));
        }
        all
    }

    fn of_groups(&self, saved: &Saved) -> Option<String> {
        let mut names: Vec<_> = saved.queues.keys().collect();
        let reason = if self.request.name != self.request.topic {
            names.extend(saved.offsets.keys());
            "the topic has another name"
        } else if self.after.supports_backup_level_2() {
            return None;
        } else {
            "a broker runs release 0.4.0"
        };
        (!names.is_empty()).then(|| {
            format!(
                "these groups do not get their offsets, because {reason}: {}",
                short_list(names, SHOWN)
            )
        })
    }
}
