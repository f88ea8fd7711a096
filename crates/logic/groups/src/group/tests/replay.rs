//! Replaying a log that has unknown and unreadable records.

use std::sync::Arc;

use gofka_core::coordinator::{LogRecord, RecordError, Skipped, StateMachine, replay_batch};
use gofka_core::ids::{Offset, PartitionIndex, TopicName};
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType};

use crate::group::{GroupId, GroupRecord, Shard};

#[test]
fn a_record_that_says_nothing_does_not_keep_the_next_one_from_being_read() {
    let tombstone = GroupRecord::Offset {
        group: GroupId::new("g"),
        topic: TopicName::new("t"),
        partition: PartitionIndex(0),
        value: None,
    };
    let (known, _) = tombstone.encode();
    let keys: [&[u8]; 3] = [&[0, 9], &[0], &known];
    let timestamps = TimestampType::CreateTime;
    let mut builder = BatchBuilder::new(Offset(5), Compression::None, timestamps);
    for key in keys {
        builder.push(&NewRecord { key: Some(key), ..NewRecord::default() });
    }
    let (mut shard, mut skipped) = (Shard::new(Arc::default()), Vec::new());
    let note = |at, why| skipped.push((at, why));
    replay_batch(&mut shard, &builder.build_batch(), note).expect("the batch can be read");
    let unreadable = Skipped::Unreadable(RecordError::Truncated);
    assert_eq!(skipped, [(Offset(5), Skipped::OtherType(9)), (Offset(6), unreadable)]);
    assert_eq!(shard.durable().last_record(), Some(Offset(7)));
}
