//! The test bed of a run: one broker for fault injection, with disks of its own where a fault needs
//! them, and the directory for the traces of the run.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use super::background_sync;
use super::bucket::BACKUPS;
use super::checks::Outage;
use super::disk::{Cut, Disk, PowerSwitch};
use super::history::{History, Nanos, now};
use super::load::{Load, Workload, read_with};
use super::seed::Seed;
use crate::broker::{Broker, Kind};
use crate::object_store::TestStore;
use crate::paths;
use crate::process::eventually;

/// How many records the broker acknowledges between two faults.
const BETWEEN: usize = 500;
/// The longest time after which a starting broker is killed or loses its power.
const START: Duration = Duration::from_millis(120);

/// A broker for fault injection, and what the run knows of it.
#[derive(Debug)]
pub(super) struct TestBed {
    // Fields are dropped in order. The store is on a disk, and the disks have to be unmounted
    // before the directory of the broker is removed.
    pub(super) store: Option<TestStore>,
    disks: Vec<Disk>,
    pub(super) broker: Broker,
    pub(super) seed: Seed,
    /// For the load, and for the reader afterwards.
    pub(super) client_flags: &'static [&'static str],
    traces: PathBuf,
    /// The periods in which the broker ran without power: from the moment before the power went
    /// until the disks were mounted again. If only one disk lost its power, also the partitions on
    /// that disk.
    powerless: Vec<(Nanos, Nanos, Option<BTreeSet<i32>>)>,
    /// The longest time that the broker took to respond after a start.
    pub(super) back_after: Duration,
}

impl TestBed {
    /// Starts a broker. `disk_bytes` has the size of a disk for each log directory; without disks
    /// the broker uses a temporary directory.
    pub(super) fn start(
        name: (Kind, &str),
        settings: &[(&str, &str)],
        disk_bytes: &[u64],
        seed: u64,
    ) -> Result<Self, String> {
        let mut test_bed = Self::prepare(name, settings, disk_bytes, seed)?;
        test_bed.broker.resume();
        Ok(test_bed)
    }

    /// The same with a broker that does not run yet.
    pub(super) fn prepare(
        (kind, title): (Kind, &str),
        settings: &[(&str, &str)],
        disk_bytes: &[u64],
        seed: u64,
    ) -> Result<Self, String> {
        let traces = traces(kind, title).map_err(|error| error.to_string())?;
        let mut broker = Broker::prepare(kind, settings);
        let mut disks = Vec::new();
        for bytes in disk_bytes {
            let make = if disks.is_empty() { Disk::below } else { Disk::beside };
            disks.push(make(&broker, *bytes).map_err(|error| error.to_string())?);
        }
        if let [first, second] = &disks[..] {
            let dirs = format!("{},{}", first.path().display(), second.path().display());
            broker.set("log.dirs", &dirs);
        }
        let (seed, powerless, back_after) = (Seed::new(seed), Vec::new(), Duration::ZERO);
        Ok(Self {
            store: None,
            disks,
            broker,
            seed,
            client_flags: &[],
            traces,
            powerless,
            back_after,
        })
    }

    /// Gives a broker with one disk a `file://` store on a second disk, and turns backups on.
    pub(super) fn add_store(&mut self, bytes: u64) -> Result<(), String> {
        let disk = Disk::beside(&self.broker, bytes).map_err(|error| error.to_string())?;
        let store = TestStore::directory_in(disk.path());
        self.broker.set("remote.storage.url", &store.url());
        self.broker.set(BACKUPS.0, BACKUPS.1);
        self.disks.push(disk);
        self.store = Some(store);
        Ok(())
    }

    pub(super) fn disk_path(&self) -> &Path {
        self.disks.first().expect("a run with a disk").path()
    }

    /// Starts clients with this workload. No other load of the run may have the number of its first
    /// producer.
    pub(super) fn load(&self, workload: Workload) -> Load {
        let lines = self.traces.join(format!("load-{}", workload.first));
        Load::start(workload.command(&self.broker.bootstrap()).args(self.client_flags), &lines)
    }

    /// Waits until the broker has acknowledged records, and then for a random time.
    pub(super) fn random_moment(
        &mut self,
        load: &mut Load,
        (least, most): (Duration, Duration),
    ) -> Result<Duration, String> {
        if !load.goes_on(BETWEEN) {
            return Err(format!("nothing is acknowledged:\n{}", self.broker.output()));
        }
        let moment = self.seed.between(least, most);
        eventually(moment, || false);
        Ok(moment)
    }

    /// Waits until the broker has acknowledged records, and then until it has synced them. Returns
    /// the time up to which acknowledged records are on the disk: of all topics, or of `only` one.
    pub(super) fn wait_for_sync(
        &mut self,
        load: &mut Load,
        only: Option<&str>,
    ) -> Result<Nanos, String> {
        self.random_moment(load, (Duration::ZERO, START))?;
        let log_dirs: Vec<PathBuf> = self.disks.iter().map(|disk| disk.path().to_owned()).collect();
        background_sync::wait(&[self.broker.address()], &log_dirs, only)
    }

