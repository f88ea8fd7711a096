//! Computes a request's time in each stage from the timestamps that its connection records.
//!
//! Called by `net/` for every request, with the time since the request's last byte was read. Times
//! are in microseconds, and saturate at 71 minutes.

use std::time::Duration;

use gofka_core::trace::{ByStage, Stage};

fn micros(time: Duration) -> u32 {
    let whole = u32::try_from(time.as_secs()).unwrap_or(u32::MAX);
    whole.saturating_mul(1_000_000).saturating_add(time.subsec_micros())
}

/// What a handler knows about its stage two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Waits {
    /// So much of it was what the client has asked for, and is not slow.
    long_poll_us: u32,
    /// What the rest counts as.
    rest: Stage,
}

impl Waits {
    /// All of it counts as `stage`.
    pub const fn all(stage: Stage) -> Self {
        Self { long_poll_us: 0, rest: stage }
    }

    /// For `time` it has waited for records that nobody had written yet.
    pub fn long_poll(time: Duration, rest: Stage) -> Self {
        Self { long_poll_us: micros(time), rest }
    }

    /// All of it was a wait that the protocol wants, as for the other members of a group.
    pub const INTENDED: Self = Self { long_poll_us: u32::MAX, rest: Stage::Remote };

    /// The long poll.
    pub fn intended(self) -> Duration {
        Duration::from_micros(self.long_poll_us.into())
    }
}

/// When a request came how far, counted from its last byte.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_field_names, reason = "it is their unit")]
pub struct Marks {
    began_us: u32,
    handled_us: u32,
    /// The most there is while nobody has said so: then it was ready when it was taken.
    ready_us: u32,
    /// So long it was ready behind a long poll.
    excused_us: u32,
}

impl Marks {
    /// Of a request whose stage one `began`, and had `handled` it, at these times.
    pub fn new(began: Duration, handled: Duration) -> Self {
        let (began_us, handled_us) = (micros(began), micros(handled));
        Self { began_us, handled_us, ready_us: u32::MAX, excused_us: 0 }
    }

    /// It has no stage two.
    pub fn ready_at_once(&mut self) {
        self.ready_us = self.handled_us;
    }

    /// Its answer is made, and may not leave at once.
    pub fn ready(&mut self, now: Duration) {
        self.ready_us = micros(now);
    }

    /// An earlier request of its connection has just ended a long poll of `time`. The client has
    /// put this one behind it, so that it is not slow by that either.
    pub fn behind_long_poll(&mut self, now: Duration, time: Duration) {
        let queued = micros(now).saturating_sub(self.ready_us);
        self.excused_us = self.excused_us.saturating_add(micros(time)).min(queued);
    }

    /// Its times, where it gets no answer.
    pub fn unanswered(&self) -> StageTimes {
        let mut times = StageTimes::default();
        times.add(Stage::RequestQueue, self.began_us);
        times.add(Stage::Local, self.handled_us.saturating_sub(self.began_us));
        times
    }

    /// Its times until now, when its answer is `taken` to be sent.
    pub fn answered(&self, taken: Duration, waits: Waits) -> StageTimes {
        let taken_us = micros(taken);
        let ready_us = self.ready_us.min(taken_us);
        let later_us = ready_us.saturating_sub(self.handled_us);
        let long_poll_us = waits.long_poll_us.min(later_us);
        let mut times = self.unanswered();
        if later_us > long_poll_us {
            times.add(waits.rest, later_us - long_poll_us);
        }
        times.add(Stage::ResponseQueue, (taken_us - ready_us).saturating_sub(self.excused_us));
        times.long_poll_us = long_poll_us.saturating_add(self.excused_us);
        times
    }
}

/// How long a request was in each of the stages that it has come to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StageTimes {
    stages_us: [u32; Stage::ALL.len()],
    /// A bit for each stage that it has come to.
    visited: u8,
    total_us: u32,
    long_poll_us: u32,
}

impl StageTimes {
    fn add(&mut self, stage: Stage, micros: u32) {
        let own = &mut self.stages_us[stage as usize];
        *own = own.saturating_add(micros);
        self.total_us = self.total_us.saturating_add(micros);
        self.visited |= 1 << stage as u8;
    }

