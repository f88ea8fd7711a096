//! Turns a dead letter (KIP-1191) back into the job that it reports.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use gofka_core::record::Record;
use gofka_core::share_job::REASON_HEADER;

/// The headers that the broker adds to a dead letter.
const OWN_HEADERS: [&str; 7] = [
    "__dlq.errors.topic",
    "__dlq.errors.partition",
    "__dlq.errors.offset",
    "__dlq.errors.group",
    "__dlq.errors.delivery.count",
    "__dlq.errors.message",
    REASON_HEADER,
];
/// How far a producer's clock may be ahead of the broker that wrote the dead letter. This is the
/// default of `message.timestamp.after.max.ms`.
const CLOCK_SKEW_MS: i64 = 3_600_000;

/// A dead letter of one group.
pub(super) struct DeadLetter {
    /// The job's topic and partition.
    pub source: (String, i32),
    /// The job's offset.
    pub offset: i64,
    /// Why the job has failed, as its worker or else the broker has reported it.
    pub reason: Option<String>,
    /// How often the job was delivered.
    pub deliveries: Option<i32>,
    /// The dead letter without the broker's headers.
    copy: Record,
}

impl DeadLetter {
    /// `None` if `record` is not a dead letter of `group`.
    pub(super) fn parse(mut record: Record, group: &str) -> Option<Self> {
        let [topic, partition, offset, of_group, deliveries, message, reason] =
            OWN_HEADERS.map(|own| {
                let (_, value) = record.headers.iter().find(|(name, _)| *name == own)?;
                String::from_utf8(value.as_deref()?.to_vec()).ok()
            });
        if of_group? != group {
            return None;
        }
        record.headers.retain(|(name, _)| OWN_HEADERS.iter().all(|own| name != own));
        let partition = partition?.parse().ok().filter(|index: &i32| *index >= 0)?;
        Some(Self {
            source: (topic?, partition),
            offset: offset?.parse().ok()?,
            reason: reason.or(message),
            deliveries: deliveries.and_then(|count| count.parse().ok()),
            copy: record,
        })
    }

    /// Equal for two dead letters that report the same job.
    pub(super) fn identity(&self) -> (i64, u64) {
        let mut hasher = DefaultHasher::new();
        (&self.source, &self.copy.key, &self.copy.value, &self.copy.headers).hash(&mut hasher);
        (self.offset, hasher.finish())
    }

    /// Whether the dead letter has any part of the job's record.
    pub(super) fn has_copy(&self) -> bool {
        self.copy.key.is_some() || self.copy.value.is_some() || self.has_headers()
    }

    /// If not, either the job had no headers, or the broker did not copy them.
    pub(super) fn has_headers(&self) -> bool {
        !self.copy.headers.is_empty()
    }

    /// The job, from the record that the log has at its offset or else from the copy. That record
    /// may be a different one if the topic was created again, or was truncated.
    pub(super) fn into_job(self, in_log: Option<&Record>) -> Option<Record> {
        let is_original = |record: &&Record| {
            if self.has_copy() {
                (&record.key, &record.value) == (&self.copy.key, &self.copy.value)
            } else {
                record.timestamp.0 <= self.copy.timestamp.0.saturating_add(CLOCK_SKEW_MS)
            }
        };
        let original = in_log.filter(is_original).cloned();
        original.or(self.has_copy().then_some(self.copy))
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::Offset;
    use gofka_core::time::TimestampMs;

    use super::*;

    fn record(
        time: i64,
        value: Option<&'static str>,
        headers: &[(&'static str, &'static str)],
    ) -> Record {
        let headers = headers.iter().map(|&(name, value)| (name.into(), Some(value.into())));
        let (timestamp, value) = (TimestampMs(time), value.map(Into::into));
        Record { offset: Offset(7), timestamp, key: None, value, headers: headers.collect() }
    }

    #[test]
    fn the_record_in_the_log_is_used_only_if_it_is_the_job() {
        let own: Vec<_> = OWN_HEADERS.into_iter().zip(["t", "0", "7", "g", "1", "why"]).collect();
        assert!(DeadLetter::parse(record(9, None, &own), "other").is_none());
        assert!(DeadLetter::parse(record(9, None, &own[1..]), "g").is_none());
        let job = |value, in_log: Option<&Record>| {
            DeadLetter::parse(record(9, value, &own), "g").unwrap().into_job(in_log)
        };
        let (original, newer) =
            (record(1, Some("a"), &[("h", "1")]), record(9_000_000, Some("b"), &[]));
        assert_eq!(job(Some("a"), Some(&original)).as_ref(), Some(&original));
        assert_eq!(job(None, Some(&original)).as_ref(), Some(&original));
        assert_eq!(job(Some("a"), Some(&newer)), Some(record(9, Some("a"), &[])));
        let ahead = record(3_000_000, Some("a"), &[]);
        assert_eq!(job(None, Some(&ahead)).as_ref(), Some(&ahead));
        assert_eq!([job(None, Some(&newer)), job(None, None)], [None, None]);
    }
}
