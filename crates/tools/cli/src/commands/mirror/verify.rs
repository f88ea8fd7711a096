//! `gofka mirror verify`: reads the copy here, and gets the source's checksums from a broker.

use std::cell::RefCell;
use std::ops::Range;

use gofka_admin::mirrors::request;
use gofka_admin::{List, OffsetSpec, Result, configs, fail, offsets};
use gofka_client::blocking::{Client, wait};
use gofka_core::ids::Offset;
use gofka_mirror::State;
use gofka_mirror::api::{Request, SourcePartition, TopicStatus};
use gofka_mirror::readiness::Kind;
use gofka_mirror::verify::{Outcome, Page, compare};

use super::check;
use super::selection::Selection;
use crate::{Output, Stop, progress, say};

/// Each attempt waits for half a second, as for a download from tiered storage.
const ATTEMPTS_MAX: usize = 60;

pub(super) fn run(client: &mut Client, selection: &Selection, output: Output) -> Result<(), Stop> {
    let readiness = check::check(client, selection)?;
    check::say_findings(&readiness, check::is_behind);
    let verdict = check::require_no_failure(selection, &readiness);
    let mut topics = selection.status(client)?.topics;
    if verdict.is_ok() {
        selection.check_matches(&topics)?;
        if topics.is_empty() {
            return Err(
                "there is no topic to verify; gofka mirror describe lists the topics".into()
            );
        }
    }
    let mut items = readiness.by_topic(Kind::Topic);
    items.append(&mut readiness.by_topic(Kind::LeftBehind));
    topics.retain(|topic| {
        let is_comparable = items.get(topic.name.as_str()).is_none_or(|item| item.is_comparable);
        if !is_comparable {
            say(&format!(
                "gofka: {} is not compared, because its original cannot be read",
                topic.name
            ));
        }
        is_comparable
    });
    let mut list = List::new(&[
        "topic",
        "partition",
        "start",
        "end",
        "equal",
        "different",
        "first_difference",
        "lag",
    ]);
    let mut differing = 0;
    for topic in progress::over("topics", &topics) {
        differing += verify_topic(client, &selection.name, topic, &mut list)?;
    }
    output.print(&list)?;
    if differing > 0 {
        return fail!(
            "{differing} partitions differ from the source. Before the cut-over, delete the topic \
             here to copy it again"
        );
    }
    Ok(verdict?)
}

/// Returns the number of partitions that differ.
fn verify_topic(
    client: &mut Client,
    mirror: &str,
    topic: &TopicStatus,
    list: &mut List,
) -> Result<usize> {
    let metadata = client.topics(Some(std::slice::from_ref(&topic.name)))?;
    let settings = configs::settings(client, &configs::Resource::topic(&topic.name))?;
    let policy = settings.into_iter().find(|(name, ..)| name == "cleanup.policy");
    let by_record = policy.and_then(|(_, value, _)| value).is_some_and(|it| it.contains("compact"));
    let starts = offsets::resolve(client, &metadata, OffsetSpec::Beginning)?;
    let ends = offsets::resolve(client, &metadata, OffsetSpec::End)?;
    let stable = if by_record { offsets::stable(client, &metadata)? } else { ends.clone() };
    let mut differing = 0;
    for it in metadata.iter().flat_map(|it| &it.partitions) {
        let (name, index) = ((topic.name.clone(), it.partition_index), it.partition_index);
        let end = match &topic.state {
            State::Stopped(ends) => ends.get(index as usize).copied(),
            State::Sealing(_) => {
                let end = topic.ends(index as usize).0;
                Some(end.ok_or_else(|| format!("{}-{index} has no leader here", topic.name))?)
            }
            _ => Some(Offset(ends[&name])),
        };
        let Some(end) = end else { continue };
        let partition =
            SourcePartition { mirror: mirror.to_owned(), topic: name.0.clone(), index, by_record };
        let source: Range<Offset> = request(client.any(), &Request::Offsets(partition.clone()))?;
        let start = source.start.max(Offset(starts[&name]));
        let offsets = start..end.min(source.end).min(Offset(stable[&name])).max(start);
        if start > source.start {
            say(&format!(
                "gofka: {}-{index} is not compared from offset {} to {start}, because retention or \
                 gofka topic trim has deleted those records here",
                topic.name, source.start
            ));
        }
        let log_ends = (source.end, Offset(stable[&name]));
        let mut outcome =
            compare_partition(client, (&partition, it.leader_id.0), offsets.clone(), log_ends)?;
        if end > source.end {
            outcome.different += 1;
            outcome.first_difference.get_or_insert(source.end);
        }
        differing += usize::from(outcome.different > 0);
        list.push([
            name.0.into(),
            index.into(),
            offsets.start.0.into(),
            offsets.end.0.into(),
            outcome.equal.into(),
            outcome.different.into(),
            outcome.first_difference.map(|offset| offset.0).into(),
            (source.end.0 - end.0).max(0).into(),
        ]);
    }
    list_uncopied(topic, list);
    Ok(differing)
}

/// Adds the partitions that the source has got after the cut-over.
fn list_uncopied(topic: &TopicStatus, list: &mut List) {
    let State::Stopped(ends) = &topic.state else { return };
    for index in ends.len()..topic.partitions.len() {
        let (name, lag) = (topic.name.as_str().into(), topic.lag_of(index).into());
        let no_difference = None::<i64>.into();
        list.push([name, index.into(), 0.into(), 0.into(), 0.into(), 0.into(), no_difference, lag]);
    }
}

fn compare_partition(
    client: &mut Client,
    (partition, leader): (&SourcePartition, i32),
    offsets: Range<Offset>,
    (source_end, copy_end): (Offset, Offset),
) -> Result<Outcome> {
    let (client, name) = (RefCell::new(client), (partition.topic.clone(), partition.index));
    let source = |from| request(client.borrow_mut().any(), &Request::Page(partition.clone(), from));
    let copy = |from: Offset| {
        let mut client = client.borrow_mut();
        let fetched = wait(client.node(leader)?.fetch_one(&name, from.0, partition.by_record))?;
        Page::of(fetched.records, from, fetched.aborted)
            .map_err(|why| format!("offset {from}: {why}").into())
    };
    let outcome = compare(
        offsets,
        (|from| advance(from, source), source_end),
        (|from| advance(from, copy), copy_end),
    );
    outcome.map_err(|why| why.after(format_args!("cannot verify {}-{}: ", name.0, name.1)))
}

fn advance(from: Offset, read: impl Fn(Offset) -> Result<Page>) -> Result<Page> {
    for _ in 0..ATTEMPTS_MAX {
        let page = read(from)?;
        if page.next > from {
            return Ok(page);
        }
    }
    fail!("a broker returns no records at offset {from}")
}
