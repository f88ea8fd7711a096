//! Waits for a mirror.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use gofka_admin::mirrors::{lag, problem};
use gofka_admin::{Result, clock, fail};
use gofka_client::blocking::{Client, wait};
use gofka_mirror::api::Status;
use gofka_mirror::readiness::Kind;

use super::selection::{Selection, say_notes};
use crate::progress;

const POLL: Duration = Duration::from_millis(50);
/// A wait that takes longer says what it is waiting for.
pub(super) const EXPLAIN_AFTER: Duration = Duration::from_secs(3);
/// A wait ends if no broker can be asked, or the copy has a problem, for this long.
const PATIENCE: Duration = Duration::from_secs(60);

/// Waits until the mirror has seen the source's topics, and each has had no lag once.
pub(super) fn wait_for_copy(selection: &Selection, client: &mut Client) -> Result<Status> {
    let (mut healthy_at, mut reached) = (clock::timer_now(), HashSet::new());
    // Records that arrive meanwhile do not count, and a leader's view may be a moment old.
    let (mut goals, started) = (HashMap::new(), clock::timer_now());
    let mut has_explained = false;
    poll(selection, client, |status| {
        let mut is_done = status.has_followed && started.elapsed() > 4 * POLL;
        let items = status.readiness.by_topic(Kind::Topic);
        for topic in status.topics.iter().filter(|topic| !topic.state.is_final()) {
            if let Some(item) = items.get(topic.name.as_str())
                && (item.is_accepted || item.is_deleted())
            {
                continue;
            }
            if !topic.state.follows() {
                let why = topic.problem().unwrap_or("continue with gofka mirror resume".to_owned());
                return fail!("{} is {}: {why}", topic.name, topic.state.name());
            }
            for index in 0..topic.partitions.len() {
                let (key, (end, source_end)) = ((topic.name.clone(), index), topic.ends(index));
                if let Some(source_end) = source_end.filter(|_| started.elapsed() > 4 * POLL) {
                    goals.entry(key.clone()).or_insert(source_end);
                }
                let is_settled = topic.partitions[index].as_ref().is_some_and(|it| it.is_verified);
                if is_settled && goals.get(&key).is_some_and(|goal| end >= Some(*goal)) {
                    reached.insert(key.clone());
                }
                is_done &= reached.contains(&key);
            }
        }
        if is_done {
            selection.check_matches(&status.topics)?;
        }
        match problem(status).filter(|_| !is_done) {
            Some(why) if healthy_at.elapsed() > PATIENCE => {
                return fail!("the copy is stuck: {why}");
            }
            Some(why) if healthy_at.elapsed() > EXPLAIN_AFTER && !has_explained => {
                has_explained = true;
                say_notes([&format!("the copy is waiting: {why}")]);
            }
            Some(_) => {}
            None => healthy_at = clock::timer_now(),
        }
        Ok(is_done)
    })
}

/// Asks for the status until `is_done`, and shows the lag meanwhile. It outlasts a lost broker.
pub(super) fn poll(
    selection: &Selection,
    client: &mut Client,
    mut is_done: impl FnMut(&Status) -> Result<bool>,
) -> Result<Status> {
    let (mut responded_at, mut most) = (clock::timer_now(), 0);
    progress::count(Some(0));
    loop {
        let asked_at = clock::timer_now();
        match selection.status(client) {
            Ok(status) if is_done(&status)? => return Ok(status),
            Ok(status) => {
                let lag = lag(&status.topics).map_or(most, i64::unsigned_abs);
                (responded_at, most) = (clock::timer_now(), most.max(lag));
                progress::set_count(most - lag, most);
            }
            Err(why) if why.code.is_some() || responded_at.elapsed() > PATIENCE => return Err(why),
            // The next request fails if this does.
            Err(_) => drop(wait(client.reconnect())),
        }
        // A large mirror is asked less often.
        let pause = POLL.max(asked_at.elapsed()).min(20 * POLL);
        wait(async { tokio::time::sleep(pause).await });
    }
}
