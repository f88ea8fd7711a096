//! The rules for `not`, `if`, `contains`, `propertyNames` and dependent schemas.

use std::rc::Rc;

use super::goal::{Context, Finished, Goal, Need, Policy, Reader, keyword_ids};
use crate::json::graph::{Id, Node, Types};
use crate::json::messages::quoted;

pub(super) fn needs(context: &Context<'_>, goal: &Goal, id: Id) -> Finished<Vec<Need>> {
    let (node, writers) = (&context.reader_graph(goal)[id], context.writer_nodes(goal));
    let types = goal.types & node.types;
    let written = |keyword| writers.iter().filter_map(|x| x.child(keyword)).collect::<Vec<_>>();
    let mut needs = Vec::new();
    if let Some(reader) = node.child("not") {
        let goals = written("not").into_iter().map(|x| context.reversed_goal(goal, x, reader));
        let need = Need::any_of(goals.collect::<Finished<_>>()?);
        needs.push(need.because(stricter(context, "the keyword not")));
    }
    if node.child("if").is_some() {
        let graph = context.writer_graph(goal);
        let conditionals = keyword_ids(&goal.writer).filter(|&x| graph[x].child("if").is_some());
        let goals = conditionals.map(|writer| Goal {
            writer: Rc::default(),
            reader: Reader::Conditional { reader: id, writer },
            ..*goal
        });
        needs.push(Need::any_of(goals.collect()).because(stricter(context, "if, then and else")));
    }
    if let Some(reader) = node.child("contains").filter(|_| types.overlaps(Types::ARRAY)) {
        let may_be_empty =
            |node: &Node| node.assertions.get("minContains").is_some_and(|count| count == 0);
        let candidates = writers.iter().filter(|x| may_be_empty(node) || !may_be_empty(x));
        let candidates = candidates.filter_map(|writer| writer.child("contains"));
        let goals = candidates.map(|writer| context.goal(goal, &[writer], reader));
        let need = Need::any_of(goals.collect::<Finished<_>>()?);
        needs.push(need.because(stricter(context, "contains")));
        if node.assertions.contains_key("maxContains") {
            let goals = written("contains").into_iter();
            let goals = goals.map(|writer| context.reversed_goal(goal, writer, reader));
            let need = Need::any_of(goals.collect::<Finished<_>>()?);
            needs.push(need.because(stricter(context, "contains")));
        }
    }
    if !types.overlaps(Types::OBJECT) {
        return Ok(needs);
    }
    if let Some(reader) = node.child("propertyNames") {
        let names = only(Types::STRING, context.goal(goal, &written("propertyNames"), reader)?);
        needs.push(Need::any_of(vec![names]).because(stricter(context, "propertyNames")));
    }
    for (name, &reader) in &node.dependent_schemas {
        context.spend((1 + writers.len()) * (1 + name.len() / 256))?;
        let ids: Vec<_> =
            writers.iter().filter_map(|x| x.dependent_schemas.get(name).copied()).collect();
        let need = Need::any_of(vec![only(Types::OBJECT, context.goal(goal, &ids, reader)?)]);
        let what = format!("the dependency of {}", quoted(name));
        needs.push(if ids.is_empty() { need.because(stricter(context, &what)) } else { need });
    }
    Ok(needs)
}

/// Two conditionals must select the same values, and the reader's branches must accept more.
pub(super) fn conditional_needs(
    context: &Context<'_>,
    goal: &Goal,
    reader: Id,
    writer: Id,
) -> Finished<Vec<Need>> {
    let (reader, writer) =
        (&context.reader_graph(goal)[reader], &context.writer_graph(goal)[writer]);
    let mut goals = Vec::new();
    if let (Some(reader), Some(writer)) = (reader.child("if"), writer.child("if")) {
        goals.push(Goal { policy: Policy::Exact, ..context.goal(goal, &[writer], reader)? });
        goals.push(context.reversed_goal(goal, writer, reader)?);
    }
    for keyword in ["then", "else"] {
        if let Some(reader) = reader.child(keyword) {
            let branch = context.goal(goal, writer.child(keyword).as_slice(), reader)?;
            goals.push(only(goal.types, branch));
        }
    }
    Ok(goals.into_iter().map(|goal| Need::any_of(vec![goal])).collect())
}

fn only(types: Types, goal: Goal) -> Goal {
    Goal { types: goal.types & types, ..goal }
}

fn stricter(context: &Context<'_>, what: &str) -> String {
    let (reader, writer, advice) = (context.reader, context.writer, context.keep(what));
    format!("with {what}, {reader} may reject values that {writer} allows. {advice}")
}
