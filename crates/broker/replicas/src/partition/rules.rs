//! Converts a topic's settings to the rules for validating its batches.

use gofka_core::config::{self, TopicConfig};
use gofka_core::record::{
    Compression, CompressionLevel, Origin, TimestampType, TopicCompression, ValidationRules,
};
use gofka_core::time::TimestampMs;

/// The rules for an append at `now`.
pub fn rules(config: &TopicConfig, origin: Origin, now: TimestampMs) -> ValidationRules {
    ValidationRules {
        max_message_bytes: config.max_message_bytes as usize,
        max_record_bytes: config.max_record_bytes.map(|limit| limit as usize),
        timestamp_type: match config.timestamp_type {
            config::TimestampType::CreateTime => TimestampType::CreateTime,
            config::TimestampType::LogAppendTime => TimestampType::LogAppendTime,
        },
        timestamp_before_max_ms: saturating(config.timestamp_before_max_ms),
        timestamp_after_max_ms: saturating(config.timestamp_after_max_ms),
        now,
        compacted: config.cleanup_policy.compact,
        origin,
        compression: compression(config.compression),
    }
}

fn saturating(milliseconds: u64) -> i64 {
    i64::try_from(milliseconds).unwrap_or(i64::MAX)
}

fn compression(setting: config::TopicCompression) -> TopicCompression {
    use config::TopicCompression as Setting;
    let fixed = |codec, level| TopicCompression::Fixed(codec, level);
    match setting {
        Setting::Producer => TopicCompression::Producer,
        Setting::Uncompressed => fixed(Compression::None, CompressionLevel::Default),
        Setting::Gzip(level) => fixed(Compression::Gzip, CompressionLevel::Level(level)),
        Setting::Snappy => fixed(Compression::Snappy, CompressionLevel::Default),
        Setting::Lz4(level) => fixed(Compression::Lz4, CompressionLevel::Level(level)),
        Setting::Zstd(level) => fixed(Compression::Zstd, CompressionLevel::Level(level)),
    }
}
