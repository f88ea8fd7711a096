//! `gofka mirror stop` and `gofka mirror delete`, and the waits for a mirror.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use clap::Args;
use gofka_admin::mirrors::{lag, problem};
use gofka_admin::{Result, clock, fail};
use gofka_client::blocking::{Client, wait};
use gofka_core::config::units;
use gofka_core::user_messages::short_list;
use gofka_mirror::api::{Status, TopicStatus};
use gofka_mirror::{Command, MirrorState, State};

use super::selection::{Selection, say_notes};
use crate::{Output, Stop, confirm, progress, say};

const POLL: Duration = Duration::from_millis(50);
/// A wait ends if no broker can be asked, or the copy has a problem, for this long.
const PATIENCE: Duration = Duration::from_secs(60);
/// A cut-over that takes longer says what it is waiting for.
const EXPLAIN_AFTER: Duration = Duration::from_secs(3);
const NAMES_SHOWN: usize = 5;

#[derive(Args, Debug)]
pub(crate) struct CutOver {
    #[command(flatten)]
    selection: Selection,
    /// How long the source must receive no records
    #[arg(long, value_name = "TIME", value_parser = units::duration, default_value = "1s")]
    quiet_period: Duration,
    /// Do not wait for the source, for example because it is lost; what is not copied stays behind
    #[arg(long)]
    force: bool,
    /// Do not ask for confirmation; required when there is no terminal
    #[arg(short, long)]
    yes: bool,
    /// Wait until the topics accept writes
    #[arg(long)]
    wait: bool,
}

#[derive(Args, Debug)]
pub(crate) struct Delete {
    /// The name of the mirror
    name: String,
    /// Delete the topics that have had no cut-over
    #[arg(long = "delete-topics")]
    with_topics: bool,
    /// Do not ask for confirmation; required when there is no terminal
    #[arg(short, long)]
    yes: bool,
}

fn names(topics: &[TopicStatus]) -> String {
    short_list(topics.iter().map(|topic| &topic.name), NAMES_SHOWN)
}

impl CutOver {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        self.cut_over(client)?;
        self.selection.print(client, output)
    }

    fn cut_over(&self, client: &mut Client) -> Result<(), Stop> {
        let Status { mut topics, notes, .. } = self.selection.status(client)?;
        topics.retain(|topic| !topic.state.is_final());
        say_notes(&notes);
        if !topics.is_empty() {
            self.confirm(&topics)?;
        }
        let cut_over = gofka_mirror::CutOver {
            id: RandomState::new().hash_one(0),
            quiet_ms: self.quiet_period.as_millis() as u64,
            is_forced: self.force,
        };
        let topics =
            self.selection.send(client, Command::Stop(self.selection.patterns(), cut_over))?;
        if self.wait {
            let status = self.wait_for_writes(client, &topics)?;
            say_notes(status.notes.iter().filter(|note| !notes.contains(note)));
        }
        Ok(())
    }

    fn confirm(&self, topics: &[TopicStatus]) -> Result<(), Stop> {
        let active = topics.iter().flat_map(|topic| &topic.seen.active_groups);
        let active: BTreeSet<_> = active.collect();
        if !active.is_empty() {
            say_notes([&format!(
                "these groups had members on the source a moment ago, and will read again here \
                 what they read there after the cut-over: {}",
                short_list(active, NAMES_SHOWN)
            )]);
        }
        if !self.force {
            let names = names(topics);
            let risk =
                format!("the cut-over of {names} cannot be undone, and nothing is copied back");
            return confirm::risk(self.yes, &risk);
        }
        let known =
            lag(topics).map_or("an unknown number of".to_owned(), |lag| format!("at least {lag}"));
        say(&format!(
            "gofka: {known} records of the source are not copied, and will be missing here. A \
             transaction may be committed in some partitions and aborted in others, and groups may \
             read records again"
        ));
        confirm::data_loss(self.yes, &format!("Let {} accept writes now?", names(topics)))
    }

    fn wait_for_writes(&self, client: &mut Client, topics: &[String]) -> Result<Status> {
        let (started, mut told) = (clock::timer_now(), Vec::new());
        let check = |status: &Status| {
            let mut is_done = !self.selection.topics.is_empty()
                || !matches!(status.state, MirrorState::Stopping(_));
            for topic in &status.topics {
                match &topic.state {
                    State::Stopped(_) => continue,
                    State::Failed(why) => {
                        return fail!("the copy of {} has failed: {why}", topic.name);
                    }
                    // A new topic that the patterns match is not part of this cut-over.
                    State::Mirroring | State::Paused if !topics.contains(&topic.name) => continue,
                    State::Mirroring | State::Paused => {
                        let failure = problem(status);
                        let cause = failure.map(|why| format!(": {why}")).unwrap_or_default();
                        return fail!("the cut-over was cancelled{cause}");
                    }
                    State::Draining(_) | State::Sealing(_) => {}
                }
                is_done = false;
                let why = topic.problem().or(topic.seen.waits_for.clone());
                let why =
                    why.filter(|why| started.elapsed() > EXPLAIN_AFTER && !told.contains(why));
                if let Some(why) = why.filter(|_| told.len() < 20) {
                    say_notes([&format!("{} is waiting: {why}", topic.name)]);
                    told.push(why);
                }
            }
            Ok(is_done)
        };
        poll(&self.selection, client, check)
    }
}

impl Delete {
    pub(super) fn run(self, client: &mut Client) -> Result<(), Stop> {
        let (selection, yes) = (Selection { name: self.name, topics: Vec::new() }, self.yes);
        let mut copies = selection.status(client)?.topics;
        copies.retain(|topic| !matches!(topic.state, State::Stopped(_)));
        let cut_over =
            CutOver { selection, quiet_period: Duration::ZERO, force: true, yes, wait: true };
        match (copies.is_empty(), self.with_topics) {
            (true, _) => {}
            (false, true) => {
                confirm::deletion(yes, || Ok(format!("Delete {} here?", names(&copies))))?;
            }
            (false, false) => cut_over.cut_over(client)?,
        }
        let deleted = cut_over
            .selection
            .send(client, Command::Delete { deletes_topics: self.with_topics })?;
        for kept in copies.iter().filter(|copy| self.with_topics && !deleted.contains(&copy.name)) {
            say(&format!("gofka: {} was kept, because other topics may need it", kept.name));
        }
        Ok(())
    }
}

/// Waits until the mirror has seen the source's topics, and each has had no lag once.
pub(super) fn wait_for_copy(selection: &Selection, client: &mut Client) -> Result<Status> {
    let (mut healthy_at, mut reached) = (clock::timer_now(), HashSet::new());
    // Records that arrive meanwhile do not count, and a leader's view may be a moment old.
    let (mut goals, started) = (HashMap::new(), clock::timer_now());
    poll(selection, client, |status| {
        let mut is_done = status.has_followed && started.elapsed() > 4 * POLL;
        for topic in status.topics.iter().filter(|topic| !topic.state.is_final()) {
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
            Some(_) => {}
            None => healthy_at = clock::timer_now(),
        }
        Ok(is_done)
    })
}

/// Asks for the status until `is_done`, and shows the lag meanwhile. It outlasts a lost broker.
fn poll(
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
