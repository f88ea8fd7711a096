//! Sends Gofka's requests about mirrors, in a tagged field of DescribeCluster, and lists the
//! responses.

use std::time::Duration;

use gofka_auth::authorizer::Operation;
use gofka_client::Connection;
use gofka_client::blocking::wait;
use gofka_core::error::ErrorCode;
use gofka_mirror::State;
use gofka_mirror::advice::shell_word;
use gofka_mirror::api::{MIRROR, Request, Response, Status, TopicStatus};
use gofka_mirror::readiness::{Item, Readiness, Verdict};
use kafka_protocol::messages::DescribeClusterRequest;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{Error, List, Result, check_operation, clock};

const CHECK_PATIENCE: Duration = Duration::from_secs(5);
const CHECK_PAUSE: Duration = Duration::from_millis(200);

/// `None` if the broker is not Gofka 0.4.0 or later.
pub fn try_request<T: DeserializeOwned>(
    to: &mut Connection,
    request: &Request,
) -> Result<Option<T>> {
    if !to.supports::<DescribeClusterRequest>(0) {
        return Ok(None);
    }
    let json = serde_json::to_vec(request).expect("names and numbers");
    let carrier = DescribeClusterRequest::default().with_unknown_tagged_field(MIRROR, json.into());
    let response = to.call(0, &carrier)?;
    let Some(json) = response.unknown_tagged_fields.get(&MIRROR) else { return Ok(None) };
    let response: Response<T> = serde_json::from_slice(json)
        .map_err(|_| format!("cannot parse the response from {}", to.address()))?;
    let error = match response {
        Ok(response) => return Ok(Some(response)),
        Err(error) => error,
    };
    match error.message {
        Some(message) if error.code != ErrorCode::ClusterAuthorizationFailed => {
            // It may repeat what the source has sent.
            let message = message.replace(char::is_control, " ");
            Err(Error { code: Some(error.code), message })
        }
        _ => {
            let operation =
                if request.only_reads() { Operation::Describe } else { Operation::Alter };
            check_operation(operation, "mirrors", error.code.code(), None).map(|()| None)
        }
    }
}

pub fn request<T: DeserializeOwned>(to: &mut Connection, request: &Request) -> Result<T> {
    try_request(to, request)?.ok_or_else(|| {
        let address = to.address();
        format!("the broker at {address} has no mirrors; -b must be Gofka 0.4.0 or later").into()
    })
}

/// The state of all mirrors.
pub fn describe(to: &mut Connection) -> Result<Vec<Status>> {
    request(to, &Request::Describe(None))
}

fn seconds(ms: Option<u64>) -> Value {
    ms.map(|ms| ms / 1_000).into()
}

/// The first thing that an operator has to know about a mirror.
pub fn problem(mirror: &Status) -> Option<String> {
    let of_topic = |it: &TopicStatus| Some(format!("{}: {}", it.name, it.problem()?));
    let missing = mirror.topics.iter().filter(|topic| topic.missing.is_some());
    mirror.problem.clone().or_else(|| missing.chain(&mirror.topics).find_map(of_topic))
}

/// Checks the mirror against its source now; see [`Request::Check`].
pub fn check_once(to: &mut Connection, mirror: &str, is_urgent: bool) -> Result<Readiness> {
    match request(to, &Request::Check { mirror: mirror.to_owned(), is_urgent }) {
        Err(error) if error.code == Some(ErrorCode::InvalidRequest) => {
            Ok(Readiness::before_upgrade())
        }
        result => result,
    }
}

/// Repeats the check for a few seconds while an item cannot be checked
/// for a reason that may pass, such as a leader election.
pub fn check(to: &mut Connection, mirror: &str) -> Result<Readiness> {
    let started = clock::timer_now();
    loop {
        let readiness = check_once(to, mirror, false)?;
        let mut failures = readiness.items.iter().filter(|item| item.is_failure());
        let may_pass = failures.any(|item| item.is_temporary && item.verdict == Verdict::Unchecked);
        if !may_pass || started.elapsed() > CHECK_PATIENCE {
            return Ok(readiness);
        }
        wait(async { tokio::time::sleep(CHECK_PAUSE).await });
    }
}

