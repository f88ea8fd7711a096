//! One or several power losses under load, and a check of the records afterwards.
//!
//! With a broker that syncs before it acknowledges, the same clients write through the power losses
//! and retry what had no response. Any other broker may lose acknowledged records, and a client
//! that continued would hide that, so its clients end with the power. So do clients that recreate
//! topics.

use std::time::Duration;

use super::bucket::Expected;
use super::checks::{Guarantees, Loss};
use super::disk::Cut;
use super::history::{History, Nanos, Reading, now};
use super::load::Workload;
use super::report::Report;
use super::test_bed::TestBed;
use super::topic::Topic;
use crate::broker::Kind;
use crate::damage_report::false_alarms;
use crate::time_limits;

const DISK_BYTES: u64 = 2 << 30;
/// The default of `log.flush.interval.ms`: how much `page-cache` may lose, by the documentation.
pub(crate) const WINDOW: Duration = Duration::from_secs(1);
/// How long a benchmark allows for the sync itself, and for a response on its way.
const SLACK: Duration = Duration::from_secs(4);
/// The topic that is written to all the time.
const TOPIC: &str = "load";
/// How long a broker continues with one disk of two, after the first responses.
const AWAY: (Duration, Duration) = (Duration::from_millis(500), Duration::from_millis(1500));
/// The number of the first producer that writes after the faults.
const LATER: usize = 100;
/// After how many sends they stop.
const ENOUGH: usize = 500;

/// How a broker is asked to keep what it acknowledges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    Auto,
    Fsync,
    PageCache,
    /// Apache Kafka as it is shipped, which leaves it to the kernel.
    AsShipped,
}

impl Durability {
    pub fn name(self) -> &'static str {
        match self {
            Self::Auto => "auto",
            Self::Fsync => "fsync",
            Self::PageCache => "page-cache",
            Self::AsShipped => "as shipped",
        }
    }

    pub(crate) fn broker(self) -> Kind {
        if self == Self::AsShipped { Kind::Kafka } else { Kind::Gofka }
    }

    fn may_lose(self) -> bool {
        matches!(self, Self::PageCache | Self::AsShipped)
    }

    /// Whether a run waits for the broker's background sync before it cuts the power. A benchmark
    /// does not wait: it requires the sync within the documented time.
    pub(crate) fn waits_for_sync(self) -> bool {
        self.broker() == Kind::Gofka && self != Self::Fsync && !time_limits::apply()
    }

    pub(crate) fn settings(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::AsShipped | Self::Auto => &[],
            Self::Fsync => &[("durability", "fsync")],
            Self::PageCache => &[("durability", "page-cache")],
        }
    }
}

/// What loses its power.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disks {
    /// The one disk that there is.
    One,
    /// Two, with a log directory on each.
    Both,
    /// One of two, while the broker continues with the other.
    Second,
}

impl Disks {
    fn name(self) -> &'static str {
        match self {
            Self::One => "",
            Self::Both => "both disks ",
            Self::Second => "second disk ",
        }
    }

    fn bytes(self) -> &'static [u64] {
        if self == Self::One { &[DISK_BYTES] } else { &[DISK_BYTES; 2] }
    }
}

/// One run.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    pub durability: Durability,
    pub topic: Topic,
    pub disks: Disks,
    pub seed: u64,
    /// How often the power goes. Once, where the broker may lose what it acknowledged.
    pub cuts: usize,
    /// The power goes at a random moment between these, counted from the first responses.
    pub after: (Duration, Duration),
}

impl Run {
    /// Its name.
    pub fn title(&self) -> String {
        let Self { durability, topic, disks, seed, .. } = self;
        format!("power {} {} {}{seed}", durability.name(), topic.name(), disks.name())
    }

    /// Whether clients that continue would hide a loss: of records that may be lost, or of topics
    /// that they would recreate.
    fn ends_with_power(&self) -> bool {
        self.durability.may_lose() || self.topic == Topic::Recreated
    }
}

/// Does the run and judges it.
pub fn run(run: &Run) -> Result<Report, String> {
    let title = run.title();
    let kind = run.durability.broker();
    let settings = [run.durability.settings(), run.topic.settings()].concat();
    let mut test_bed = TestBed::prepare((kind, &title), &settings, run.disks.bytes(), run.seed)?;
    if run.topic == Topic::Tiered {
        test_bed.add_store(DISK_BYTES)?;
    }
    if run.topic == Topic::Transactions {
        test_bed.client_flags = &["--transactional"];
    }
    test_bed.broker.resume();
    let outcome = match run.disks {
        Disks::Second => one_of_two(&mut test_bed, run),
        _ if run.ends_with_power() => read_at_once(&mut test_bed, run),
        _ => lossless(&mut test_bed, run),
    };
    let outcome = outcome.map_err(|error| format!("{kind:?} {title}: {error}"))?;
    let mut report = Report::of(kind, &title, &outcome.history, &outcome.guarantees);
    let moments = outcome.moments.iter().map(|at| format!("{:.1}", at.as_secs_f32()));
    report.fault = format!("power lost after {} s", moments.collect::<Vec<_>>().join(", "));
    report.back_after = test_bed.back_after;
    report.complaints.extend(false_alarms(&test_bed.broker));
    if let Some(store) = &test_bed.store {
        let reading = outcome.history.last();
        let expected = Expected::internal_topics(reading, true).with(TOPIC, reading);
        report.complaints.extend(expected.wait_for(store));
    }
    Ok(report)
}

