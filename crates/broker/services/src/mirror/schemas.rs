//! Compares the source's `_schemas` with this cluster's registry, for the readiness check.
//!
//! It replays the source's topic as the registry would, and asks the registry's leader for the
//! digest of each ID. A later call reads only new records, and compares only after a change.

use std::mem;

use bytes::Bytes;
use gofka_client::Client;
use gofka_core::containment::contain;
use gofka_core::coordinator::replay_batch;
use gofka_core::ids::{Offset, Uuid};
use gofka_core::record::{Batch, records};
use gofka_core::topic_name::SCHEMAS;
use gofka_mirror::batches::{self, Malformed};
use gofka_mirror::local_state::SchemaDifference;
use gofka_node::tasks::blocking;
use gofka_registry::{Digest, QualifiedId, SchemaShard};
use gofka_schema::on_large_stack;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use super::problem::Problem;
use super::run::Run;
use super::source::{EARLIEST, LATEST, list_offsets};
use crate::registry::Revision;

/// The limit for the source's records. Each counts with an estimate for its indexes.
const BYTES_MAX: usize = 256 << 20;
const INDEX_BYTES: usize = 256;
const BATCH_BYTES_MAX: usize = 64 << 20;
const IDS_PER_QUERY: usize = 500;

/// What has been read of the source's `_schemas`. A call may be cancelled at any point.
#[derive(Debug, Default)]
pub(super) struct SchemaComparer {
    /// Nil if the source has no topic IDs.
    topic_id: Uuid,
    shard: SchemaShard,
    /// The base offset and the checksum of the last batch. Each call fetches it again, which
    /// shows whether the log was truncated, or replaced on a source without topic IDs.
    last_batch: Option<(Offset, u32)>,
    next: Offset,
    bytes: usize,
    /// The last result, and the state of this cluster's registry for which it holds.
    result: Option<(Revision, SchemaDifference)>,
}

impl SchemaComparer {
    /// `topic` is the source's `_schemas`, from a metadata response of `client`.
    pub(super) async fn compare(
        &mut self,
        run: &Run,
        client: &mut Client,
        topic: &MetadataResponseTopic,
    ) -> Result<SchemaDifference, Problem> {
        self.read(client, topic).await?;
        let registry = &run.options.registry;
        let revision = registry.digests(&[]).await?.revision;
        if let Some((compared, difference)) = &self.result
            && *compared == revision
        {
            return Ok(difference.clone());
        }
        let store = self.shard.snapshot();
        let ids = blocking(move || store.ids()).await;
        let mut source = Vec::new();
        let mut here = Vec::new();
        for page in ids.chunks(IDS_PER_QUERY) {
            source.extend(self.digests(page.to_vec()).await?);
            here.extend(registry.digests(page).await?.digests);
        }
        let difference = difference_of(&ids, &source, &here);
        self.result = Some((revision, difference.clone()));
        Ok(difference)
    }

    async fn digests(&self, ids: Vec<QualifiedId>) -> Result<Vec<Option<Digest>>, Problem> {
        let store = self.shard.snapshot();
        let digests = blocking(move || on_large_stack(|| contain(|| store.digests(&ids)))).await;
        digests.map_err(|why| Problem(format!("cannot parse the source's schemas: {why}")))
    }

    /// Reads up to the current end of the source's topic.
    async fn read(
        &mut self,
        client: &mut Client,
        topic: &MetadataResponseTopic,
    ) -> Result<(), Problem> {
        let [partition] = topic.partitions.as_slice() else {
            return Err(problem("does not have exactly one partition"));
        };
        if partition.leader_id.0 < 0 {
            return Err(problem("has no leader"));
        }
        let connection = client.node(partition.leader_id.0).await?;
        let names = [(SCHEMAS.to_owned(), 0)];
        let start = list_offsets(connection, &names, EARLIEST).await?.into_values().next();
        let end = list_offsets(connection, &names, LATEST).await?.into_values().next();
        let (start, end) = start.zip(end).ok_or_else(|| problem("does not report its offsets"))?;
        self.check_log(topic.topic_id, start, end);
        if let Some((offset, _)) = self.last_batch {
            let fetched = connection.fetch_one(&names[0], offset.0, false).await?;
            self.check_last_batch(fetched.records)?;
        }
        while self.next.max(start) < end && self.bytes <= BYTES_MAX {
            let from = self.next.max(start);
            let fetched = connection.fetch_one(&names[0], from.0, false).await?;
            let comparer = mem::take(self);
            *self = blocking(move || comparer.replay(fetched.records))
                .await
                .map_err(|why| corrupt(&why))?;
            if self.next <= from {
                return Err(problem(&format!("has returned no records at offset {from}")));
            }
        }
        if self.bytes > BYTES_MAX {
            return Err(problem(&format!(
                "is too large to compare (over {} MiB)",
                BYTES_MAX >> 20
            )));
        }
        Ok(())
    }

