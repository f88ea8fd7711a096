//! The decisions in isolation. The simulator runs them together with real logs.

use std::time::Duration;

use bytes::Bytes;
use gofka_core::ids::{LeaderEpoch, Offset, ProducerId};
use gofka_core::record::{Batch, BatchBuilder, Compression, NewRecord, TimestampType};
use gofka_core::time::{MonotonicMs, TimestampMs};

use crate::api::PartitionReport;
use crate::batches::{Malformed, split};
use crate::copy::{Fetched, OwnLog, Progress, Refusal, Step};
use crate::cut_over::{Drain, Wait};
use crate::verify::{Page, compare};
use crate::{CutOver, Definition, Login, Patterns, Source};

const NOW: TimestampMs = TimestampMs(1_000_000);
const LOG: OwnLog = OwnLog {
    start: Offset(0),
    end: Offset(10),
    last_epoch: LeaderEpoch(3),
    leader_epoch: LeaderEpoch(5),
    delete_retention: Some(Duration::from_secs(60)),
};

fn batch(base: i64, epoch: i32, records: &[(&str, Option<&str>)]) -> Batch {
    let new = BatchBuilder::new(Offset(base), Compression::None, TimestampType::CreateTime);
    let mut builder = new.leader_epoch(LeaderEpoch(epoch));
    for (key, value) in records {
        let (key, value) = (Some(key.as_bytes()), value.map(str::as_bytes));
        builder.push(&NewRecord { timestamp: NOW, key, value, headers: &[] });
    }
    builder.build_batch()
}

fn joined(batches: &[Batch]) -> Bytes {
    batches.iter().flat_map(Batch::to_bytes).collect()
}

#[test]
fn a_star_stands_for_any_text() {
    for (pattern, name, matches) in [
        ("orders", "orders", true),
        ("orders", "orders2", false),
        ("orders*", "orders", true),
        ("a.b", "axb", false),
        ("*-log", "a-log", true),
        ("a*a", "a", false),
        ("a*b*c*d", "axbxcxd", true),
        ("a*c*b*d", "axbxcxd", false),
        ("**", "", true),
    ] {
        assert_eq!(Patterns::of([pattern]).matches(name), matches, "{pattern} {name}");
    }
}

#[test]
fn a_name_in_an_advised_command_stays_one_word() {
    let words = ["my-group.1", "a b; rm x", "it's $(x)", ""].map(crate::advice::shell_word);
    assert_eq!(words, ["my-group.1", "'a b; rm x'", r"'it'\''s $(x)'", "''"]);
}

#[test]
fn internal_topics_are_not_selected_and_secrets_are_not_shown() {
    let mut topics = Patterns::of(["*", "__mine", "__consumer_offsets"]);
    topics.exclude.push("tmp*".into());
    let login = Login { mechanism: "PLAIN".into(), user: "ann".into(), password: "tea".into() };
    let source = Source { login: Some(login), ..Source::default() };
    let definition = Definition { source, topics, ..Definition::default() };
    let names = ["a", "tmp1", "__mine", "__amazon_msk_canary", "__consumer_offsets", "_schemas"];
    assert_eq!(names.map(|it| definition.selects(it)), [true, false, true, false, false, false]);
    assert!(!format!("{definition:?}").contains("tea"));
}

#[test]
fn every_changed_byte_is_refused_or_outside_the_checksum() {
    let (first, second) = (batch(0, 0, &[("a", Some("1"))]), batch(1, 0, &[("b", None)]));
    let whole = joined(&[first.clone(), second.clone()]);
    assert_eq!(split(whole.slice(..whole.len() - 1)).unwrap().len(), 1);
    for (at, bit) in (0..first.bytes.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
        let mut changed = whole.to_vec();
        changed[at] ^= 1 << bit;
        let found = split(changed.into()).unwrap_or_default();
        assert!(found.is_empty() || at < 8 || (12..16).contains(&at), "{at}");
    }
    assert_eq!(split(joined(&[second, first])).unwrap().len(), 1);
    assert_eq!(split(joined(&[batch(-5, 0, &[("a", None)])])), Err(Malformed::Numbers));
}

#[test]
fn a_response_is_appended_only_if_it_continues_the_log() {
    let step = |complete_at, base, epoch| {
        let batches = vec![batch(base, epoch, &[("a", None), ("b", None)])];
        let fetched = Fetched { batches, source: Offset(0)..Offset(50) };
        Progress::new(TimestampMs(complete_at)).fetched(&LOG, fetched, Vec::new, NOW)
    };
    assert!(matches!(step(0, 10, 5), Step::Append(it) if it.len() == 1));
    assert!(matches!(step(NOW.0 - 60_000, 20, 5), Step::Append(it) if it.len() == 1));
    assert!(matches!(step(0, 10, -1), Step::Append(it) if it[0].header.leader_epoch.0 == 3));
    assert_eq!(step(0, 8, 3), Step::Append(Vec::new()));
    assert_eq!(step(0, 9, 3), Step::Diverged);
    assert_eq!(step(0, 10, 6), Step::RaiseEpoch(LeaderEpoch(16)));
    assert_eq!(step(NOW.0 - 60_001, 20, 5), Step::MissedTombstones);
}