    /// Cuts the power at a random moment, and kills the broker.
    pub(super) fn cut(
        &mut self,
        load: &mut Load,
        after: (Duration, Duration),
    ) -> Result<(Cut, Duration), String> {
        let plugs = self.plugs()?;
        let moment = self.random_moment(load, after)?;
        let cut = self.pull(plugs)?;
        Ok((cut, moment))
    }

    /// Cuts the power now, and kills the broker.
    pub(super) fn cut_now(&mut self) -> Result<(), String> {
        let plugs = self.plugs()?;
        self.pull(plugs).map(|_| ())
    }

    fn plugs(&self) -> Result<Vec<PowerSwitch>, String> {
        let plugs = self.disks.iter().map(PowerSwitch::of);
        plugs.collect::<Result<_, _>>().map_err(|error| error.to_string())
    }

    /// Cuts the power of all disks, one immediately after the other.
    fn pull(&mut self, plugs: Vec<PowerSwitch>) -> Result<Cut, String> {
        let mut whole: Option<Cut> = None;
        for plug in plugs {
            let cut = plug.pull().map_err(|error| error.to_string())?;
            let before = whole.map_or(cut.before, |whole| whole.before);
            whole = Some(Cut { before, after: cut.after });
        }
        self.broker.kill();
        let cut = whole.ok_or("a run without a disk")?;
        // `power_returns` sets the end.
        self.powerless.push((cut.before, Nanos::MAX, None));
        Ok(cut)
    }

    /// Cuts the power of the second disk at a random moment. The broker continues until it has
    /// acknowledged records again, and for the time `away` after that. Then the broker is killed.
    pub(super) fn lose_second(
        &mut self,
        load: &mut Load,
        topic: &str,
        (after, away): ((Duration, Duration), (Duration, Duration)),
    ) -> Result<(Outage, Duration), String> {
        let plug = self.disks.get(1).map(PowerSwitch::of).ok_or("a run with one disk")?;
        let plug = plug.map_err(|error| error.to_string())?;
        let moment = self.random_moment(load, after)?;
        let lost = self.disks[1].partitions_of(topic);
        let cut = plug.pull().map_err(|error| error.to_string())?;
        self.powerless.push((cut.before, Nanos::MAX, Some(lost.clone())));
        self.random_moment(load, away)?;
        let to = now();
        self.broker.kill();
        Ok((Outage { from: cut.after, to, lost }, moment))
    }

    /// Mounts the disks again, with what a machine finds on them after a power loss.
    pub(super) fn power_returns(&mut self) -> Result<(), String> {
        let Some((_, until, lost)) = self.powerless.last_mut() else { return Ok(()) };
        let first = usize::from(lost.is_some());
        let remounted = self.disks[first..].iter().try_for_each(Disk::remount);
        remounted.map_err(|error| error.to_string())?;
        *until = now();
        Ok(())
    }

    /// Starts the broker, and cuts the power while the broker recovers.
    pub(super) fn cut_while_starting(&mut self) -> Result<(), String> {
        let plugs = self.plugs()?;
        self.launch_for_a_moment();
        self.pull(plugs)?;
        self.power_returns()
    }

    /// Starts the broker, and kills the broker while it recovers.
    pub(super) fn kill_while_starting(&mut self) {
        self.launch_for_a_moment();
        self.broker.kill();
    }

    fn launch_for_a_moment(&mut self) {
        self.broker.launch();
        let moment = self.seed.between(Duration::ZERO, START);
        eventually(moment, || false);
    }

    /// Starts the broker, and waits until it responds.
    pub(super) fn start_again(&mut self) {
        let begin = Instant::now();
        self.broker.resume();
        self.back_after = self.back_after.max(begin.elapsed());
    }

    /// Adds the file of a load to `history`, without the responses that the broker gave without
    /// power.
    pub(super) fn add_load(&self, history: &mut History, lines: &Path) {
        history.add_load(lines);
        for (from, to, lost) in &self.powerless {
            history.forget_between(*from, *to, lost.as_ref());
        }
    }

    /// Reads all topics and committed offsets, and adds them to `history`.
    pub(super) fn read_into(&self, history: &mut History) -> Result<(), String> {
        let lines = self.traces.join(format!("read-{}", history.readings.len()));
        read_with(&self.broker.bootstrap(), &lines, self.client_flags)?;
        history.add_reading(&lines);
        Ok(())
    }
}

impl Drop for TestBed {
    /// Writes the output of the broker to the traces of the run.
    fn drop(&mut self) {
        fs::write(self.traces.join("broker"), self.broker.output()).ok();
    }
}

/// Creates an empty directory for the traces of a run. The traces stay until the next run with this
/// title.
pub(crate) fn traces(kind: Kind, title: &str) -> io::Result<PathBuf> {
    let name = format!("{kind:?} {title}").to_lowercase().replace(' ', "-");
    let dir = paths::target().join("faults").join(name);
    if dir.exists() {
        fs::remove_dir_all(&dir)?;
    }
    fs::create_dir_all(&dir)?;
    Ok(dir)
}
