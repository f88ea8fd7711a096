//! What a produce checks of a batch: framing, header, size, checksum and, where nothing is
//! compressed, each record's lengths and timestamp; also those of a compressed batch that has to be
//! opened, as its newest record seems to be old.

use std::hint::black_box;

use gofka_core::record::{
    Batch, Compression, Origin, TimestampType, TopicCompression, ValidationRules, split, validate,
};
use gofka_core::time::TimestampMs;

use super::records::{self, LARGE, NOW, ONE, SMALL, Shape};
use super::{Operation, Work};

pub(crate) const OPERATIONS: &[Operation] = &[
    Operation {
        name: "validate 128 KiB of 1 kB records",
        bytes: LARGE.batch_bytes,
        prepare: || of(&records::batch(LARGE)),
    },
    Operation {
        name: "validate 16 KiB of 100 B records",
        bytes: SMALL.batch_bytes,
        prepare: || of(&records::batch(SMALL)),
    },
    Operation {
        name: "validate one record of 1 kB",
        bytes: ONE.value_bytes,
        prepare: || of(&records::batch(ONE)),
    },
    Operation {
        name: "validate 128 KiB of 1 kB records in lz4",
        bytes: 0,
        prepare: || of(&records::compressed(LARGE, Compression::Lz4)),
    },
    Operation {
        name: "validate 128 KiB of 1 kB records in gzip, opened",
        bytes: 0,
        prepare: || opened(LARGE, Compression::Gzip),
    },
    Operation {
        name: "validate 128 KiB of 1 kB records in snappy, opened",
        bytes: 0,
        prepare: || opened(LARGE, Compression::Snappy),
    },
    Operation {
        name: "validate 128 KiB of 1 kB records in lz4, opened",
        bytes: 0,
        prepare: || opened(LARGE, Compression::Lz4),
    },
    Operation {
        name: "validate 128 KiB of 1 kB records in zstd, opened",
        bytes: 0,
        prepare: || opened(LARGE, Compression::Zstd),
    },
];

/// Those of a topic on which nothing was set.
const RULES: ValidationRules = ValidationRules {
    max_message_bytes: 1_048_588,
    max_record_bytes: None,
    timestamp_type: TimestampType::CreateTime,
    timestamp_before_max_ms: i64::MAX,
    timestamp_after_max_ms: 3_600_000,
    now: NOW,
    compacted: false,
    origin: Origin::Client,
    compression: TopicCompression::Producer,
};

fn of(batch: &Batch) -> Box<dyn Work> {
    at(batch, NOW)
}

/// Long after the records were made.
fn opened(shape: Shape, codec: Compression) -> Box<dyn Work> {
    at(&records::compressed(shape, codec), TimestampMs(NOW.0 + 600_000))
}

fn at(batch: &Batch, now: TimestampMs) -> Box<dyn Work> {
    let bytes = batch.bytes.clone();
    let rules = ValidationRules { now, ..RULES };
    Box::new(move || {
        let batches = split(black_box(bytes.clone())).expect("whole batches");
        black_box(validate(batches, &rules).expect("a good batch"));
    })
}