#[test]
fn a_gap_gets_an_empty_batch_only_below_the_start_of_the_source() {
    let step = |batches, end| {
        let mut progress = Progress::new(NOW);
        let source = Offset(15)..Offset(end);
        assert!(!progress.has_diverged(
            &LOG,
            Refusal::OutOfRange,
            (source.clone(), LOG.last_epoch)
        ));
        progress.fetched(&LOG, Fetched { batches, source }, Vec::new, NOW)
    };
    let batches = vec![batch(20, 3, &[("a", Some("1"))])];
    assert_eq!(step(batches.clone(), 21), Step::Append(batches));
    assert!(matches!(step(Vec::new(), 15), Step::Append(all) if all[0].header.base_offset.0 == 14));
}

#[test]
fn the_seal_has_a_reset_marker_only_if_the_epoch_cannot_reset_the_producers() {
    use crate::cut_over::{seal, sealing_epoch};
    for (copied, may_reset, markers) in [(3, true, 0), (3, false, 1), (530_000_000, true, 1)] {
        let copied = LeaderEpoch(copied);
        let epoch = sealing_epoch(copied, may_reset);
        assert_eq!(seal(Offset(10), &[], copied, epoch, NOW).len(), markers);
    }
}

#[test]
fn a_refused_position_is_skipped_repeated_or_a_divergence() {
    for (refusal, start, end, epoch, expected) in [
        (Refusal::OutOfRange, 15, 20, 3, Some((15, -1, 5))),
        (Refusal::Diverging, 10, 20, 4, Some((10, -1, 0))),
        (Refusal::OutOfRange, 0, 20, 3, Some((10, -1, 0))),
        (Refusal::OutOfRange, 0, 20, 2, None),
        (Refusal::OutOfRange, 0, 9, 3, None),
        (Refusal::Diverging, 0, 20, 4, None),
    ] {
        let mut progress = Progress::new(NOW);
        let source = (Offset(start)..Offset(end), LeaderEpoch(epoch));
        let goes_on = !progress.has_diverged(&LOG, refusal, source);
        let (offset, last_epoch) = progress.position(&LOG);
        assert_eq!(goes_on.then_some((offset.0, last_epoch.0, progress.missed)), expected);
    }
}

#[test]
fn a_cut_over_waits_for_quiet_for_the_copy_and_for_transactions() {
    let (mut drain, topic) = (Drain::default(), || "a".to_owned());
    let mut observe = |now, end, copied: Option<i64>, open: &[i64]| {
        let report = copied.map(|copied| PartitionReport {
            high_watermark: Offset(copied),
            source_end: Some(Offset(end)),
            is_verified: true,
            open_transactions: open.iter().copied().map(ProducerId).collect(),
            ..PartitionReport::default()
        });
        let (ends, reports) = ([(topic(), vec![Offset(end)])], [(topic(), vec![report])]);
        let cut_over = CutOver { id: 0, quiet_ms: 1_000, is_forced: false };
        drain
            .observe(cut_over, (&ends.into(), &reports.into()), MonotonicMs(now))
            .map(|it| it.len())
    };
    assert_eq!(observe(5_000, 7, Some(7), &[]), Err(Wait::Quiet(Duration::from_secs(1))));
    assert_eq!(observe(6_000, 8, Some(8), &[]), Err(Wait::Growing(topic())));
    assert_eq!(observe(7_000, 8, None, &[]), Err(Wait::Leader(topic(), 0)));
    assert_eq!(observe(7_000, 8, Some(7), &[]), Err(Wait::Lag(topic(), 0)));
    assert_eq!(observe(7_000, 8, Some(8), &[]), Ok(0));
    assert_eq!(observe(11_000, 8, Some(8), &[4]), Ok(1));
}

#[test]
fn compaction_is_no_difference_but_a_missed_tombstone_is() {
    let log = [("a", Some("1")), ("b", Some("1")), ("a", Some("2")), ("b", None), ("c", Some("1"))];
    let side = |kept: &'static [usize], by_record: bool| {
        move |from| {
            let batches: Vec<_> =
                kept.iter().map(|at| batch(*at as i64, 0, &log[*at..=*at])).collect();
            let page = Page::of(joined(&batches), from, by_record.then(Vec::new))?;
            Ok::<_, Malformed>(Page { next: Offset(5), ..page })
        }
    };
    let first_below = |end, source, copy, by_record| {
        let [source, copy] = [source, copy].map(|kept| (side(kept, by_record), Offset(5)));
        let outcome = compare(Offset(0)..Offset(end), source, copy);
        outcome.unwrap().first_difference.map(|offset| offset.0)
    };
    // A record past the compared offsets explains only what its own side lacks.
    assert_eq!(first_below(2, &[0, 1], &[1, 2], true), None);
    assert_eq!(first_below(2, &[1, 2], &[0, 1], true), None);
    assert_eq!(first_below(2, &[0, 1, 2], &[1], true), Some(0));
    let first = |source, copy, by_record| first_below(5, source, copy, by_record);
    assert_eq!(first(&[0, 1, 2, 3, 4], &[0, 1, 2, 3, 4], false), None);
    assert_eq!(first(&[0, 1, 2, 3, 4], &[0, 1, 3, 4], false), Some(2));
    assert_eq!(first(&[2, 4], &[0, 1, 2, 3, 4], true), None);
    assert_eq!(first(&[2, 4], &[0, 1, 2, 4], true), Some(1));
    assert_eq!(first(&[2, 4], &[2], true), Some(4));
}
