//! Leads the cut-overs of a mirror, on the keeper. `gofka_mirror::cut_over` lists their steps.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use gofka_client::Client;
use gofka_core::ids::ProducerId;
use gofka_mirror::cut_over::{Drain, Ends, Wait, copied_ends};
use gofka_mirror::{Change, CutOver, MirrorState, State};
use gofka_node::log;
use gofka_raft::MetadataImage;
use kafka_protocol::messages::ListTransactionsRequest;
use tokio::time::{sleep, timeout};
use tokio_util::sync::DropGuard;

use super::group_offsets::{CopiedShareGroups, Wanted};
use super::problem::Problem;
use super::run::{Run, keeper_of};
use super::source::{LATEST, offsets};
use super::{group_commits, keeper, status};

const POLL: Duration = Duration::from_millis(50);
/// The pause while the source is not ready, or fails.
const SLOW_POLL: Duration = Duration::from_millis(200);
/// How long a forced cut-over tries to copy the groups.
const FORCED_GROUPS_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs a task for each cut-over in its first step, so that none waits for another one's source.
pub(super) async fn run(run: Arc<Run>) {
    let mut images = run.options.controller.subscribe();
    let mut draining: BTreeMap<CutOver, DropGuard> = BTreeMap::new();
    loop {
        let image = images.borrow_and_update().clone();
        let is_keeper = keeper_of(&image) == Some(run.node());
        let current = if is_keeper { cut_overs(&run, &image) } else { BTreeSet::new() };
        draining.retain(|cut_over, _| current.contains(cut_over));
        for cut_over in current {
            draining.entry(cut_over).or_insert_with(|| {
                let stop = run.stop.child_token();
                run.spawn(&stop, drain(run.clone(), cut_over));
                stop.drop_guard()
            });
        }
        let sealing = names(&run, &image, |state| is_keeper && matches!(state, State::Sealing(_)));
        if !sealing.is_empty() {
            open(&run, &sealing).await;
            sleep(POLL / 5).await;
        } else if images.changed().await.is_err() {
            return;
        }
    }
}

fn cut_overs(run: &Run, image: &MetadataImage) -> BTreeSet<CutOver> {
    let mut found = BTreeSet::new();
    if let Some(MirrorState::Stopping(it)) = image.mirrors.get(&run.name).map(|it| it.mirror.state)
    {
        found.insert(it);
    }
    for (_, topic) in image.mirrored_topics(&run.name) {
        if let State::Draining(it) = topic.state {
            found.insert(it);
        }
    }
    found
}

fn names(run: &Run, image: &MetadataImage, wants: impl Fn(&State) -> bool) -> Vec<String> {
    let topics = image.mirrored_topics(&run.name).filter(|(_, it)| wants(&it.state));
    topics.map(|(topic, _)| topic.name.to_string()).collect()
}

fn set_wait(run: &Run, topics: &[String], why: Option<&str>) {
    let mut kept = run.kept.lock();
    for topic in topics {
        kept.topics.entry(topic.clone()).or_default().waits_for = why.map(str::to_owned);
    }
}

/// Lets those of the `sealing` topics accept writes whose seals are committed.
async fn open(run: &Run, sealing: &[String]) {
    set_wait(run, sealing, Some("the replicas here have not committed the end of the copy yet"));
    let (mut reports, _) = status::collect(run, sealing).await;
    reports.retain(|_, all| all.iter().all(|it| it.as_ref().is_some_and(|it| it.is_sealed)));
    let ends = copied_ends(&reports).expect("each partition has a report");
    let sealed: Vec<_> = reports.into_keys().collect();
    if !sealed.is_empty() && run.change(Change::Open(ends)).await.is_ok() {
        set_wait(run, &sealed, None);
        for topic in sealed {
            log::info!(mirror = run.name, topic, "the cut-over has finished; accepting writes");
        }
    }
}

/// Ends when the cut-over leaves its first step.
async fn drain(run: Arc<Run>, cut_over: CutOver) {
    let mut attempt = Attempt {
        run: &run,
        cut_over,
        drain: Drain::default(),
        client: None,
        share_groups: CopiedShareGroups::default(),
    };
    loop {
        let result = if cut_over.is_forced { attempt.force().await } else { attempt.drain().await };
        let (why, pause) = match result {
            Ok(Err(wait @ Wait::Quiet(_))) => (wait.to_string(), POLL),
            Ok(Err(wait)) => (wait.to_string(), SLOW_POLL / 2),
            Ok(Ok(())) => return,
            Err(problem) => {
                // What the source has received meanwhile is unknown.
                attempt.drain = Drain::default();
                (problem.0, SLOW_POLL)
            }
        };
        set_wait(&run, &attempt.topics(), Some(&why));
        sleep(pause).await;
    }
}

