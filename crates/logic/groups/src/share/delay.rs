//! Delayed delivery in share groups: a backoff after each failure, or a due time in a header.
//!
//! `partition` applies the delays, and the log reader looks for the headers. Kafka has neither
//! feature, and both are off unless a group configures them.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::iso_duration;
use gofka_core::ids::Offset;
use gofka_core::record::{BatchError, BatchView, RecordWalk};
use gofka_core::time::{TimestampMs, parse_duration};

/// The size limit when a batch is decompressed for due times or dead letters.
pub const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;

/// Smaller numbers are seconds. This value is in 1973 as milliseconds, and in 5138 as seconds.
const MILLIS_FROM: f64 = 1e11;
/// How far the clocks of two leaders may be apart without a wait being cut short.
const CLOCK_SKEW_MS: i64 = 60_000;

/// A group's delay settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delays {
    /// How long a record waits after its first failure.
    pub backoff: Duration,
    /// The limit up to which the backoff doubles.
    pub backoff_max: Duration,
    /// The header that contains the time of the first delivery, or a delay.
    pub header: Option<Arc<str>>,
}

impl Delays {
    /// No record waits.
    pub const NONE: Self =
        Self { backoff: Duration::ZERO, backoff_max: Duration::ZERO, header: None };

    /// Whether any record may wait.
    #[must_use]
    pub fn are_set(&self) -> bool {
        !self.backoff.is_zero() || self.header.is_some()
    }

    /// When a record is due again if delivery number `count` fails `now`; `None` means immediately.
    pub(super) fn retry_at(&self, count: i16, now: TimestampMs) -> Option<TimestampMs> {
        let factor = 2_u32.saturating_pow(u32::try_from(count - 1).unwrap_or(0));
        let pause = self.backoff.saturating_mul(factor).min(self.backoff_max.max(self.backoff));
        let millis = i64::try_from(pause.as_millis()).unwrap_or(i64::MAX);
        (millis > 0).then(|| TimestampMs(now.0.saturating_add(millis)))
    }

    /// Whether the delay after `count` deliveries has ended. It also ends if the remaining time is
    /// longer than a new delay would be, because the settings changed or a clock was wrong.
    pub(super) fn is_over(&self, count: i16, due: TimestampMs, now: TimestampMs) -> bool {
        let latest = |at: TimestampMs| TimestampMs(at.0.saturating_add(CLOCK_SKEW_MS));
        due <= now
            || match count {
                0 => self.header.is_none(),
                _ => self.retry_at(count, now).is_none_or(|at| due > latest(at)),
            }
    }
}

/// Scans batches for records that are not due yet.
#[derive(Debug)]
pub struct DueTimes {
    header: Arc<str>,
    now: TimestampMs,
    /// The number of bytes scanned.
    pub bytes: usize,
    /// The first record whose header is not a time or whose batch cannot be read. It counts as due.
    pub unreadable: Option<Offset>,
}

impl DueTimes {
    /// Scans for the header with this name, ignoring case.
    #[must_use]
    pub fn new(header: Arc<str>, now: TimestampMs) -> Self {
        Self { header, now, bytes: 0, unreadable: None }
    }

    /// The records of `batch` that have to wait.
    pub fn of(&mut self, batch: &BatchView<'_>) -> Vec<(Offset, TimestampMs)> {
        let mut waits = Vec::new();
        if self.walk(batch, &mut waits).is_err() {
            self.bytes += DECOMPRESSED_BYTES_MAX;
            self.unreadable.get_or_insert(batch.header.base_offset);
        }
        waits
    }

    fn walk(
        &mut self,
        batch: &BatchView<'_>,
        waits: &mut Vec<(Offset, TimestampMs)>,
    ) -> Result<(), BatchError> {
        let payload = batch.uncompressed(DECOMPRESSED_BYTES_MAX)?;
        self.bytes += payload.len();
        let mut walk = RecordWalk::new(&payload, batch.header.record_count);
        let mut before = -1;
        while let Some(record) = walk.next_record()? {
            // The contents of a compressed batch have not been validated yet.
            if record.offset_delta <= before || record.offset_delta > batch.header.last_offset_delta
            {
                self.unreadable.get_or_insert(batch.header.base_offset);
                break;
            }
            before = record.offset_delta;
            let is_named = |name: &[u8]| name.eq_ignore_ascii_case(self.header.as_bytes());
            let last = record.headers().filter(|(name, _)| is_named(name)).last();
            let Some((_, Some(value @ [_, ..]))) = last else { continue };
            let offset = batch.header.offset_of(&record);
            match time_of(value).or_else(|| delayed(batch.header.timestamp_of(&record), value)) {
                Some(due) => waits.extend((due > self.now).then_some((offset, due))),
                None => _ = self.unreadable.get_or_insert(offset),
            }
        }
        Ok(())
    }
}

/// Parses an RFC 3339 time, or milliseconds or seconds since 1970 as text or an 8-byte long.
fn time_of(value: &[u8]) -> Option<TimestampMs> {
    let number = if let Ok(long @ [0, ..]) = <[u8; 8]>::try_from(value) {
        i64::from_be_bytes(long) as f64
    } else {
        let text = std::str::from_utf8(value).ok()?.trim().trim_matches('"');
        match text.parse::<f64>() {
            Ok(number) => Some(number).filter(|it| it.is_finite())?,
            Err(_) => return TimestampMs::parse(&text.to_ascii_uppercase()),
        }
    };
    // Microseconds or nanoseconds would be taken for a time that never comes.
    let millis = if number < MILLIS_FROM { number * 1e3 } else { number };
    (millis < MILLIS_FROM * 1e3).then(|| TimestampMs(millis.ceil() as i64))
}

