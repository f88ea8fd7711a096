//! Replaces a goal with its needs. This file has the rules for `allOf`, `anyOf` and `oneOf`.
//!
//! As in Confluent, a value of `oneOf` is accepted if one alternative accepts it, even if a second
//! alternative does, too.

use std::collections::BTreeSet;

use super::goal::{Context, Finished, Goal, Need, Part, Reader, Union};
use super::{conditions, members, values};
use crate::json::graph::Types;

pub(super) fn needs(context: &Context<'_>, goal: &Goal) -> Finished<Vec<Need>> {
    if goal.types == Types::NONE {
        return Ok(Vec::new());
    }
    let graph = context.reader_graph(goal);
    let unions = goal.writer.iter().filter_map(|part| match part {
        Part::Union(union) => Some(*union),
        _ => None,
    });
    match (goal.reader, &unions.collect::<Vec<_>>()[..]) {
        (Reader::Schema(id), _) => {
            let parts = context.parts(graph, &[id])?.0.into_iter().map(|part| match part {
                Part::Keywords(id) => Reader::Keywords(id),
                Part::Union(union) | Part::Decided(union) => Reader::Union(union),
            });
            Ok(parts.map(|part| Need::any_of(vec![goal.with_reader(part)])).collect())
        }
        (Reader::Conditional { reader, writer }, _) => {
            conditions::conditional_needs(context, goal, reader, writer)
        }
        (Reader::Keywords(id), []) => {
            let mut needs = members::needs(context, goal, id)?;
            needs.splice(0..0, values::needs(context, goal, &graph[id])?);
            needs.extend(conditions::needs(context, goal, id)?);
            Ok(needs)
        }
        (Reader::Union(union), []) => {
            let each_type = goal.types.split().map(|(_, types)| Goal { types, ..goal.clone() });
            Ok(each_type
                .map(|goal| Need { union: Some(union), ..Need::any_of(vec![goal]) })
                .collect())
        }
        (_, [union]) => each_alternative(context, goal, *union),
        // One of the writer's unions must be enough. Their combinations would be too many.
        (_, unions) => {
            context.spend(unions.len() * goal.writer.len())?;
            let goals = unions.iter().map(|&kept| Goal {
                writer: decided(&goal.writer, |union| union != kept).into(),
                ..*goal
            });
            Ok(vec![Need::any_of(goals.collect())])
        }
    }
}

/// The reader must accept each alternative of the writer's union.
fn each_alternative(context: &Context<'_>, goal: &Goal, union: Union) -> Finished<Vec<Need>> {
    let graph = context.writer_graph(goal);
    let mut needs = Vec::new();
    for &alternative in union.alternatives(graph) {
        context.spend(goal.writer.len())?;
        let (parts, own_types) = context.parts(graph, &[alternative])?;
        let mut writer = decided(&goal.writer, |_| true);
        for part in parts {
            if !matches!(part, Part::Union(union) if writer.contains(&Part::Decided(union))) {
                writer.insert(part);
            }
        }
        // Confluent compares two unions by their alternatives, even those that cannot occur.
        let types = match (goal.types & own_types, goal.reader) {
            (Types::NONE, Reader::Union(_)) => own_types,
            (types, _) => types,
        };
        needs.push(Need::any_of(vec![Goal { writer: writer.into(), types, ..*goal }]));
    }
    Ok(needs)
}

fn decided(parts: &BTreeSet<Part>, is_decided: impl Fn(Union) -> bool) -> BTreeSet<Part> {
    let decide = |&part: &Part| match part {
        Part::Union(union) if is_decided(union) => Part::Decided(union),
        other => other,
    };
    parts.iter().map(decide).collect()
}
