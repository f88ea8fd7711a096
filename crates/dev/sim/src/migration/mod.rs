//! A world in which an operator moves a cluster in with a mirror, and makes mistakes on both sides
//! while the applications keep running. `invariant.rs` judges each cut-over.
//!
//! The keeper, the readiness check and the controller's decisions are production code. The records
//! are only counted here: `mirror/` tests their copy with real logs.

mod invariant;
mod source;
mod target;
#[cfg(test)]
mod tests;
mod world;

use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_core::topic_name::SCHEMAS;
use gofka_mirror::keeper::{INTERVAL, Keeper};
use gofka_mirror::{Command, MirrorState, Patterns};

use self::source::{Denial, GROUP, QUEUE, write_acl};
pub use self::world::MigrationShortcut;
use self::world::{TIMEOUT, TOPICS, World};

const ACTIONS: usize = 80;

/// Runs the world of `seed`, and returns how many cut-overs the invariant has judged.
pub fn run_migration(seed: u64, shortcut: Option<MigrationShortcut>) -> Result<usize, String> {
    let mut world = World::new(seed);
    world.shortcut = shortcut;
    world.has_faults = true;
    let mut keeper = Keeper::default();
    let stops_from = world.random.between(10, 60) as usize;
    for action in 0..ACTIONS {
        let topic = TOPICS[world.random.below(3) as usize];
        let group = [GROUP, QUEUE][world.random.below(2) as usize];
        match world.random.below(10) {
            0..5 => act_on_source(&mut world, group, topic),
            5..7 => act_on_target(&mut world, &mut keeper, group, topic),
            7 if action >= stops_from => {
                let topics = (world.random.below(4) > 0).then(|| Patterns::of([topic]));
                world.stop(topics);
            }
            _ => {
                let time = Duration::from_millis(world.random.between(1, 3_000));
                world.run(&mut keeper, time);
            }
        }
    }
    let has_finished = repair_and_finish(&mut world, &mut keeper);
    if let Some(Err(why)) = world.verdicts.iter().find(|verdict| verdict.is_err()) {
        return Err(format!("seed {seed}: {why}"));
    }
    if !has_finished && shortcut.is_none() {
        let why = &world.target.view().mirror.cancelled;
        return Err(format!("seed {seed}: the last cut-over has not finished: {why:?}"));
    }
    Ok(world.verdicts.len())
}

fn act_on_source(world: &mut World, group: &'static str, topic: &'static str) {
    let World { source, random, .. } = world;
    let denied = if random.below(4) == 0 { SCHEMAS } else { topic };
    match random.below(40) {
        0..8 => {
            source.produce(topic, random.between(1, 9) as i64);
        }
        8..16 => {
            let end = source.produce(topic, 1).end;
            source.offsets.insert((group, topic), Offset(random.below(end.0 as u64 + 1) as i64));
        }
        16..18 => {
            source.produce(SCHEMAS, 1);
        }
        18..20 => source.begin_transaction(topic),
        20..23 => source.commit_transactions(),
        23 => source.delete(topic),
        24..28 => drop(source.acls.insert(write_acl(topic))),
        28 => drop(source.acls.remove(&write_acl(topic))),
        29 => {
            let value = format!("dlq.{}", random.below(3));
            source.queue_settings.insert("errors.deadletterqueue.topic.name".to_owned(), value);
        }
        30 => drop(source.denials.insert(Denial::Describe(denied))),
        31 => drop(source.denials.insert(Denial::Read(denied))),
        32 => drop(source.denials.insert(Denial::DescribeConfigs(topic))),
        33 => drop(source.denials.insert(Denial::Groups)),
        34 => drop(source.denials.insert(Denial::Acls)),
        35 => source.is_down = true,
        _ => {
            source.denials.clear();
            source.is_down = false;
        }
    }
}

fn act_on_target(world: &mut World, keeper: &mut Keeper, group: &str, topic: &str) {
    let World { target, random, .. } = world;
    let topics = (random.below(2) == 0).then(|| Patterns::of([topic]));
    match random.below(20) {
        0..3 => target.consume(group, topic),
        3..7 if !target.view().has_moved(topic) => target.delete(topic),
        7 => target.revoke(&write_acl(topic)),
        8..10 => target.grant(write_acl(topic)),
        10 => target.command(Command::Pause(topics)),
        11..14 => target.command(Command::Resume(topics)),
        14 => target.command(Command::Accept(keeper.readiness().acceptable("*"))),
        15..17 => target.commits.clear(),
        _ => *keeper = Keeper::default(),
    }
}

/// Whatever has happened, the operator can finish: by repairs, or by accepting what is missing.
fn repair_and_finish(world: &mut World, keeper: &mut Keeper) -> bool {
    world.has_faults = false;
    world.source.is_down = false;
    world.source.commit_transactions();
    if world.random.below(2) == 0 {
        world.source.denials.clear();
        world.target.commits.clear();
        let view = world.target.view();
        for topic in TOPICS.into_iter().filter(|topic| !view.has_moved(topic)) {
            world.target.delete(topic);
            world.target.grant(write_acl(topic));
        }
    }
    world.target.command(Command::Resume(None));
    world.run(keeper, 3 * INTERVAL);
    world.target.command(Command::Accept(keeper.readiness().acceptable("*")));
    world.stop(None);
    world.run(keeper, 2 * TIMEOUT);
    let view = world.target.view();
    view.mirror.state == MirrorState::Stopped
        && view.copies.values().all(|copy| copy.state.is_final())
}
