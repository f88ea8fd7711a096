//! `gofka mirror stop` and `gofka mirror delete`.

use std::collections::{BTreeSet, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::io::{IsTerminal as _, stdin};
use std::time::Duration;

use clap::Args;
use gofka_admin::mirrors::{cut_over_notes, lag, problem, request};
use gofka_admin::{Result, clock, fail};
use gofka_client::blocking::Client;
use gofka_core::config::units;
use gofka_core::user_messages::short_list;
use gofka_mirror::api::{CUT_OVER_TIMEOUT_MS, Request, Status, TopicStatus};
use gofka_mirror::readiness::{Item, Kind, Readiness};
use gofka_mirror::{Command, MirrorState, State};

use super::check::{self, KEYS_SHOWN, is_behind, say_findings};
use super::selection::{Selection, say_notes};
use super::wait::{EXPLAIN_AFTER, poll};
use crate::interrupt::Interrupt;
use crate::{Output, Stop, confirm, say};

const NAMES_SHOWN: usize = 5;

#[derive(Args, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct CutOver {
    #[command(flatten)]
    selection: Selection,
    /// How long the source must receive no records
    #[arg(long, value_name = "TIME", value_parser = units::duration, default_value = "1s")]
    quiet_period: Duration,
    /// Cancel the cut-over if it waits this much longer than the quiet period [default: 10m]
    #[arg(long, value_name = "TIME", value_parser = units::duration, conflicts_with = "force")]
    timeout: Option<Duration>,
    /// Go ahead without this item of gofka mirror check; * stands for any text; can be repeated
    #[arg(long, value_name = "ITEM", conflicts_with = "force")]
    accept: Vec<String>,
    /// Cancel the pending cut-overs of the selected topics, which are then mirrored again
    #[arg(long, conflicts_with_all = ["force", "accept", "timeout", "wait"])]
    cancel: bool,
    /// Do not wait for the source, for example because it is lost; what is not copied stays behind
    #[arg(long)]
    force: bool,
    /// Do not ask for confirmation; required when there is no terminal
    #[arg(short, long)]
    yes: bool,
    /// Wait until the topics accept writes; Ctrl-C then cancels the cut-over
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

fn require_readiness(readiness: &Readiness) -> Result<()> {
    let items = readiness.items.iter().filter(|item| item.prevents_cut_over());
    let keys: Vec<_> = items.map(Item::key).collect();
    if keys.is_empty() {
        return Ok(());
    }
    fail!(
        "nothing was changed, because these items are missing or could not be checked: {}. Fix \
         their causes, or go ahead without an item with --accept ITEM",
        short_list(keys, KEYS_SHOWN)
    )
}

impl CutOver {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        if self.cancel {
            self.cancel_pending(client)?;
        } else {
            self.cut_over(client)?;
        }
        self.selection.print(client, output)
    }

    fn cancel_pending(&self, client: &mut Client) -> Result<()> {
        let status = self.selection.status(client)?;
        let mut ids = BTreeSet::new();
        if self.selection.topics.is_empty() {
            ids.extend(status.pending.iter().map(|pending| pending.cut_over.id));
        }
        let mut topics = 0;
        for topic in &status.topics {
            if let State::Draining(cut_over) = topic.state {
                ids.insert(cut_over.id);
                topics += 1;
            }
        }
        let mut cancelled = 0;
        for id in ids.iter().copied() {
            let why = "gofka mirror stop --cancel was run".to_owned();
            cancelled += self.selection.send(client, Command::Cancel { id, why })?.len();
        }
        if ids.is_empty() || cancelled < topics {
            return fail!(
                "no cut-over of these topics is pending any more; gofka mirror describe {} shows \
                 their states",
                status.name
            );
        }
        Ok(())
    }

    fn cut_over(&self, client: &mut Client) -> Result<(), Stop> {
        let accepted = self.review(client)?;
        let interrupt = if self.wait { Interrupt::listen() } else { Interrupt::default() };
        if !accepted.is_empty() {
            self.selection.send(client, Command::Accept(accepted))?;
        }
        let cut_over = gofka_mirror::CutOver {
            id: RandomState::new().hash_one(0),
            quiet_ms: self.quiet_period.as_millis() as u64,
            is_forced: self.force,
        };
        let topics = self.selection.patterns();
        let topics = if self.force {
            self.selection.send(client, Command::Stop(topics, cut_over))?
        } else {
            let mirror = self.selection.name.clone();
            let timeout_ms =
                self.timeout.map_or(CUT_OVER_TIMEOUT_MS, |time| time.as_millis() as u64);
            request(client.any(), &Request::Plan { mirror, topics, cut_over, timeout_ms })?
        };
        if !self.wait {
            say_notes(&cut_over_notes(&self.selection.status(client)?));
            return Ok(());
        }
        self.wait_for_writes(client, &topics, &interrupt)?;
        if !interrupt.is_received() {
            return Ok(());
        }
        let why = "gofka mirror stop was interrupted".to_owned();
        let cancelled = self.selection.send(client, Command::Cancel { id: cut_over.id, why });
        if cancelled.map_err(|why| why.after("the cut-over may still be pending: "))?.is_empty() {
            say("gofka: it was too late to cancel the cut-over; see gofka mirror describe");
        } else {
            say("gofka: the cut-over is cancelled, and its topics are mirrored again");
        }
        Err(Stop::Interrupted)
    }

    /// Shows the readiness check, and asks for confirmation. Returns the items to accept.
    fn review(&self, client: &mut Client) -> Result<Vec<String>, Stop> {
        let mut readiness =
            if self.force { check::quickly } else { check::check }(client, &self.selection)?;
        let Status { mut topics, notes, pending, .. } = self.selection.status(client)?;
        topics.retain(|topic| !topic.state.is_final());
        let accepted = check::mark(&mut readiness, &self.accept, true);
        say_notes(&notes);
        if self.force {
            say_findings(&readiness, |item| is_behind(item) || item.kind == Kind::Queue);
        } else {
            say_findings(&readiness, |item| item.kind == Kind::Transaction);
        }
        let moving: HashSet<_> = topics.iter().map(|topic| topic.name.as_str()).collect();
        check::say_first(&readiness.divided_groups(&|topic| moving.contains(topic)));
        if !self.force {
            require_readiness(&readiness)?;
            let is_unchecked = readiness.items.iter().any(|item| item.kind == Kind::Source);
            if is_unchecked && self.timeout.is_none() && pending.is_empty() && !topics.is_empty() {
                return fail!(
                    "nothing was changed, because the source could not be checked. To wait for \
                     it, pass --timeout TIME. If it is lost, pass --force"
                );
            }
        }
        if !topics.is_empty() {
            self.confirm(&topics)?;
        }
        Ok(accepted.into_iter().collect())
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
        let known = lag(topics).filter(|lag| *lag > 0);
        let known = known.map(|lag| format!(" (at least {lag})")).unwrap_or_default();
        say(&format!(
            "gofka: the records that are not copied yet{known} will be missing here. Open \
             transactions are aborted, even if the source commits them. Groups may read records \
             again, and queues may run all jobs again from where they continue"
        ));
        confirm::data_loss(self.yes, &format!("Let {} accept writes now?", names(topics)))
    }

    fn wait_for_writes(
        &self,
        client: &mut Client,
        topics: &[String],
        interrupt: &Interrupt,
    ) -> Result<Status> {
        let (started, mut told) = (clock::timer_now(), Vec::new());
        let check = |status: &Status| {
            let cancelled = || {
                let cause = status.cancelled.clone().or_else(|| problem(status));
                let cause = cause.map(|why| format!(": {}", why.replace(char::is_control, " ")));
                fail!("the cut-over was cancelled{}", cause.unwrap_or_default())
            };
            let mut is_done = match status.state {
                _ if !self.selection.topics.is_empty() => true,
                MirrorState::Stopped => true,
                MirrorState::Stopping(_) => false,
                MirrorState::Mirroring | MirrorState::Paused => return cancelled(),
            };
            // The mirror creates a deleted copy again.
            let names: HashSet<_> = status.topics.iter().map(|topic| &topic.name).collect();
            for name in topics.iter().filter(|name| !names.contains(name)) {
                if !status.pending.iter().any(|pending| pending.includes(name)) {
                    return fail!("the topic {name} was deleted during its cut-over");
                }
                is_done = false;
            }
            for topic in &status.topics {
                match &topic.state {
                    State::Stopped(_) => continue,
                    State::Failed(_)
                        if status.pending.iter().any(|pending| pending.includes(&topic.name)) => {}
                    // A new topic that the patterns match is not part of this cut-over.
                    State::Mirroring | State::Paused if !topics.contains(&topic.name) => continue,
                    State::Mirroring | State::Paused | State::Failed(_) => return cancelled(),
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
            Ok(is_done || interrupt.is_received())
        };
        poll(&self.selection, client, check)
    }
}

impl Delete {
    pub(super) fn run(self, client: &mut Client) -> Result<(), Stop> {
        let (selection, yes) = (Selection { name: self.name, topics: Vec::new() }, self.yes);
        let mut copies = selection.status(client)?.topics;
        copies.retain(|topic| !matches!(topic.state, State::Stopped(_)));
        let cut_over = CutOver {
            selection,
            quiet_period: Duration::ZERO,
            timeout: None,
            accept: Vec::new(),
            cancel: false,
            force: true,
            yes,
            wait: true,
        };
        match (copies.is_empty(), self.with_topics) {
            (true, _) => {
                let readiness = check::quickly(client, &cut_over.selection)?;
                say_findings(&readiness, is_behind);
                // Scripts have never needed --yes here.
                if readiness.items.iter().any(Item::is_failure) && stdin().is_terminal() {
                    confirm::risk(yes, "nothing reports these items without the mirror")?;
                }
            }
            (false, true) => {
                say_findings(&check::quickly(client, &cut_over.selection)?, |_| false);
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
