//! A world of operators: clusters of one node share object stores, and people restore, rehearse,
//! take over, copy directories, change buckets, drop settings, delete and restore topics, archive
//! objects, and lose objects and logs.
//!
//! **Invariant:** no sequence of commands that Gofka accepts without a warning reduces what can be
//! restored (`restorable.rs`).
//!
//! The logs, uploads, tails, repairs, backups, checks, retention and sweeps are production code,
//! and so are the controller's decisions. `store_tasks.rs` and `commands.rs` call them in the order
//! of the server's `tiered/`.

mod commands;
mod deleted_topics;
mod restorable;
mod site;
mod store_tasks;
mod topic_restore;

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::sync::{Arc, Mutex};

use futures_util::FutureExt;
use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;
use gofka_tiered::store::{Fault, MemoryStore, Request};
use gofka_tiered::{Bucket, StoreError};

use self::restorable::Promise;
use self::site::Site;
use crate::random::Random;

const STEPS: usize = 250;
const STEPS_PER_SEARCH: usize = 25;
const SITES_MAX: usize = 4;

/// A deliberate fault, which the invariant has to find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortcut {
    /// A take-over does not look for a newer backup.
    TakeOversIgnoreBackups,
    /// A sweep keeps only what the latest backup needs.
    SweepsIgnoreRetention,
    /// A move copies nothing, and checks nothing.
    MovesCopyNothing,
    /// Each start overwrites the backup settings.
    StartsOverrideSettings,
    /// A node that has lost its log continues after its own objects.
    LostLogsIgnoreTails,
    /// The name of a backup does not change with its topics.
    BackupNamesIgnoreTopics,
    /// A segment leaves the disk although its object has become unreadable since the last check.
    RemovalsTrustTheLastCheck,
    /// A topic restore takes a listed object for a readable one.
    RestoresTrustTheListing,
}

/// What a single step has broken.
#[derive(Debug)]
#[expect(dead_code, reason = "a failing seed prints it")]
enum Violation {
    LastCopyRemoved(Offset, StoreError),
    RestoreNeverEnds(StoreError),
    OtherRecords { restored: usize, written: usize },
}

/// What has happened in one world.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Operated {
    /// The records that could be restored in the end.
    pub restorable: usize,
    /// The take-overs that were accepted without `--force`.
    pub take_overs: usize,
    /// Those that were refused.
    pub refusals: usize,
    /// The objects that were uploaded again.
    pub repairs: usize,
    /// How often segments stayed on the disk because the store did not return an object.
    pub kept_segments: usize,
    /// The records in all restored topics.
    pub restored_records: usize,
}

/// What all clusters share.
struct Outside {
    /// The stores. A location is a position in this list.
    stores: Vec<MemoryStore>,
    /// The objects that every store lists, but refuses to return.
    archived: Arc<BTreeSet<String>>,
    /// What had been written before each backup, by the backup's time.
    backed_up: BTreeMap<TimestampMs, Vec<u32>>,
    random: Arc<Mutex<Random>>,
    /// How many of a thousand requests fail.
    failures: u64,
    now: TimestampMs,
    shortcut: Option<Shortcut>,
    summary: Operated,
}

impl Outside {
    fn below(&self, bound: usize) -> usize {
        self.random.lock().expect("no panic holds it").below(bound as u64) as usize
    }

    /// The store `number` as a node sees it.
    fn bucket(&self, number: usize) -> Bucket {
        self.bucket_with_failures(number, self.failures)
    }

    fn bucket_with_failures(&self, number: usize, failures: u64) -> Bucket {
        let random = self.random.clone();
        let archived = self.archived.clone();
        Bucket::new(Arc::new(self.stores[number].with_faults(move |request, key| {
            if request == Request::Get && archived.contains(key) {
                return ready(Fault::Refused).boxed();
            }
            let mut random = random.lock().expect("no panic holds it");
            let fault = *random.pick(&[Fault::Rejected, Fault::ResponseLost]).expect("two");
            ready(if random.permille(failures) { fault } else { Fault::None }).boxed()
        })))
    }

    /// Archives some objects of the store `number`, or brings the archived ones back.
    fn archive(&mut self, number: usize) -> String {
        let mut keys = self.stores[number].keys();
        keys.retain(|key| {
            self.archived.is_empty() && self.below(8) == 0 && !key.ends_with("/owner")
        });
        self.archived = Arc::new(keys.into_iter().collect());
        format!("gets 403 for {:?}", self.archived)
    }