struct Outcome {
    history: History,
    guarantees: Guarantees,
    /// When the power went, from when it was there and clients were answered.
    moments: Vec<Duration>,
}

/// The same clients write through all power losses. Every other one comes again at once, while
/// the broker recovers.
fn lossless(test_bed: &mut TestBed, run: &Run) -> Result<Outcome, String> {
    let mut load = test_bed.load(run.topic.workload());
    let mut moments = Vec::new();
    for number in 0..run.cuts {
        let (_, moment) = test_bed.cut(&mut load, run.after)?;
        moments.push(moment);
        test_bed.power_returns()?;
        if number % 2 == 1 {
            test_bed.cut_while_starting()?;
        }
        test_bed.start_again();
    }
    if !load.goes_on(ENOUGH) {
        return Err("nothing is acknowledged after the power loss".to_owned());
    }
    let mut history = History::default();
    test_bed.add_load(&mut history, &load.finish()?);
    test_bed.read_into(&mut history)?;
    Ok(Outcome { history, guarantees: run.topic.guarantees(None), moments })
}

/// One disk fails under the broker, which continues with the other, until it is killed. Only the
/// failed disk is mounted again.
fn one_of_two(test_bed: &mut TestBed, run: &Run) -> Result<Outcome, String> {
    let mut load = test_bed.load(run.topic.workload());
    let (outage, moment) = test_bed.lose_second(&mut load, TOPIC, (run.after, AWAY))?;
    test_bed.power_returns()?;
    test_bed.start_again();
    if !load.goes_on(ENOUGH) {
        return Err("nothing is acknowledged after the disk is back".to_owned());
    }
    let mut history = History::default();
    test_bed.add_load(&mut history, &load.finish()?);
    test_bed.read_into(&mut history)?;
    let guarantees = Guarantees { outage: Some(outage), ..run.topic.guarantees(None) };
    Ok(Outcome { history, guarantees, moments: vec![moment] })
}

/// What a broker may have lost that does not wait for the disk, by how long the records of the
/// topic, and of others, may be in memory only, and what was read first after that. `synced` is the
/// time up to which the run has seen the background sync cover all acknowledged records.
pub(crate) fn loss(
    kind: Kind,
    (window, others): (Duration, Duration),
    (cut, clients_ended): (Cut, Nanos),
    synced: Option<Nanos>,
    reading: &Reading,
) -> Loss {
    let ends = reading.bounds.iter().map(|(partition, (_, end))| (*partition, *end));
    let since = |window: Duration| match kind {
        // It promises no window.
        Kind::Kafka => i64::MIN,
        // Records that are synced before they are acknowledged need no window.
        Kind::Gofka if window.is_zero() => cut.before,
        // The run has told the broker not to sync these logs.
        Kind::Gofka if window > WINDOW => i64::MIN,
        Kind::Gofka => synced.unwrap_or(cut.before - (window + SLACK).as_nanos() as i64),
    };
    Loss {
        acknowledged_since: since(window),
        others_since: since(others),
        at: cut.after,
        clients_ended,
        ends: ends.collect(),
    }
}

/// The records are read before any new write, and once more after that. Every other seed leaves
/// syncing to the broker's background alone.
fn read_at_once(test_bed: &mut TestBed, run: &Run) -> Result<Outcome, String> {
    let admin = !run.durability.may_lose() || run.seed.is_multiple_of(2);
    let mut load = test_bed.load(Workload { admin, ..run.topic.workload() });
    let windows @ (own, others) = run.topic.windows(WINDOW);
    let mut synced = None;
    if run.durability.may_lose() && run.durability.waits_for_sync() && !own.is_zero() {
        synced = Some(test_bed.wait_for_sync(&mut load, (others > WINDOW).then_some(TOPIC))?);
    }
    let (cut, moment) = test_bed.cut(&mut load, run.after)?;
    let mut history = History::default();
    test_bed.add_load(&mut history, &load.kill());
    let times = (cut, now());
    test_bed.power_returns()?;
    test_bed.start_again();
    test_bed.read_into(&mut history)?;
    let loss = loss(run.durability.broker(), windows, times, synced, history.last());
    let guarantees = run.topic.guarantees(run.durability.may_lose().then_some(loss));
    let mut load = test_bed.load(Workload { first: LATER, ..run.topic.workload() });
    if !load.goes_on(ENOUGH) {
        return Err("nothing is acknowledged after the power loss".to_owned());
    }
    test_bed.add_load(&mut history, &load.finish()?);
    test_bed.read_into(&mut history)?;
    Ok(Outcome { history, guarantees, moments: vec![moment] })
}