/// A sentence for each pending cut-over, and for the last one if it was cancelled.
pub fn cut_over_notes(mirror: &Status) -> Vec<String> {
    let mut notes = Vec::new();
    for pending in &mirror.pending {
        let name = &mirror.name;
        let (topics, flag) = match &pending.topics {
            Some(topics) => {
                (topics.to_string(), format!(" --topics={}", shell_word(&topics.to_string())))
            }
            None => ("all topics".to_owned(), String::new()),
        };
        let seconds = pending.deadline.0.saturating_sub(clock::now().0).max(0) / 1_000;
        notes.push(format!(
            "a cut-over of {topics} is pending for up to {seconds} s more. To cancel it, run: \
             gofka mirror stop {name}{flag} --cancel"
        ));
    }
    notes.extend(
        mirror.cancelled.iter().map(|why| format!("the last cut-over was cancelled: {why}")),
    );
    notes
}

pub fn item_list<'a>(items: impl IntoIterator<Item = &'a Item>) -> List {
    let mut list = List::new(&["item", "state", "detail"]);
    for item in items {
        let texts = [&item.detail].into_iter().chain(&item.warnings);
        let texts: Vec<_> = texts.filter(|text| !text.is_empty()).map(String::as_str).collect();
        let detail = (!texts.is_empty()).then(|| texts.join("; "));
        list.push([item.key().into(), item.state().into(), detail.into()]);
    }
    list
}

/// The records that only the source has, without the topics past their cut-over.
pub fn lag(topics: &[TopicStatus]) -> Option<i64> {
    let mut copies = topics.iter().filter(|topic| !topic.state.is_final());
    copies.try_fold(0_i64, |sum, topic| Some(sum.saturating_add(topic.lag()?)))
}

pub fn mirror_list(mirrors: &[Status]) -> List {
    let mut list = List::new(&[
        "mirror",
        "source",
        "state",
        "patterns",
        "topics",
        "lag",
        "lag_seconds",
        "error",
    ]);
    for it in mirrors {
        let stopping = it.topics.iter().find(|topic| matches!(topic.state, State::Draining(_)));
        let failure = it.readiness.items.iter().find(|item| item.is_failure());
        list.push([
            it.name.as_str().into(),
            it.source.as_str().into(),
            stopping.map_or(it.state.name(), |topic| topic.state.name()).into(),
            it.patterns.to_string().into(),
            it.topics.len().into(),
            lag(&it.topics).into(),
            seconds(it.topics.iter().filter_map(TopicStatus::lag_ms).max()),
            problem(it).or(failure.map(Item::to_string)).into(),
        ]);
    }
    list
}

pub fn topic_list(topics: &[TopicStatus]) -> List {
    let mut list =
        List::new(&["topic", "state", "partitions", "lag", "lag_seconds", "missed", "detail"]);
    for it in topics {
        let is_stopping = matches!(it.state, State::Draining(_) | State::Sealing(_));
        list.push([
            it.name.as_str().into(),
            it.state.name().into(),
            it.partitions.len().into(),
            it.lag().into(),
            seconds(it.lag_ms()),
            it.partitions.iter().flatten().map(|report| report.missed).sum::<i64>().into(),
            it.problem().or(it.seen.waits_for.clone().filter(|_| is_stopping)).into(),
        ]);
    }
    list
}

pub fn partition_list(topics: &[TopicStatus]) -> List {
    let mut list = List::new(&[
        "topic",
        "partition",
        "state",
        "source_end",
        "end",
        "lag",
        "lag_seconds",
        "error",
    ]);
    for topic in topics {
        for (index, report) in topic.partitions.iter().enumerate() {
            let (report, (end, source_end)) = (report.as_ref(), topic.ends(index));
            list.push([
                topic.name.as_str().into(),
                index.into(),
                topic.state.name().into(),
                source_end.map(|offset| offset.0).into(),
                end.map(|offset| offset.0).into(),
                topic.lag_of(index).into(),
                seconds(report.filter(|_| topic.state.follows()).map(|it| it.lag_ms)),
                report.and_then(|it| it.problem.clone()).into(),
            ]);
        }
    }
    list
}