    /// The store `number` without faults.
    fn truth(&self, number: usize) -> Bucket {
        Bucket::new(Arc::new(self.stores[number].clone()))
    }
}

/// The result of a future that waits for nothing but a store in memory.
fn done<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().expect("the store responds at once")
}

/// Runs the world of `seed`. An error has all its steps, and what was lost after the last one.
pub fn run_operators(seed: u64, shortcut: Option<Shortcut>) -> Result<Operated, String> {
    let mut outside = Outside {
        stores: vec![MemoryStore::default()],
        archived: Arc::default(),
        backed_up: BTreeMap::new(),
        random: Arc::new(Mutex::new(Random::new(seed))),
        failures: [0, 30][seed as usize % 2],
        now: TimestampMs(1_700_000_000_000),
        shortcut,
        summary: Operated::default(),
    };
    let (mut sites, mut promise) = (vec![Site::found(&outside)], Promise::default());
    let mut steps = Vec::new();
    for _ in 0..STEPS {
        outside.now.0 += 1 + outside.below(400) as i64;
        match step(&mut outside, &mut sites, &mut promise) {
            Ok(what) => steps.push(what),
            Err(violation) => {
                return Err(format!("seed {seed}:\n{}\n{violation:?}", steps.join("\n")));
            }
        }
        let report = |why| format!("seed {seed}:\n{}\n{why}", steps.join("\n"));
        promise.check(&outside).map_err(report)?;
        if steps.len().is_multiple_of(STEPS_PER_SEARCH) {
            deleted_topics::check_search(&outside, &sites[0]).map_err(report)?;
        }
    }
    Ok(Operated { restorable: promise.count(), ..outside.summary })
}

/// Takes one random step, and describes it.
fn step(
    outside: &mut Outside,
    sites: &mut Vec<Site>,
    promise: &mut Promise,
) -> Result<String, Violation> {
    let at = outside.below(sites.len());
    let (has_room, name) = (sites.len() < SITES_MAX, sites[at].name());
    let what = match outside.below(106) {
        0..20 => sites[at].write(outside),
        20..24 => deleted_topics::delete_or_create(outside, &mut sites[at]),
        24 => format!("loses its log: {:?}", sites[at].lose_log(outside)),
        25..50 => format!("backs up: {:?}", sites[at].back_up(outside)),
        50..65 => format!("sweeps: {:?}", sites[at].sweep(outside)),
        65..72 => format!("scrubs: {:?}", sites[at].scrub(outside)),
        72..77 => sites[at].remove_uploaded_segments(outside)?,
        77..81 => sites[at].restart_with_other_settings(outside),
        81..84 if has_room => {
            let restored = commands::restore(outside, &sites[at]);
            let what = format!("is restored as {:?}", restored.as_ref().map(Site::name));
            sites.extend(restored);
            what
        }
        84..86 if has_room => {
            let copy = sites[at].copy(outside);
            let what = format!("is copied as {}", copy.name());
            sites.push(copy);
            what
        }
        86..93 => format!("takes over: {:?}", commands::take_over(outside, &mut sites[at], false)),
        93 => {
            // The operator has read the warning, and stops the other clusters.
            let mut site = sites.swap_remove(at);
            promise.give_up_all_but(outside, &site);
            let taken = commands::take_over(outside, &mut site, true);
            *sites = vec![site];
            format!("is forced to take over: {taken:?}")
        }
        94..96 => {
            let from = sites[at].store();
            let moved = commands::move_store(outside, &mut sites[at]);
            if moved.is_ok() && sites.len() == 1 {
                promise.delete_store(outside, from, &sites[at]);
            }
            format!("moves: {moved:?}")
        }
        96..98 => promise.lose_objects(outside, sites[at].store(), sites),
        98..101 => topic_restore::restore_topic(outside, &sites[at])?,
        101..104 => outside.archive(sites[at].store()),
        _ if sites.len() > 1 => {
            sites.swap_remove(at);
            "is lost".to_owned()
        }
        _ => "waits".to_owned(),
    };
    Ok(format!("{} {name} {what}", outside.now.0 % 1_000_000))
}
