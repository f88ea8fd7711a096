//! Reads the source's side for `gofka mirror verify`. The command cannot do that itself, because
//! only the brokers have the source's credentials.

use std::ops::Range;
use std::time::Duration;

use gofka_client::Client;
use gofka_core::ids::Offset;
use gofka_mirror::api::SourcePartition;
use gofka_mirror::verify::Page;
use gofka_node::clock::timer_now;
use gofka_node::tasks::blocking;
use tokio::time::sleep;

use super::problem::Problem;
use super::run::Run;
use super::source::{EARLIEST, LATEST, list_offsets};

const PAGE_BYTES_MIN: u64 = 1 << 10;
const PAGE_BYTES_MAX: u64 = 4 << 20;
/// The longest pause for `--rate` in one request, which times out after 35 s.
const REQUEST_PAUSE_MAX: Duration = Duration::from_secs(20);
/// The longest pause before one page. The command asks for a page at most 60 times.
const PAGE_PAUSE_MAX: Duration = REQUEST_PAUSE_MAX.saturating_mul(45);

/// The client of the last request, if it still works, and the leader of `partition`.
async fn locate(run: &Run, partition: &SourcePartition) -> Result<(Client, i32), Problem> {
    let SourcePartition { topic, index, .. } = partition;
    if !run.image().mirrors.get(&run.name).is_some_and(|it| it.topics.contains_key(topic)) {
        return Err(Problem(format!("{topic} is not a topic of the mirror")));
    }
    let mut idle = run.idle_client.lock().take();
    loop {
        let is_new = idle.is_none();
        let mut client = run.connect(idle.take()).await?;
        let topics = match run.metadata(&mut client, Some(vec![topic.clone()])).await {
            Err(_) if !is_new => continue,
            response => response?.topics,
        };
        let found =
            topics.iter().flat_map(|it| &it.partitions).find(|it| it.partition_index == *index);
        let leader = found.map(|it| it.leader_id.0).filter(|leader| *leader >= 0);
        let missing = || Problem(format!("the source has no leader for {topic}-{index}"));
        return Ok((client, leader.ok_or_else(missing)?));
    }
}

pub(super) async fn offsets(
    run: &Run,
    partition: &SourcePartition,
) -> Result<Range<Offset>, Problem> {
    let (mut client, leader) = locate(run, partition).await?;
    let (connection, name) =
        (client.node(leader).await?, [(partition.topic.clone(), partition.index)]);
    let start = list_offsets(connection, &name, EARLIEST).await?.into_values().next();
    let end = list_offsets(connection, &name, LATEST).await?.into_values().next();
    *run.idle_client.lock() = Some(client);
    let unknown =
        || Problem(format!("the source does not report the offsets of {}", partition.topic));
    start.zip(end).map(|(start, end)| start..end).ok_or_else(unknown)
}

/// The page is empty if `--rate` allows none yet. The command then asks again.
pub(super) async fn page(
    run: &Run,
    partition: &SourcePartition,
    from: Offset,
) -> Result<Page, Problem> {
    let pause = run.rate.lock().pause_before_page(timer_now());
    if pause > PAGE_PAUSE_MAX {
        return Err(Problem(format!(
            "the mirror's rate allows the next read only in {} minutes; raise it with gofka mirror \
             alter {} --rate",
            pause.as_secs() / 60,
            run.name
        )));
    }
    sleep(pause.min(REQUEST_PAUSE_MAX)).await;
    if pause > REQUEST_PAUSE_MAX {
        return Ok(Page { digests: Vec::new(), next: from });
    }
    let sent = timer_now();
    let rate = run.definition.rate;
    // Small pages keep the rate even, and the pauses of the fetchers short.
    let bytes_max = (rate.unwrap_or(u64::MAX) / 4).clamp(PAGE_BYTES_MIN, PAGE_BYTES_MAX) as i32;
    let (mut client, leader) = locate(run, partition).await?;
    let name = (partition.topic.clone(), partition.index);
    let connection = client.node(leader).await?;
    let fetched = connection.fetch_up_to(&name, from.0, partition.by_record, bytes_max).await?;
    run.rate.lock().count_page(fetched.records.len(), rate, sent);
    *run.idle_client.lock() = Some(client);
    let page = blocking(move || Page::of(fetched.records, from, fetched.aborted)).await;
    page.map_err(|why| Problem(format!("the source's records at offset {from} are corrupt: {why}")))
}
