//! The current rules with their counts, and the decision which of them fires for a request.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::messages::{ClientRequest, Fault};
use crate::random::Random;
use crate::rule::{InvalidRule, Rule, RuleSpec};

const RULES_MAX: usize = 10_000;

/// A rule and its counts, as the HTTP API shows them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RuleState {
    pub id: u64,
    /// How often the rule has fired. A hit counts once the request has had its effect.
    pub hits: u64,
    /// How often it can still fire; `None` without a limit.
    pub remaining: Option<u64>,
    pub rule: RuleSpec,
}

#[derive(Debug)]
struct Entry {
    rule: Rule,
    hits: u64,
    remaining: Option<u64>,
    to_skip: u64,
    random: Random,
}

#[derive(Debug, Default)]
pub(crate) struct RuleSet {
    entries: BTreeMap<u64, Entry>,
    last_id: u64,
}

impl RuleSet {
    pub(crate) fn add(&mut self, spec: RuleSpec) -> Result<RuleState, InvalidRule> {
        if self.entries.len() >= RULES_MAX {
            return Err(InvalidRule(format!("there are {RULES_MAX} rules already. Remove some")));
        }
        let entry = Entry {
            hits: 0,
            remaining: spec.limit(),
            to_skip: spec.skip.unwrap_or(0),
            random: Random::new(spec.seed.unwrap_or(0)),
            rule: Rule::new(spec)?,
        };
        let id = self.next_id();
        Ok(self.entries.entry(id).or_insert(entry).state(id))
    }

    /// An ID that no other rule has. The faults of chaos get one too.
    pub(crate) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(crate) fn get(&self, id: u64) -> Option<RuleState> {
        self.entries.get(&id).map(|entry| entry.state(id))
    }

    pub(crate) fn list(&self) -> Vec<RuleState> {
        self.entries.iter().map(|(id, entry)| entry.state(*id)).collect()
    }

    pub(crate) fn remove(&mut self, id: u64) -> Option<RuleState> {
        self.entries.remove(&id).map(|entry| entry.state(id))
    }

    pub(crate) fn clear(&mut self) {
        self.entries.clear();
    }

    /// The oldest rule that fires for `request`. Later rules do not see that request.
    pub(crate) fn decide(&mut self, request: &ClientRequest) -> Option<Fault> {
        self.entries.iter_mut().filter(|it| it.1.remaining != Some(0)).find_map(|(id, entry)| {
            let (effect, selected) = entry.rule.select(request)?;
            entry.fires().then_some(Fault { rule: *id, effect, selected })
        })
    }

    pub(crate) fn count_hit(&mut self, id: u64) {
        if let Some(entry) = self.entries.get_mut(&id) {
            entry.hits += 1;
        }
    }
}

impl Entry {
    fn state(&self, id: u64) -> RuleState {
        RuleState { id, hits: self.hits, remaining: self.remaining, rule: self.rule.spec.clone() }
    }

    /// Whether the rule fires for one more matching request.
    fn fires(&mut self) -> bool {
        if self.to_skip > 0 {
            self.to_skip -= 1;
            return false;
        }
        let fires = self.rule.spec.rate.is_none_or(|rate| self.random.chance(rate));
        self.remaining = self.remaining.map(|remaining| remaining - u64::from(fires));
        fires
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rule::tests::{produce, spec};

    /// For each of `count` requests, the ID of the rule that fires, or a dot.
    fn fired(rules: &[&str], count: usize) -> String {
        let mut set = RuleSet::default();
        for flags in rules {
            set.add(spec(&format!("--disconnect {flags}"))).unwrap();
        }
        let decisions = (0..count).map(|_| set.decide(&produce(&[("t", 0)])));
        decisions.map(|fault| fault.map_or(".".to_owned(), |it| it.rule.to_string())).collect()
    }

    #[test]
    fn rules_fire_as_often_as_they_say_and_the_oldest_goes_first() {
        assert_eq!(fired(&[""], 3), "1..");
        assert_eq!(fired(&["--times 2 --skip 1"], 5), ".11..");
        assert_eq!(fired(&["--times 2", "--always"], 5), "11222");
        assert_eq!(fired(&["--topic other --always", ""], 2), "2.");
    }

    #[test]
    fn a_seed_selects_the_same_requests_at_the_given_rate() {
        let first = fired(&["--rate 0.25 --seed 7"], 1_000);
        assert_eq!(first, fired(&["--rate 0.25 --seed 7"], 1_000));
        assert_ne!(first, fired(&["--rate 0.25 --seed 8"], 1_000));
        assert!((200..300).contains(&first.matches('1').count()), "{first}");
        assert_eq!(fired(&["--rate 0.25 --times 3"], 1_000).matches('1').count(), 3);
    }
}