    /// Starts again if this is another topic, or if the last batch is outside its offsets.
    fn check_log(&mut self, topic_id: Uuid, start: Offset, end: Offset) {
        let is_cut = self.last_batch.is_some_and(|(offset, _)| offset < start) || end < self.next;
        if is_cut || topic_id != self.topic_id {
            *self = Self { topic_id, ..Self::default() };
        }
    }

    /// Starts again unless the `fetched` records begin with the last batch.
    fn check_last_batch(&mut self, fetched: Bytes) -> Result<(), Problem> {
        let batches = batches::split(fetched).map_err(|why| corrupt(&why))?;
        if batches.first().map(identity) != self.last_batch {
            *self = Self { topic_id: self.topic_id, ..Self::default() };
        }
        Ok(())
    }

    fn replay(mut self, fetched: Bytes) -> Result<Self, Malformed> {
        for batch in batches::split(fetched)? {
            if batch.header.next_offset() <= self.next {
                continue;
            }
            self.next = batch.header.next_offset();
            self.last_batch = Some(identity(&batch));
            self.result = None;
            if batch.header.record_count == 0 {
                continue;
            }
            for record in records(&batch, BATCH_BYTES_MAX)? {
                let size: usize = record.key.iter().chain(&record.value).map(Bytes::len).sum();
                self.bytes += size + INDEX_BYTES;
            }
            if self.bytes > BYTES_MAX {
                self.shard = SchemaShard::default();
                break;
            }
            replay_batch(&mut self.shard, &batch, |_, _| {})?;
        }
        Ok(self)
    }
}

/// From the digests of `ids` on both sides.
fn difference_of(
    ids: &[QualifiedId],
    source: &[Option<Digest>],
    here: &[Option<Digest>],
) -> SchemaDifference {
    let mut difference = SchemaDifference::default();
    for (qualified, (source, here)) in ids.iter().zip(source.iter().zip(here)) {
        if here.is_none() {
            difference.missing.push(qualified.id);
        } else if here != source {
            difference.conflicting.push(qualified.id);
        }
    }
    for list in [&mut difference.missing, &mut difference.conflicting] {
        list.sort_unstable();
        list.dedup();
    }
    difference
}

fn identity(batch: &Batch) -> (Offset, u32) {
    (batch.header.base_offset, batch.header.crc)
}

fn problem(what: &str) -> Problem {
    Problem(format!("the source's topic {SCHEMAS} {what}"))
}

fn corrupt(why: &Malformed) -> Problem {
    problem(&format!("has corrupt records: {why}"))
}

