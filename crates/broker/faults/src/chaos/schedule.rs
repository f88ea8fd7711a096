//! When the requests of one API and one topic, group or transactional ID get their next fault.

use super::moments::{Choice, Moment};
use crate::api_table::{Cause, cause_of};
use crate::messages::Effect;
use crate::random::Random;

#[derive(Debug)]
pub(super) struct Schedule {
    moment: &'static Moment,
    random: Random,
    /// The part of the opening that has not happened yet.
    opening: Vec<&'static [Choice]>,
    /// How many requests have had no fault. A rule that skips these repeats the next fault.
    pub(super) passed: u64,
    /// How many more requests pass in any case.
    gap: u64,
    /// Before this time, only the opening continues.
    pause_end_ms: i64,
    /// The group has been disrupted, and must make progress before its next fault.
    awaits_commit: bool,
}

impl Schedule {
    pub(super) fn new(moment: &'static Moment, random: Random, now_ms: i64) -> Self {
        let opening = moment.opening.to_vec();
        let mut schedule = Self {
            moment,
            random,
            opening,
            passed: 0,
            gap: 0,
            pause_end_ms: 0,
            awaits_commit: false,
        };
        if moment.opening.is_empty() {
            schedule.pause(now_ms);
        }
        schedule
    }

    /// The next fault if one is due, among those that `fits` accepts. A fault of the opening comes
    /// with its list.
    pub(super) fn due(
        &mut self,
        now_ms: i64,
        fits: &dyn Fn(&Choice) -> bool,
    ) -> Option<(Effect, Option<&'static [Choice]>)> {
        if self.awaits_commit || self.gap > 0 {
            return None;
        }
        for step in &self.opening {
            let choices: Vec<Choice> = step.iter().copied().filter(fits).collect();
            if let Some((_, effect)) = self.random.pick(&choices) {
                return Some((effect, Some(*step)));
            }
        }
        if now_ms < self.pause_end_ms {
            return None;
        }
        let all = self.moment.opening.iter().copied().flatten().chain(self.moment.others);
        let choices: Vec<Choice> = all.copied().filter(fits).collect();
        self.random.pick(&choices).map(|(_, effect)| (effect, None))
    }

    pub(super) fn note_pass(&mut self) {
        self.passed += 1;
        if !self.awaits_commit {
            self.gap = self.gap.saturating_sub(1);
        }
    }

    pub(super) fn note_fault(&mut self, effect: Effect, step: Option<&[Choice]>, now_ms: i64) {
        self.opening.retain(|other| Some(*other) != step);
        self.awaits_commit = match effect {
            Effect::Error(error) => {
                matches!(cause_of(error), Some(Cause::Rebalance | Cause::MemberExpelled))
            }
            other => other == Effect::Rebalance,
        };
        self.gap = u64::from(!self.awaits_commit) + self.random.below(3);
        self.pause(now_ms);
    }

    pub(super) fn note_commit(&mut self, now_ms: i64) {
        if std::mem::take(&mut self.awaits_commit) {
            self.pause(now_ms);
        }
    }

    fn pause(&mut self, now_ms: i64) {
        self.pause_end_ms = now_ms + self.random.within(self.moment.pause_ms.clone());
    }
}