struct Attempt<'a> {
    run: &'a Run,
    cut_over: CutOver,
    drain: Drain,
    client: Option<Client>,
    share_groups: CopiedShareGroups,
}

/// The topics of `cut_over`.
fn topics_of(run: &Run, cut_over: CutOver) -> Vec<String> {
    names(run, &run.image(), |state| *state == State::Draining(cut_over))
}

impl Attempt<'_> {
    fn topics(&self) -> Vec<String> {
        topics_of(self.run, self.cut_over)
    }

    async fn force(&mut self) -> Result<Result<(), Wait>, Problem> {
        let (run, names) = (self.run, self.topics().into_iter().collect::<BTreeSet<_>>());
        let wanted =
            Wanted { topics: &names, is_stable: false, share_groups: Some(&self.share_groups) };
        let copy = async { group_commits::copy(run, &mut run.connect(None).await?, &wanted).await };
        if !names.is_empty() && !matches!(timeout(FORCED_GROUPS_TIMEOUT, copy).await, Ok(Ok(_))) {
            log::warn!(mirror = run.name, "a forced cut-over keeps the groups of the last copy");
        }
        match copied_ends(&status::collect(run, &self.topics()).await.0) {
            Ok(ends) => run.change(Change::Seal(self.cut_over, ends)).await.map(|_| Ok(())),
            Err(wait) => Ok(Err(wait)),
        }
    }

    async fn drain(&mut self) -> Result<Result<(), Wait>, Problem> {
        let (run, topics) = (self.run, self.topics());
        let mut client = run.connect(self.client.take()).await?;
        let ends = source_ends(run, &mut client, &topics).await?;
        let (reports, _) = status::collect(run, &topics).await;
        let now = run.options.clock.monotonic();
        let mut result = self.drain.observe(self.cut_over, (&ends, &reports), now);
        if let Ok(open) = &result
            && !are_ongoing(&mut client, open.clone()).await?
        {
            result = Err(Wait::Transaction);
        }
        if result.is_ok() {
            keeper::follow_metadata(run, &mut client, &mut Vec::new()).await?;
            let names = topics.iter().cloned().collect();
            let wanted =
                Wanted { topics: &names, is_stable: true, share_groups: Some(&self.share_groups) };
            group_commits::copy(run, &mut client, &wanted).await?;
            if source_ends(run, &mut client, &self.topics()).await? == ends {
                return run.change(Change::Seal(self.cut_over, ends)).await.map(|_| Ok(()));
            }
        }
        self.client = Some(client);
        Ok(Err(result.err().unwrap_or(Wait::Quiet(Duration::from_millis(self.cut_over.quiet_ms)))))
    }
}

async fn source_ends(run: &Run, client: &mut Client, topics: &[String]) -> Result<Ends, Problem> {
    let found = run.metadata(client, Some(topics.to_vec())).await?.topics;
    let ends = offsets(client, &found, LATEST).await?;
    match topics.iter().find(|topic| !ends.contains_key(*topic)) {
        Some(topic) => Err(Problem(format!("the source does not report the end of {topic}"))),
        None => Ok(ends),
    }
}

/// Whether the source's coordinators confirm that none of these producers has asked to commit. If
/// they cannot tell, the cut-over waits until the source ends the transactions.
async fn are_ongoing(client: &mut Client, mut open: BTreeSet<ProducerId>) -> Result<bool, Problem> {
    if !open.is_empty() && client.any().supports::<ListTransactionsRequest>(0) {
        let ids = open.iter().map(|id| id.0.into()).collect();
        let request = ListTransactionsRequest::default().with_producer_id_filters(ids);
        for broker in client.ids().await? {
            for it in client.node(broker).await?.send(0, &request).await?.transaction_states {
                if &*it.transaction_state == "Ongoing" {
                    open.remove(&ProducerId(it.producer_id.0));
                }
            }
        }
    }
    Ok(open.is_empty())
}