    /// Adds `time` in `stage`.
    pub fn spend(&mut self, stage: Stage, time: Duration) {
        self.add(stage, micros(time));
    }

    /// The stages that it has come to, with its microseconds in each.
    pub fn iter(&self) -> impl Iterator<Item = (Stage, u32)> {
        let all = Stage::ALL.into_iter().zip(self.stages_us);
        all.filter(|(stage, _)| self.visited & (1 << *stage as u8) != 0)
    }

    /// The same by their names.
    pub fn by_name(&self) -> ByStage {
        self.iter().map(|(stage, micros)| (stage.name().to_owned(), micros)).collect()
    }

    /// In all stages together.
    pub fn total_us(&self) -> u32 {
        self.total_us
    }

    /// What it has waited besides, as its client had asked.
    pub fn long_poll_us(&self) -> u32 {
        self.long_poll_us
    }
}

#[cfg(test)]
mod tests {
    use Stage::{Local, Remote, Replicas, RequestQueue, ResponseQueue};

    use super::*;

    const fn us(micros: u64) -> Duration {
        Duration::from_micros(micros)
    }

    fn check(times: StageTimes, stages: &[(Stage, u32)], long_poll_us: u32) {
        assert_eq!(times.iter().collect::<Vec<_>>(), stages);
        assert_eq!(times.total_us(), stages.iter().map(|(_, micros)| micros).sum::<u32>());
        assert_eq!(times.long_poll_us(), long_poll_us);
    }

    #[test]
    fn an_answer_that_is_ready_at_once_has_no_stage_two() {
        let mut marks = Marks::new(us(5), us(25));
        check(marks.unanswered(), &[(RequestQueue, 5), (Local, 20)], 0);
        marks.ready_at_once();
        let times = marks.answered(us(100), Waits::all(Remote));
        check(times, &[(RequestQueue, 5), (Local, 20), (ResponseQueue, 75)], 0);
    }

    #[test]
    fn stage_two_lasts_until_the_answer_is_ready_or_else_taken() {
        let mut marks = Marks::new(us(0), us(20));
        let times = marks.answered(us(900), Waits::all(Replicas));
        check(times, &[(RequestQueue, 0), (Local, 20), (Replicas, 880), (ResponseQueue, 0)], 0);
        marks.ready(us(700));
        let times = marks.answered(us(900), Waits::all(Replicas));
        check(times, &[(RequestQueue, 0), (Local, 20), (Replicas, 680), (ResponseQueue, 200)], 0);
    }

    #[test]
    fn a_long_poll_counts_in_no_stage() {
        let marks = Marks::new(us(0), us(20));
        let fetch = marks.answered(us(503_020), Waits::long_poll(us(500_000), Local));
        check(fetch, &[(RequestQueue, 0), (Local, 3_020), (ResponseQueue, 0)], 500_000);
        let join = marks.answered(us(3_000_020), Waits::INTENDED);
        check(join, &[(RequestQueue, 0), (Local, 20), (ResponseQueue, 0)], 3_000_000);
    }

    #[test]
    fn time_queued_behind_a_long_poll_is_not_counted() {
        for (long_poll, queued, excused) in [(500_000, 10, 400_000), (100_000, 300_010, 100_000)] {
            let mut marks = Marks::new(us(0), us(20));
            marks.ready_at_once();
            marks.behind_long_poll(us(400_020), us(long_poll));
            let times = marks.answered(us(400_030), Waits::all(Remote));
            check(times, &[(RequestQueue, 0), (Local, 20), (ResponseQueue, queued)], excused);
        }
        let mut waiting = Marks::new(us(0), us(20));
        waiting.behind_long_poll(us(400), us(400));
        let times = waiting.answered(us(520), Waits::all(Remote));
        check(times, &[(RequestQueue, 0), (Local, 20), (Remote, 500), (ResponseQueue, 0)], 0);
    }

    #[test]
    fn very_long_times_saturate() {
        let day = Duration::from_secs(86_400);
        let mut times = Marks::new(day, day * 2).answered(day * 3, Waits::all(Remote));
        times.spend(Stage::ResponseSend, Duration::MAX);
        assert_eq!(times.total_us(), u32::MAX);
    }
}
