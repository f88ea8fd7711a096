//! The cluster with the copy: its controller, the partition's leader, and the keeper.

use gofka_core::config::StaticConfig;
use gofka_core::ids::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerIdAndEpoch, TopicId, Uuid,
};
use gofka_core::time::MonotonicMs;
use gofka_mirror::api::PartitionReport;
use gofka_mirror::copy::{Fetched, OwnLog, Progress, Step};
use gofka_mirror::cut_over::{Drain, end_before_seal, seal};
use gofka_mirror::{Change, Command, Definition, Failure, Patterns, SourceTopic, State};
use gofka_raft::decisions::{self, Decision, Environment};
use gofka_raft::record::MetadataRecord;
use gofka_raft::{BrokerImage, MIRROR_FEATURE, MetadataImage};

use super::source::Source;
use super::{Disk, MirrorShortcut, NOW, TOPIC};
use crate::random::Random;

const MIRROR: &str = "old";
const ID: TopicId = TopicId(Uuid::max());
const STEP_MS: u64 = 100;

pub(super) struct Target {
    image: MetadataImage,
    pub(super) disk: Disk,
    /// What a follower has too.
    high_watermark: Offset,
    progress: Progress,
    /// A response on its way, with the epoch of its request.
    response: Option<(LeaderEpoch, Fetched)>,
    sealed: Option<(LeaderEpoch, Offset)>,
    drain: Drain,
    now: MonotonicMs,
    shortcut: Option<MirrorShortcut>,
}

impl Target {
    pub(super) fn new(shortcut: Option<MirrorShortcut>) -> Self {
        let mut image = MetadataImage::default();
        let broker = BrokerImage {
            id: NodeId(0),
            epoch: 0,
            incarnation: Uuid::nil(),
            endpoints: Vec::new(),
            rack: None,
            features: [(MIRROR_FEATURE.to_owned(), (0, 2))].into(),
            log_dirs: vec![Uuid::max()],
            fenced: false,
            in_controlled_shutdown: false,
        };
        image.replay(&MetadataRecord::RegisterBroker(broker)).expect("it fits");
        let (high_watermark, response, sealed, drain, now) = Default::default();
        let (disk, progress) = (Disk::new(), Progress::new(NOW));
        let mut new =
            Self { image, disk, high_watermark, progress, response, sealed, drain, now, shortcut };
        let definition =
            Definition { topics: Patterns::of([TOPIC]), memory: 1 << 30, ..Definition::default() };
        new.command(Command::Create(definition.into()));
        new
    }

    pub(super) fn state(&self) -> Option<State> {
        Some(self.image.mirrors[MIRROR].topics.get(TOPIC)?.state.clone())
    }

    fn epoch(&self) -> LeaderEpoch {
        self.image.partition(TOPIC, PartitionIndex(0)).map_or(LeaderEpoch(0), |it| it.leader_epoch)
    }

    fn replay<T>(&mut self, decision: Decision<T>) -> T {
        for record in &decision.records {
            self.image.replay(record).expect("a decision fits its image");
        }
        self.disk.log.enter_epoch(self.epoch());
        decision.answer
    }

    fn change(&mut self, change: &Change) {
        let (fixed, new_id) = (&StaticConfig::default(), &Uuid::max);
        let environment = Environment::new(NodeId(0), fixed, new_id);
        let decision = decisions::change_mirror(&self.image, environment, MIRROR, change);
        self.replay(decision).expect("the controller accepts it");
    }

    pub(super) fn command(&mut self, command: Command) {
        self.change(&Change::Command(command));
    }

    /// Lets the cut-over do without the marker of release 0.4.0.
    pub(super) fn upgrade(&mut self) {
        self.change(&Change::Upgrade);
        assert!(self.image.has_checked_mirrors());
    }

    fn raise_epoch(&mut self, above: LeaderEpoch) {
        self.replay(decisions::skip_leader_epochs(&self.image, &[(ID, PartitionIndex(0), above)]));
    }

    pub(super) fn follow(&mut self, source: &Source) {
        let (name, epochs, settings) = (TOPIC.to_owned(), vec![source.epoch], [].into());
        self.change(&Change::Follow(vec![SourceTopic { name, id: ID, epochs, settings }], NOW));
    }

    pub(super) fn step(&mut self, random: &mut Random, source: &Source) {
        self.now.0 += STEP_MS;
        let Some(state) = self.state() else { return self.follow(source) };
        match random.below(100) {
            0..30 if state.follows() => self.fetch(source, random.between(1, 900) as usize),
            30..60 => self.apply_response(),
            60..72 => self.commit(),
            72..76 => self.fail_over(random),
            76 => self.drain = Drain::default(),
            77 => self.follow(source),
            78..88 => self.seal(&state),
            88.. => self.lead_cut_over(source, &state),
            _ => {}
        }
    }

    /// Another replica leads, which may lack what is not committed.
    pub(super) fn fail_over(&mut self, random: &mut Random) {
        let uncommitted = self.disk.log.log_end_offset().0 - self.high_watermark.0;
        let end = self.high_watermark.plus(random.below(uncommitted as u64 + 1) as i64);
        self.disk.dirs.truncate(&self.disk.log, end, NOW).expect("the disk works");
        self.raise_epoch(LeaderEpoch(self.epoch().0 + 1));
        self.progress = Progress::new(NOW);
    }