#[cfg(test)]
mod tests {
    use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType};
    use gofka_core::time::TimestampMs;
    use serde_json::{Value, json};

    use super::*;

    /// A subject, and the value of its first version. Null deletes it.
    type Entry = (&'static str, Value);

    fn avro(subject: &'static str, id: i32, name: &str) -> Entry {
        (subject, json!({"id": id, "schema": json!(name).to_string()}))
    }

    fn batch(offset: i64, entries: &[Entry]) -> Bytes {
        let mut builder =
            BatchBuilder::new(Offset(offset), Compression::None, TimestampType::CreateTime);
        for (subject, value) in entries {
            let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1}).to_string();
            builder.push(&NewRecord {
                timestamp: TimestampMs(1),
                key: Some(key.as_bytes()),
                value: Some(value.to_string().as_bytes()),
                headers: &[],
            });
        }
        builder.build_batch().bytes
    }

    fn read(entries: &[Entry]) -> SchemaComparer {
        SchemaComparer::default().replay(batch(0, entries)).unwrap()
    }

    fn ids(comparer: &SchemaComparer) -> Vec<i32> {
        comparer.shard.snapshot().ids().iter().map(|qualified| qualified.id).collect()
    }

    #[track_caller]
    fn check(source: &[Entry], here: &[Entry], missing: &[i32], conflicting: &[i32]) {
        let source = read(source).shard.snapshot();
        let here = read(here).shard.snapshot();
        let ids = source.ids();
        let found = difference_of(&ids, &source.digests(&ids), &here.digests(&ids));
        assert_eq!(found.missing, missing);
        assert_eq!(found.conflicting, conflicting);
    }

    #[test]
    fn ids_are_compared_within_their_contexts() {
        let source = [avro("a", 1, "int"), avro("b", 2, "long"), avro(":.eu:c", 3, "bytes")];
        let here = [avro("a", 1, "int"), avro("b", 2, "string"), avro("c", 3, "bytes")];
        check(&source, &here, &[3], &[2]);
    }

    #[test]
    fn subjects_and_spellings_do_not_matter() {
        let spelled = ("other", json!({"id": 1, "schema": r#"{ "type": "int" }"#}));
        check(&[avro("a", 1, "int")], &[spelled], &[], &[]);
    }

    #[test]
    fn schemas_that_cannot_be_parsed_are_compared_by_text() {
        let source = [avro("a", 1, "X"), avro("b", 2, "Y")];
        check(&source, &[avro("a", 1, "X"), avro("b", 2, "Z")], &[], &[2]);
    }

    #[test]
    fn a_schema_is_needed_until_it_is_deleted_permanently() {
        let hidden = ("a", json!({"id": 1, "schema": r#""int""#, "deleted": true}));
        let source = [hidden, avro("b", 2, "long"), ("b", Value::Null)];
        check(&source, &[avro("c", 3, "int")], &[1], &[]);
    }

    #[test]
    fn equal_texts_conflict_if_they_reference_different_schemas() {
        fn entries(size: u8) -> [Entry; 2] {
            let part = json!({"type": "fixed", "name": "P", "size": size}).to_string();
            let references = json!([{"name": "P", "subject": "part", "version": 1}]);
            [
                ("part", json!({"id": 1, "schema": part})),
                ("whole", json!({"id": 2, "schema": r#"["P"]"#, "references": references})),
            ]
        }
        check(&entries(4), &entries(4), &[], &[]);
        check(&entries(4), &entries(8), &[], &[1, 2]);
    }

    #[test]
    fn reading_continues_in_the_same_log() {
        let first = [avro("a", 1, "int")];
        let mut comparer = read(&first);
        comparer.check_log(Uuid::nil(), Offset(0), Offset(2));
        comparer.check_last_batch(batch(0, &first)).unwrap();
        assert_eq!(ids(&comparer.replay(batch(1, &[avro("b", 2, "long")])).unwrap()), [1, 2]);
    }

    #[test]
    fn reading_starts_again_in_another_log() {
        for (topic, start, end) in [(7, 0, 1), (0, 0, 0), (0, 1, 2)] {
            let mut comparer = read(&[avro("a", 1, "int")]);
            comparer.check_log(Uuid::from_u128(topic), Offset(start), Offset(end));
            assert!(ids(&comparer).is_empty());
        }
        let mut comparer = read(&[avro("a", 1, "int")]);
        let other = batch(0, &[avro("b", 2, "long")]);
        comparer.check_last_batch(other.clone()).unwrap();
        assert_eq!(ids(&comparer.replay(other).unwrap()), [2]);
    }

    #[test]
    fn nothing_is_kept_of_a_topic_above_the_limit() {
        let full = SchemaComparer { bytes: BYTES_MAX, ..read(&[avro("a", 1, "int")]) };
        let comparer = full.replay(batch(1, &[avro("b", 2, "long")])).unwrap();
        assert!(comparer.bytes > BYTES_MAX && ids(&comparer).is_empty());
    }
}
