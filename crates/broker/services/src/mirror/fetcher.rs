//! Fetches from one of the source's brokers as a consumer, and appends the batches unchanged.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_client::explanations::explained;
use gofka_client::{Config, Connection, Error, topic};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, TopicName};
use gofka_mirror::Change;
use gofka_mirror::copy::Refusal;
use gofka_node::clock::timer_now;
use gofka_node::log;
use gofka_node::tasks::blocking;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{FetchResponse, OffsetForLeaderEpochRequest};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, sleep_until, timeout_at};

use super::copy::{Outcome, PartitionCopy};
use super::fetch_request::{Assignment, EPOCHS_SINCE, Key, Session};
use super::oversized::Oversized;
use super::problem::Problem;
use super::run::Run;
use super::source::{EARLIEST, LATEST, list_offsets};

const SHORT_DELAY: Duration = Duration::from_millis(100);
const LONG_DELAY: Duration = Duration::from_secs(1);
/// A source that responds at once without records is asked no more often.
const EMPTY_ROUND: Duration = Duration::from_millis(10);

/// The growing pause after failures.
pub(super) struct Backoff(Duration);

impl Default for Backoff {
    fn default() -> Self {
        Self(SHORT_DELAY)
    }
}

impl Backoff {
    pub(super) async fn wait(&mut self) {
        sleep(self.0).await;
        self.0 = (self.0 * 2).min(Duration::from_secs(3));
    }
}

pub(super) async fn run(
    run: Arc<Run>,
    broker: i32,
    mut assignments: watch::Receiver<Arc<Assignment>>,
    stale: Arc<Notify>,
) {
    let mut backoff = Backoff::default();
    let mut oversized = Oversized::new(&run, broker);
    // The lag includes the time for which a request to a frozen source has waited.
    let mut responded_at = run.now();
    loop {
        let fetched = async {
            let response_bytes_max = run.definition.memory as usize;
            let client = run.connect_with(Config { response_bytes_max, ..run.client_config()? });
            let connection = client.await?.into_node(broker).await?;
            let session = Session::new(assignments.borrow().clone(), &connection, None);
            let (uncommitted, untrimmed) = Default::default();
            let (run, stale) = (&*run, &*stale);
            let mut fetcher = Fetcher { run, stale, connection, session, uncommitted, untrimmed };
            loop {
                let assignment = assignments.borrow_and_update().clone();
                fetcher.begin(oversized.exclude_from(&assignment)).await?;
                while !oversized.retry(&assignment).await? {
                    match fetcher.round(&assignments).await? {
                        Round::Done => {
                            backoff = Backoff::default();
                            responded_at = run.now();
                        }
                        Round::Reassigned => break,
                        Round::TooLarge => return oversized.find(&assignment).await,
                    }
                }
            }
        };
        let Err(why) = fetched.await else { continue };
        for it in assignments.borrow().partitions.values() {
            it.copy.progress.lock().set_problem(why.0.clone(), responded_at);
        }
        stale.notify_one();
        backoff.wait().await;
    }
}

/// How one fetch has ended.
enum Round {
    Done,
    Reassigned,
    /// The response was above the memory limit, and the connection is lost.
    TooLarge,
}

struct Fetcher<'a> {
    run: &'a Run,
    stale: &'a Notify,
    connection: Connection,
    session: Session,
    /// What the last round has appended.
    uncommitted: Vec<(Arc<PartitionCopy>, Offset)>,
    /// The partitions that begin before the source's.
    untrimmed: BTreeSet<Key>,
}