    fn own_log(&self) -> OwnLog {
        let log = &self.disk.log;
        OwnLog {
            start: log.log_start_offset(),
            end: log.log_end_offset(),
            last_epoch: log.latest_epoch(),
            leader_epoch: self.epoch(),
            delete_retention: None,
        }
    }

    fn fetch(&mut self, source: &Source, bytes_max: usize) {
        let log = self.own_log();
        let mut position = self.progress.position(&log);
        if self.shortcut == Some(MirrorShortcut::IgnoresEpochs) {
            position.1 = LeaderEpoch::NONE;
        }
        match source.fetch(position, bytes_max) {
            Ok(fetched) => self.response = Some((self.epoch(), fetched)),
            Err(refusal) => {
                self.response = None;
                if self.progress.has_diverged(&log, refusal, (source.offsets(), source.epoch)) {
                    self.fail(&log);
                }
            }
        }
    }

    fn fail(&mut self, log: &OwnLog) {
        self.change(&Change::Fail(ID, Failure::Diverged { partition: 0, end: log.end }));
    }

    fn apply_response(&mut self) {
        let Some((leader_epoch, fetched)) = self.response.take() else { return };
        let log = OwnLog { leader_epoch, ..self.own_log() };
        // A former leader has its own progress, and only the log refuses what it appends.
        let (mut former, open) = (self.progress.clone(), self.open_transactions());
        let is_current = leader_epoch == self.epoch();
        let progress = if is_current { &mut self.progress } else { &mut former };
        match progress.fetched(&log, fetched, || open, NOW) {
            Step::Append(batches) if self.disk.append(&batches, leader_epoch) => {
                progress.appended(self.disk.log.log_end_offset(), None, NOW);
            }
            Step::RaiseEpoch(epoch) => self.raise_epoch(epoch),
            Step::Diverged if is_current => self.fail(&log),
            Step::MissedTransactions if is_current => {
                self.change(&Change::Fail(ID, Failure::MissedTransactions { partition: 0 }));
            }
            _ => {}
        }
        assert!(self.disk.log.latest_epoch() <= self.epoch(), "followers would refuse the log");
    }

    fn commit(&mut self) {
        self.high_watermark = self.disk.log.log_end_offset();
        if let Some(source) = &self.progress.source {
            self.disk.log.set_log_start_offset(source.start).expect("the disk works");
        }
    }

    fn open_transactions(&self) -> Vec<ProducerIdAndEpoch> {
        let producers = self.disk.log.active_producers().into_iter();
        let open = producers.filter(|it| it.current_txn_start.is_some());
        open.map(|it| ProducerIdAndEpoch { id: it.producer_id, epoch: it.epoch }).collect()
    }

    fn seal(&mut self, state: &State) {
        let State::Sealing(epochs) = state else { return };
        let log = &self.disk.log;
        let epoch = self.epoch();
        let batches = seal(log.log_end_offset(), &self.open_transactions(), epochs[0], epoch, NOW);
        if self.sealed.is_none_or(|(at, _)| at != epoch) && self.disk.append(&batches, epoch) {
            self.sealed = Some((epoch, log.log_end_offset()));
        }
    }

    fn lead_cut_over(&mut self, source: &Source, state: &State) {
        let is_sealed = self.sealed.is_some_and(|(epoch, end)| {
            let is_early = self.shortcut == Some(MirrorShortcut::OpensEarly);
            epoch == self.epoch() && (end <= self.high_watermark || is_early)
        });
        if let (State::Sealing(epochs), true) = (state, is_sealed) {
            let (_, epoch_end) = self.disk.log.end_offset_for_epoch(epochs[0]);
            let end = end_before_seal(epoch_end, self.high_watermark);
            self.change(&Change::Open([(TOPIC.to_owned(), vec![end])].into()));
        }
        let State::Draining(cut_over) = *state else { return };
        let start = self.disk.log.log_start_offset();
        let report = PartitionReport {
            high_watermark: self.high_watermark,
            source_end: self.progress.source.as_ref().map(|it| it.end),
            is_verified: self.progress.source.as_ref().is_some_and(|it| it.start <= start),
            open_transactions: self.open_transactions().iter().map(|it| it.id).collect(),
            ..PartitionReport::default()
        };
        let ends = [(TOPIC.to_owned(), vec![source.offsets().end])].into();
        let reports = [(TOPIC.to_owned(), vec![Some(report)])].into();
        // The operator forces the cut-over past transactions that will never be committed.
        let is_abandoned = |producer: &_| {
            source.is_ongoing(*producer)
                || self.shortcut == Some(MirrorShortcut::AbortsAnyTransaction)
        };
        let open = self.drain.observe(cut_over, (&ends, &reports), self.now);
        if open.is_ok_and(|open| open.iter().all(is_abandoned)) {
            self.change(&Change::Seal(cut_over, ends));
        }
    }
}
