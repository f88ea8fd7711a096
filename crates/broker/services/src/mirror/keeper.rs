//! Follows the source's topics, settings, groups, ACLs and quotas, on one broker of the cluster.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use gofka_client::{Client, name_of};
use gofka_node::log;
use gofka_raft::MetadataImage;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use tokio::time::timeout;

use super::group_offsets::Wanted;
use super::problem::Problem;
use super::run::{KeeperReport, Run, keeper_of};
use super::source::{LATEST, offsets};
use super::{access, group_commits, topics};

const INTERVAL: Duration = Duration::from_secs(5);
pub(super) const NOTES_MAX: usize = 200;

pub(super) async fn run(run: Arc<Run>) {
    let (mut images, mut client) = (run.options.controller.subscribe(), None);
    loop {
        let image = images.borrow_and_update().clone();
        if keeper_of(&image) == Some(run.node()) {
            let mut notes = Vec::new();
            let result = round(&run, client.take(), &mut notes).await;
            record(&run, result.as_ref().err(), notes);
            client = result.ok();
        } else {
            (client, *run.kept.lock()) = (None, KeeperReport::default());
        }
        // A command, or a new topic, has its effect at once.
        let mirror =
            |image: &MetadataImage| image.mirrors.get(&run.name).map(|it| Arc::as_ptr(it).addr());
        let has_changed = |new: &Arc<MetadataImage>| {
            mirror(new) != mirror(&image) || keeper_of(new) != keeper_of(&image)
        };
        if timeout(INTERVAL, images.wait_for(has_changed)).await.is_ok_and(|it| it.is_err()) {
            return;
        }
    }
}

/// Logs what is new.
fn record(run: &Run, problem: Option<&Problem>, mut notes: Vec<String>) {
    let (mut kept, mirror) = (run.kept.lock(), &run.name);
    match (problem, &kept.problem) {
        (Some(why), None) => {
            log::warn!(mirror, why = why.0, "cannot follow the source; retrying");
        }
        (None, Some(_)) => log::info!(mirror, "following the source again"),
        _ => {}
    }
    kept.problem = problem.map(|why| why.0.clone());
    if problem.is_none() || !notes.is_empty() {
        notes.truncate(NOTES_MAX);
        for note in notes.iter().filter(|note| !kept.notes.contains(note)) {
            log::info!(mirror, note, "the mirror leaves something out");
        }
        kept.notes = notes;
    }
}

async fn round(
    run: &Run,
    idle: Option<Client>,
    notes: &mut Vec<String>,
) -> Result<Client, Problem> {
    notes.extend(run.change_if_new(gofka_mirror::Change::Upgrade).await.err().map(|why| why.0));
    let mut client = run.connect(idle).await?;
    let mut topics = follow_metadata(run, &mut client, notes).await?;
    let image = run.image();
    run.kept.lock().followed_at.get_or_insert(image.offset);
    let followed = image.mirrored_topics(&run.name).filter(|(_, it)| it.state.follows());
    let followed: BTreeSet<_> = followed.map(|(topic, _)| topic.name.to_string()).collect();
    let wanted = Wanted { topics: &followed, is_stable: false, share_groups: None };
    notes.extend(group_commits::copy(run, &mut client, &wanted).await?);
    let Some(mirror) = image.mirrors.get(&run.name) else { return Ok(client) };
    topics.retain(|it| mirror.topics.contains_key(name_of(it)) && !followed.contains(name_of(it)));
    let mut ends = offsets(&mut client, &topics, LATEST).await?;
    let mut kept = run.kept.lock();
    for name in mirror.topics.keys() {
        let seen = kept.topics.entry(name.clone()).or_default();
        seen.source_ends = ends.remove(name);
        if !followed.contains(name) {
            seen.active_groups.clear();
        }
    }
    drop(kept);
    Ok(client)
}

/// Follows the topics, ACLs and quotas. Returns the source's topics.
pub(super) async fn follow_metadata(
    run: &Run,
    client: &mut Client,
    notes: &mut Vec<String>,
) -> Result<Vec<MetadataResponseTopic>, Problem> {
    let topics = topics::list(run, client, notes).await?;
    topics::follow(run, client, &topics, notes).await?;
    if run.image().mirrors.get(&run.name).is_some_and(|it| it.mirror.state.follows()) {
        access::follow(run, client, notes).await?;
    }
    Ok(topics)
}