/// Adds a delay such as `10m`, `1h 30m` or `PT10M` to a record's timestamp, if the record has one.
fn delayed(timestamp: TimestampMs, value: &[u8]) -> Option<TimestampMs> {
    // In lower case, because `parse_duration` would read `10M` as months.
    let text = std::str::from_utf8(value).ok()?.trim().trim_matches('"').to_ascii_lowercase();
    let delay = iso_duration(&text).or_else(|| parse_duration(&text).ok())?;
    let due = timestamp.0.checked_add(delay.as_nanos().div_ceil(1_000_000).try_into().ok()?)?;
    (timestamp.0 >= 0 && (due as f64) < MILLIS_FROM * 1e3).then_some(TimestampMs(due))
}

#[cfg(test)]
mod tests {
    use gofka_core::record::{BatchBuilder, Compression, HeaderRef, NewRecord, TimestampType};

    use super::*;

    #[test]
    fn times_are_read_as_people_write_them() {
        let due = 1_798_761_600_500_i64;
        let written: [&[u8]; 9] = [
            b"1798761600500",
            b" 1798761600500\r\n",
            b"1798761600.5",
            b"1.7987616005E12",
            &due.to_be_bytes(),
            b"2027-01-01T00:00:00.500Z",
            b"\"2027-01-01t00:00:00.5z\"",
            b"2027-01-01 00:00:00.500000",
            b"2027-01-01T02:00:00.500000+02:00",
        ];
        for value in written {
            assert_eq!(time_of(value), Some(TimestampMs(due)), "{}", value.escape_ascii());
        }
        for value in
            ["2027-01-01", "2027-01-01T00:00", "2027-01-01T00:00Z", "2026-12-31T23:00-01:00"]
        {
            assert_eq!(time_of(value.as_bytes()), Some(TimestampMs(due - 500)), "{value}");
        }
        let wrong: [&[u8]; 7] =
            [b"soon", b"inf", b"NaN", b"10m", b"01/01/2027", b"1798761600500000", &[0xff; 8]];
        for value in wrong {
            assert_eq!(time_of(value), None, "{}", value.escape_ascii());
        }
    }

    #[test]
    fn a_delay_counts_from_the_timestamp_of_its_record() {
        let waits = |timestamp, value: &str| {
            let mut batch =
                BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
            batch.push(&NewRecord { timestamp: TimestampMs(1), ..NewRecord::default() });
            let headers = &[(&b"due"[..], Some(value.as_bytes()))];
            let timestamp = TimestampMs(timestamp);
            batch.push(&NewRecord { timestamp, headers, ..NewRecord::default() });
            let mut times = DueTimes::new("due".into(), TimestampMs(500_000));
            let due = times.of(&batch.build_batch().view()).pop().map(|(_, due)| due.0);
            (due, times.unreadable.is_some())
        };
        for value in ["10m", "10M", " 10 minutes\r\n", "9m 60s", "600000ms", "PT10M", "\"pt600s\""]
        {
            assert_eq!(waits(7_000, value), (Some(607_000), false), "{value}");
        }
        assert_eq!(waits(7_000, "1m"), (None, false));
        // A number without a unit is still a time.
        assert_eq!(waits(7_000, "600"), (Some(600_000), false));
        for (timestamp, value) in [(-1, "10m"), (0, "-10m"), (0, "P1M"), (0, "9999years")] {
            assert_eq!(waits(timestamp, value), (None, true), "{value}");
        }
    }

    #[test]
    fn a_backoff_doubles_up_to_its_limit() {
        let [backoff, backoff_max] = [100, 500].map(Duration::from_millis);
        let mut delays = Delays { backoff, backoff_max, header: None };
        let after = |delays: &Delays, count| delays.retry_at(count, TimestampMs(0)).map(|it| it.0);
        assert_eq!(
            [1, 2, 3, 4, 99].map(|it| after(&delays, it)),
            [100, 200, 400, 500, 500].map(Some)
        );
        delays.backoff_max = Duration::ZERO;
        assert_eq!(after(&delays, 3), Some(100));
        assert_eq!(after(&Delays::NONE, 3), None);
    }

    #[test]
    fn a_record_that_claims_an_offset_outside_of_its_batch_delays_nothing() {
        let mut batch = BatchBuilder::new(Offset(10), Compression::Lz4, TimestampType::CreateTime);
        batch.push_at(5, &NewRecord { headers: &[(b"due", Some(b"9"))], ..NewRecord::default() });
        let mut batch = batch.build_batch();
        batch.header.last_offset_delta = 0;
        let mut times = DueTimes::new("due".into(), TimestampMs(0));
        assert_eq!((times.of(&batch.view()), times.unreadable), (vec![], Some(Offset(10))));
    }

    #[test]
    fn the_last_header_of_the_name_counts_in_every_codec() {
        let headers: [&[HeaderRef<'_>]; 6] = [
            &[],
            &[(b"due", Some(b"9")), (b"other", Some(b"20"))],
            &[(b"due", Some(b"30")), (b"DUE", Some(b"11"))],
            &[(b"due", None)],
            &[(b"due", Some(b"later"))],
            &[(b"due", Some(b"12"))],
        ];
        for codec in Compression::ALL {
            let mut batch = BatchBuilder::new(Offset(10), codec, TimestampType::CreateTime);
            for headers in headers {
                batch.push(&NewRecord { headers, ..NewRecord::default() });
            }
            let mut times = DueTimes::new("due".into(), TimestampMs(10_000));
            let waits = [(Offset(12), TimestampMs(11_000)), (Offset(15), TimestampMs(12_000))];
            assert_eq!(times.of(&batch.build_batch().view()), waits);
            assert_eq!(times.unreadable, Some(Offset(14)));
        }
    }
}
