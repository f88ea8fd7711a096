//! A broker that is killed again and again while the same clients write: nothing that it
//! acknowledged is lost in any durability mode, since the kernel still has the pages.

use std::time::Duration;

use super::history::History;
use super::power::Durability;
use super::report::Report;
use super::test_bed::TestBed;
use super::topic::Topic;
use crate::damage_report::false_alarms;

/// The kill comes between these, counted from the first responses.
const AFTER: (Duration, Duration) = (Duration::ZERO, Duration::from_millis(500));
/// One kill in this many is followed by another while the broker recovers.
const AGAIN: u64 = 4;
/// After how many sends the clients stop, when all is over.
const ENOUGH: usize = 500;

/// One run.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    pub durability: Durability,
    pub seed: u64,
    pub kills: usize,
    pub topic: Topic,
}

impl Run {
    /// Its name.
    pub fn title(&self) -> String {
        format!("kill {} {} {}", self.durability.name(), self.topic.name(), self.seed)
    }
}

/// Does the run and judges it.
pub fn run(run: &Run) -> Result<Report, String> {
    let kind = run.durability.broker();
    let title = run.title();
    let settings = [run.durability.settings(), run.topic.settings()].concat();
    let mut test_bed = TestBed::start((kind, &title), &settings, &[], run.seed)?;
    let history = kills(&mut test_bed, run);
    let history = history.map_err(|error| format!("{kind:?} {title}: {error}"))?;
    let mut report = Report::of(kind, &title, &history, &run.topic.guarantees(None));
    report.fault = format!("killed {} times", run.kills);
    report.back_after = test_bed.back_after;
    report.complaints.extend(false_alarms(&test_bed.broker));
    Ok(report)
}

fn kills(test_bed: &mut TestBed, run: &Run) -> Result<History, String> {
    let mut load = test_bed.load(run.topic.workload());
    for _ in 0..run.kills {
        test_bed.random_moment(&mut load, AFTER)?;
        test_bed.broker.kill();
        if test_bed.seed.below(AGAIN) == 0 {
            test_bed.kill_while_starting();
        }
        test_bed.start_again();
    }
    if !load.goes_on(ENOUGH) {
        return Err("nothing is acknowledged after the last kill".to_owned());
    }
    let mut history = History::default();
    test_bed.add_load(&mut history, &load.finish()?);
    test_bed.read_into(&mut history)?;
    Ok(history)
}
