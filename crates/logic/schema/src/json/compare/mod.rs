//! Checks whether one JSON Schema accepts all data of another, by Confluent's rules.
//!
//! `goal` defines the terms. `rules` applies the rules in `values`, `members` and `conditions`.
//! `search` finds the verdict, and `report` names the fields.

mod conditions;
mod goal;
mod members;
mod report;
mod rules;
mod search;
mod values;

use std::rc::Rc;

use super::graph::{self, Graph, Types};
use super::messages;
use crate::types::{Direction, Incompatibility};
pub(super) use goal::Policy;
use goal::{Context, Goal, Reader, Unfinished};

pub(super) fn incompatibilities(
    new: &Graph,
    old: &Graph,
    direction: Direction,
    policy: Policy,
) -> Vec<Incompatibility> {
    if new == old {
        return Vec::new();
    }
    let context = Context::new(new, old, direction);
    let reader = Reader::Schema(graph::ROOT);
    let outer = Goal { writer: Rc::default(), types: Types::ALL, reader, policy, swapped: false };
    let need = members::value_need(&context, &outer, &[graph::ROOT], graph::ROOT);
    let mut report = report::Report::new(search::Search::new(context));
    if let Err(Unfinished(why)) = need.and_then(|need| report.explain(need, messages::ROOT, 0)) {
        let reason = format!(
            "the check stopped, because {why}. Simplify the schema or the change, or set the \
             compatibility level to NONE"
        );
        report.found.push(Incompatibility { path: messages::ROOT.to_owned(), reason });
    }
    report.found
}
