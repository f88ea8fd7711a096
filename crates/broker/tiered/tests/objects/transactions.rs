//! Backups of transactions.

use gofka_core::ids::{Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, Sequence};
use gofka_core::record::{
    BatchBuilder, Compression, EndTransactionMarker, NewRecord, TimestampType,
};
use gofka_tiered::plan::{Backups, Situation, Step};

use crate::leader::{Leader, START_TIME, batch, tiered};

/// A restore aborts only the transactions of the unstable objects. In a stable object, a
/// transaction without its marker would be read as committed.
#[test]
fn a_transaction_that_ends_after_its_backup_became_due_is_backed_up_as_unstable() {
    let leader = Leader::new(tiered(1 << 20), 1 << 20);
    let (id, epoch) = (ProducerId(1), ProducerEpoch(0));
    leader.append(batch(b"plain", None, START_TIME));
    let mut open = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime)
        .producer(id, epoch, Sequence(0))
        .transactional();
    open.push(&NewRecord { timestamp: START_TIME, ..NewRecord::default() });
    leader.append(open.build_batch());
    let abort = EndTransactionMarker { commits: false, coordinator_epoch: 0 };
    leader.append(abort.batch(ProducerIdAndEpoch { id, epoch }, START_TIME));

    let situation = Situation {
        log: &leader.log,
        config: &leader.log.config(),
        stored: &leader.stored,
        high_watermark: Offset(3),
        backups: Backups::UpTo { due: Offset(2), stable: Offset(1) },
        object_bytes_max: 1 << 20,
        now: START_TIME,
    };
    let step = situation.next_step().unwrap();
    let Some(Step::Append(upload)) = &step else { panic!("{step:?}") };
    assert_eq!(upload.offsets, Offset(0)..Offset(1));
}
