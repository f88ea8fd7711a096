//! Decides whether a goal holds. Each result is kept, so shared subschemas are compared once.
//!
//! A goal that depends on itself, through a recursive schema, is assumed to hold meanwhile.

use std::collections::HashMap;

use super::goal::{Context, Finished, Goal, Need, Reader, Unfinished};
use super::rules;

/// The number of goals inside each other. One level of a schema takes two, or five with a union.
const DEPTH_MAX: usize = 3000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    InProgress { was_assumed: bool },
    Holds,
    Fails,
}

pub(super) struct Search<'a> {
    pub(super) context: Context<'a>,
    states: HashMap<Goal, State>,
    /// The goals that hold, in the order in which that was found.
    proven: Vec<Goal>,
    /// For a list of alternatives, the last one that held. Two versions mostly keep their order.
    last_choices: HashMap<Reader, usize>,
}

impl<'a> Search<'a> {
    pub(super) fn new(context: Context<'a>) -> Self {
        Self { context, states: HashMap::new(), proven: Vec::new(), last_choices: HashMap::new() }
    }

    pub(super) fn is_met(&mut self, need: &Need, depth: usize) -> Finished<bool> {
        if depth > DEPTH_MAX {
            let why = format!("the comparison exceeds the limit of {DEPTH_MAX} nested steps");
            return Err(Unfinished(why));
        }
        let Some(first) = need.goals.first() else { return Ok(false) };
        let list = match first.reader {
            Reader::Conditional { writer, .. } => Reader::Conditional { reader: 0, writer },
            other => other,
        };
        let start = self.last_choices.get(&list).copied().unwrap_or(0);
        let count = self.context.choices(need);
        for choice in (start..start + count).map(|choice| choice % count) {
            if self.holds(&self.context.choice(need, choice), depth)? {
                if count > 1 {
                    self.last_choices.insert(list, choice);
                }
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn holds(&mut self, goal: &Goal, depth: usize) -> Finished<bool> {
        self.context.spend(2 + goal.writer.len())?;
        if let Some(state) = self.states.get_mut(goal) {
            if let State::InProgress { was_assumed } = state {
                *was_assumed = true;
            }
            return Ok(*state != State::Fails);
        }
        self.states.insert(goal.clone(), State::InProgress { was_assumed: false });
        let proven_before = self.proven.len();
        for need in rules::needs(&self.context, goal)? {
            if !self.is_met(&need, depth + 1)? {
                let state = self.states.insert(goal.clone(), State::Fails);
                if state == Some(State::InProgress { was_assumed: true }) {
                    // These results may rest on the assumption, which was wrong.
                    for dependent in self.proven.drain(proven_before..) {
                        self.states.remove(&dependent);
                    }
                }
                return Ok(false);
            }
        }
        self.states.insert(goal.clone(), State::Holds);
        self.proven.push(goal.clone());
        Ok(true)
    }
}
