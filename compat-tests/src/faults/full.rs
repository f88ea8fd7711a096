//! A small disk that fills up and is freed again, while the same clients write, retention and the
//! deletion of topics are at work, and the broker is killed or loses its power when it is full.

use std::fs::{self, File};
use std::io::Write;
use std::time::Duration;

use super::history::History;
use super::load::Load;
use super::power::Durability;
use super::report::Report;
use super::test_bed::TestBed;
use super::topic::Topic;
use crate::damage_report::false_alarms;
use crate::process::eventually;

const DISK_BYTES: u64 = 192 << 20;
/// What another process leaves free.
const LEFT: u64 = 3 << 20;
/// How long it stays full.
const FULL: (Duration, Duration) = (Duration::from_millis(300), Duration::from_millis(1500));
const AFTER: (Duration, Duration) = (Duration::ZERO, Duration::from_secs(1));
const ENOUGH: usize = 500;
/// What the broker keeps free for everything but records.
const KEPT_FREE: &[(&str, &str)] = &[("log.dir.min.free.bytes", "16777216")];

/// One run.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    pub durability: Durability,
    pub seed: u64,
    /// How often the disk fills up.
    pub fills: usize,
}

impl Run {
    /// Its name.
    pub fn title(&self) -> String {
        format!("full {} {}", self.durability.name(), self.seed)
    }
}

/// Does the run and judges it.
pub fn run(run: &Run) -> Result<Report, String> {
    let kind = run.durability.broker();
    let title = run.title();
    let topic = Topic::Expiring;
    let settings = [run.durability.settings(), topic.settings(), KEPT_FREE].concat();
    let mut test_bed = TestBed::start((kind, &title), &settings, &[DISK_BYTES], run.seed)?;
    let outcome = fill(&mut test_bed, run);
    let (history, done) = outcome.map_err(|error| format!("{kind:?} {title}: {error}"))?;
    let mut report = Report::of(kind, &title, &history, &topic.guarantees(None));
    report.fault = format!("full {} times ({done})", run.fills);
    report.back_after = test_bed.back_after;
    report.complaints.extend(false_alarms(&test_bed.broker));
    Ok(report)
}

fn fill(test_bed: &mut TestBed, run: &Run) -> Result<(History, String), String> {
    let mut load = test_bed.load(Topic::Expiring.workload());
    let (mut kills, mut cuts, mut refused) = (0, 0, 0);
    for _ in 0..run.fills {
        test_bed.random_moment(&mut load, AFTER)?;
        let filler = test_bed.disk_path().join("filler");
        // Really full, or just so that the broker takes no more records.
        let left = test_bed.seed.below(2) * LEFT;
        fill_up(&filler, left, test_bed).map_err(|error| format!("filling the disk: {error}"))?;
        refused += usize::from(stands_still(&mut load, test_bed));
        match test_bed.seed.below(4) {
            0 | 1 => {
                test_bed.broker.kill();
                test_bed.start_again();
                kills += 1;
            }
            2 if run.durability != Durability::PageCache => {
                test_bed.cut_now()?;
                test_bed.power_returns()?;
                test_bed.start_again();
                cuts += 1;
            }
            _ => {}
        }
        // A power loss may have taken it.
        fs::remove_file(&filler).or_else(|error| match error.kind() {
            std::io::ErrorKind::NotFound => Ok(()),
            _ => Err(error.to_string()),
        })?;
    }
    if !load.goes_on(ENOUGH) {
        return Err(format!("nothing is acknowledged any more:\n{}", test_bed.broker.output()));
    }
    let mut history = History::default();
    test_bed.add_load(&mut history, &load.finish()?);
    test_bed.read_into(&mut history)?;
    let done = format!("stood still {refused}, killed {kills}, power lost {cuts} times");
    Ok((history, done))
}

/// Whether nothing is acknowledged for a while.
fn stands_still(load: &mut Load, test_bed: &mut TestBed) -> bool {
    let moment = test_bed.seed.between(FULL.0, FULL.1);
    let mut before = load.acknowledged();
    // It ends as soon as nothing has come since the last look that long.
    let mut still = false;
    for _ in 0..20 {
        eventually(moment, || false);
        let now = load.acknowledged();
        still = now == before;
        if still {
            break;
        }
        before = now;
    }
    still
}

/// Writes a file until no more than `left` bytes are free.
fn fill_up(path: &std::path::Path, left: u64, test_bed: &TestBed) -> std::io::Result<()> {
    let mut filler = File::create(path)?;
    let block = vec![7; 64 << 10];
    loop {
        let stat = rustix::fs::statvfs(test_bed.disk_path())?;
        if stat.f_bavail * stat.f_frsize <= left || filler.write_all(&block).is_err() {
            return filler.sync_data();
        }
    }
}