impl Fetcher<'_> {
    async fn begin(&mut self, assignment: Arc<Assignment>) -> Result<(), Problem> {
        self.session = Session::new(assignment, &self.connection, Some(&self.session));
        self.untrimmed.clear();
        if self.session.version >= EPOCHS_SINCE {
            return Ok(());
        }
        let diverging = self.compare_epochs().await?;
        self.settle(diverging).await
    }

    /// Asks a broker before Kafka 2.7 where the last epoch of each copy ends (KIP-320).
    async fn compare_epochs(&mut self) -> Result<Vec<(Key, Outcome)>, Problem> {
        let assignment = self.session.assignment.clone();
        let mut request = OffsetForLeaderEpochRequest::default().with_replica_id((-1).into());
        for ((name, index), it) in &assignment.partitions {
            let (_, LeaderEpoch(epoch @ 0..)) = it.copy.position() else { continue };
            let partition = OffsetForLeaderPartition::default().with_partition(*index);
            let named = OffsetForLeaderTopic::default().with_topic(topic(name.as_str()));
            request.topics.push(named.with_partitions(vec![partition.with_leader_epoch(epoch)]));
        }
        if request.topics.is_empty() || !self.connection.supports::<OffsetForLeaderEpochRequest>(2)
        {
            return Ok(Vec::new());
        }
        let mut diverging = Vec::new();
        for topic in self.connection.send(3, &request).await?.topics {
            for found in
                topic.partitions.iter().filter(|it| it.error_code == 0 && it.end_offset >= 0)
            {
                let key = (topic.topic.as_str().into(), found.partition);
                let Some(it) = assignment.partitions.get(&key) else { continue };
                let (offset, epoch) = it.copy.position();
                if found.end_offset < offset.0 || found.leader_epoch < epoch.0 {
                    diverging.push((key, Outcome::Refused(Refusal::Diverging)));
                }
            }
        }
        Ok(diverging)
    }

    /// One fetch.
    async fn round(
        &mut self,
        assignments: &watch::Receiver<Arc<Assignment>>,
    ) -> Result<Round, Problem> {
        let started = timer_now();
        let is_current = || matches!(assignments.has_changed(), Ok(false));
        let Some(request) = self.session.next(!self.untrimmed.is_empty()) else {
            sleep(SHORT_DELAY / 2).await;
            return Ok(if is_current() { Round::Done } else { Round::Reassigned });
        };
        let response = match self.connection.send(self.session.version, &request).await {
            Err(Error::TooLarge(_)) => return Ok(Round::TooLarge),
            response => response?,
        };
        let bytes = record_bytes(&response);
        let resume_at = self.run.rate.lock().count(bytes, self.run.definition.rate, started);
        if !is_current() {
            self.session.responded(response.session_id);
            sleep_until(resume_at).await;
            return Ok(Round::Reassigned);
        }
        let outcomes = self.apply(response).await?;
        let has_appended = outcomes.iter().any(|(_, it)| matches!(it, Outcome::Appended(_)));
        let earlier = std::mem::take(&mut self.uncommitted);
        self.settle(outcomes).await?;
        // Followers that fall far behind would leave the ISR.
        for (copy, end) in earlier {
            let _ =
                timeout_at(started + LONG_DELAY, copy.partition.committed(end, copy.epoch)).await;
        }
        self.trim().await;
        if resume_at > started {
            sleep_until(resume_at).await;
        }
        if !has_appended && started.elapsed() < EMPTY_ROUND {
            sleep(EMPTY_ROUND).await;
        }
        Ok(Round::Done)
    }

    /// Returns the outcome for each partition.
    async fn apply(&mut self, response: FetchResponse) -> Result<Vec<(Key, Outcome)>, Problem> {
        use ErrorCode::{
            FetchSessionIdNotFound, FetchSessionTopicIdError, InvalidFetchSessionEpoch,
        };
        self.session.responded(if response.error_code == 0 { response.session_id } else { 0 });
        if !matches!(
            response.error_code.into(),
            ErrorCode::None
                | FetchSessionIdNotFound
                | FetchSessionTopicIdError
                | InvalidFetchSessionEpoch
        ) {
            return Err(Problem(refusal(response.error_code)));
        }
        let mut parts = Vec::new();
        // A topic that was paused during the request may still be assigned to this fetcher.
        let image = self.run.image();
        let copies = image.mirrors.get(&self.run.name).map(|it| &it.topics);
        let follows = |name: &TopicName| {
            copies.and_then(|copies| copies.get(name.as_str())).is_some_and(|it| it.state.follows())
        };
        for topic in response.responses {
            let Some(name) = self.session.name_of(&topic).filter(follows) else { continue };
            for data in topic.partitions {
                let key = (name.clone(), data.partition_index);
                let Some(it) = self.session.assignment.partitions.get(&key) else { continue };
                parts.push((key, it.copy.clone(), data));
            }
        }
        if parts.is_empty() {
            return Ok(Vec::new());
        }
        let (dirs, now) = (self.run.options.partitions.dirs().clone(), self.run.now());
        let apply = move |(key, copy, data): (Key, Arc<PartitionCopy>, PartitionData)| {
            let source = Offset(data.log_start_offset)..Offset(data.high_watermark);
            let fetched =
                error_of(&data).map_or(Ok((data.records.unwrap_or_default(), source)), Err);
            (key, fetched.map_or_else(|error| error, |fetched| copy.apply(fetched, &dirs, now)))
        };
        Ok(blocking(move || parts.into_iter().map(apply).collect()).await)
    }

    async fn settle(&mut self, mut outcomes: Vec<(Key, Outcome)>) -> Result<(), Problem> {
        self.judge_refusals(&mut outcomes).await?;
        let (run, assignment, mut raises) = (self.run, self.session.assignment.clone(), Vec::new());
        for (key, outcome) in outcomes {
            let copy = &assignment.partitions[&key].copy;
            if copy.start_to_reach().is_some() {
                self.untrimmed.insert(key.clone());
            }
            match outcome {
                Outcome::Unchanged => {}
                Outcome::Refused(_) => self.session.delay(key, Duration::ZERO),
                Outcome::Appended(end) => {
                    self.uncommitted.push((copy.clone(), end));
                    self.session.moved(key);
                }
                Outcome::RaiseEpoch(epoch) => {
                    raises.push((copy.partition.id().0, copy.partition.id().1, epoch));
                    self.session.delay(key, LONG_DELAY);
                }
                Outcome::Moved(why) => {
                    copy.progress.lock().set_problem(why, run.now());
                    self.stale.notify_one();
                    self.session.delay(key, SHORT_DELAY);
                }
                Outcome::Retry(why) => {
                    copy.progress.lock().set_problem(why, run.now());
                    self.session.delay(key, LONG_DELAY);
                }
                Outcome::Failed(failure) => {
                    log::error!(mirror = run.name, topic = %key.0,
                        "the copy has failed: {failure}");
                    run.change(Change::Fail(copy.topic.id, failure)).await?;
                    self.session.delay(key, LONG_DELAY);
                }
            }
        }
        if !raises.is_empty() {
            while run.options.controller.skip_leader_epochs(raises.clone()).await.is_err() {
                sleep(LONG_DELAY).await;
            }
        }
        Ok(())
    }

    /// Compares refused positions with the source's offsets. Those that stay `Refused` have a new
    /// position.
    async fn judge_refusals(&mut self, outcomes: &mut [(Key, Outcome)]) -> Result<(), Problem> {
        let name_of = |key: &Key| (key.0.to_string(), key.1);
        let refused = outcomes.iter().filter(|(_, it)| matches!(it, Outcome::Refused(_)));
        let refused: Vec<_> = refused.map(|(key, _)| name_of(key)).collect();
        if refused.is_empty() {
            return Ok(());
        }
        let starts = list_offsets(&mut self.connection, &refused, EARLIEST).await?;
        let ends = list_offsets(&mut self.connection, &refused, LATEST).await?;
        for (key, outcome) in outcomes {
            let Outcome::Refused(refusal) = *outcome else { continue };
            let Some((start, end)) = starts.get(&name_of(key)).zip(ends.get(&name_of(key))) else {
                *outcome = Outcome::Moved("the source does not report its offsets".to_owned());
                continue;
            };
            let it = &self.session.assignment.partitions[&*key];
            let (before, log) = (it.copy.position(), it.copy.own_log());
            if it.copy.progress.lock().has_diverged(&log, refusal, (*start..*end, it.source_epoch))
            {
                *outcome = Outcome::Failed(it.copy.diverged());
            } else if it.copy.position() == before {
                *outcome = Outcome::Retry(format!("the source refuses offset {}", before.0));
            } else if (Offset(1)..*start).contains(&before.0) {
                log::warn!(mirror = self.run.name, partition = %it.copy.partition.name(),
                    from = %before.0, to = %start,
                    "the source has deleted records before their copy");
            }
        }
        Ok(())
    }

    async fn trim(&mut self) {
        let assignment = self.session.assignment.clone();
        for key in &self.untrimmed {
            assignment.partitions[key].copy.trim(&self.run.options.controller).await;
        }
        self.untrimmed.retain(|key| assignment.partitions[key].copy.start_to_reach().is_some());
    }
}

fn record_bytes(response: &FetchResponse) -> usize {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.filter_map(|data| data.records.as_ref()).map(Bytes::len).sum()
}

fn error_of(data: &PartitionData) -> Option<Outcome> {
    Some(match data.error_code.into() {
        ErrorCode::None if data.diverging_epoch.end_offset < 0 => return None,
        ErrorCode::None => Outcome::Refused(Refusal::Diverging),
        ErrorCode::OffsetOutOfRange => Outcome::Refused(Refusal::OutOfRange),
        ErrorCode::NotLeaderOrFollower
        | ErrorCode::FencedLeaderEpoch
        | ErrorCode::UnknownLeaderEpoch
        | ErrorCode::LeaderNotAvailable
        | ErrorCode::OffsetNotAvailable
        | ErrorCode::KafkaStorageError
        | ErrorCode::UnknownTopicId
        | ErrorCode::UnknownTopicOrPartition => Outcome::Moved(refusal(data.error_code)),
        _ => Outcome::Retry(refusal(data.error_code)),
    })
}

fn refusal(code: i16) -> String {
    format!("the source refuses to be read: {}", explained(code, ""))
}
