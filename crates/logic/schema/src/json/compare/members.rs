//! The rules for the properties of objects and the items of arrays.
//!
//! Open, closed and partially open content models follow from one rule: for each possible member,
//! the reader's subschemas for it must accept what the writer's subschemas for it allow. Different
//! patterns in `patternProperties` are assumed to match different names.

use std::collections::BTreeSet;

use super::goal::{Context, Finished, Goal, Need, Policy, keyword_ids};
use crate::json::graph::{Graph, Id, Node, Types};
use crate::json::messages::{property_step, quoted};
use crate::types::Direction;

/// A member of an object or array, or a class of members.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Member<'a> {
    Property(&'a str),
    Matching(&'a str),
    OtherProperties,
    Item(usize),
    OtherItems,
}

impl Member<'_> {
    fn step(self) -> String {
        match self {
            Self::Property(name) => property_step(name),
            Self::Matching(pattern) => format!("[pattern {}]", quoted(pattern)),
            Self::OtherProperties => ".*".to_owned(),
            Self::Item(index) => format!("[{index}]"),
            Self::OtherItems => "[*]".to_owned(),
        }
    }

    /// The keywords for a member that has no subschema of its own.
    fn fallbacks(self) -> [&'static str; 2] {
        match self {
            Self::Item(_) | Self::OtherItems => ["items", "unevaluatedItems"],
            _ => ["additionalProperties", "unevaluatedProperties"],
        }
    }
}

pub(super) fn needs(context: &Context<'_>, goal: &Goal, id: Id) -> Finished<Vec<Need>> {
    let node = &context.reader_graph(goal)[id];
    let (types, writers) = (goal.types & node.types, context.writer_nodes(goal));
    let has_fallback =
        |member: Member<'_>| member.fallbacks().iter().any(|x| node.child(x).is_some());
    let (mut members, mut needs) = (BTreeSet::new(), Vec::new());
    if types.overlaps(Types::OBJECT) {
        let is_open = node.pattern_properties.is_empty() && !has_fallback(Member::OtherProperties);
        for node in writers.iter().filter(|_| !is_open).chain([&node]) {
            context.spend(node.properties.len() + node.pattern_properties.len())?;
            members.extend(node.properties.keys().map(|name| Member::Property(name)));
            members.extend(node.pattern_properties.keys().map(|name| Member::Matching(name)));
        }
        members.insert(Member::OtherProperties);
    }
    if types.overlaps(Types::ARRAY) {
        let written = writers.iter().map(|writer| writer.prefix_items.len()).max().unwrap_or(0);
        let read = node.prefix_items.len();
        if read > 0 && written == 0 && writers.iter().any(|x| x.child("items").is_some()) {
            return Ok(vec![Need::refused(format!(
                "{} describes the items by position, but {} has one schema for all. Keep the form \
                 of the old schema",
                context.reader, context.writer
            ))]);
        }
        members.extend((0..read.max(written)).map(Member::Item).chain([Member::OtherItems]));
    }
    for member in members {
        needs.extend(member_needs(context, goal, id, member)?);
    }
    Ok(needs)
}

fn member_needs<'a>(
    context: &Context<'a>,
    goal: &Goal,
    id: Id,
    member: Member<'a>,
) -> Finished<Vec<Need>> {
    let reader_graph = context.reader_graph(goal);
    let (readers, reader_declares) = subschemas(context, reader_graph, id, member)?;
    if readers.is_empty() {
        return Ok(Vec::new());
    }
    let (mut writers, mut writer_declares) = (Vec::new(), false);
    for writer in keyword_ids(&goal.writer) {
        let (ids, declares) = subschemas(context, context.writer_graph(goal), writer, member)?;
        writers.extend(ids);
        writer_declares |= declares;
    }
    let is_property = matches!(member, Member::Property(_) | Member::Matching(_));
    let mut needs = Vec::new();
    for reader in readers {
        let mut need = value_need(context, goal, &writers, reader)?.at(member.step());
        let is_open = need.goals.first().is_some_and(|goal| goal.writer.is_empty());
        let is_added = reader_declares && !writer_declares && is_open;
        let is_closed = !reader_declares && reader_graph[reader].types == Types::NONE;
        if is_property && (is_added || is_closed) && goal.policy == Policy::Lenient {
            continue;
        }
        if is_added && is_property {
            need = need.because(added_to_open_model(context.direction).to_owned());
        } else if is_closed {
            need = need.because(missing_in_closed_model(context, member));
        }
        needs.push(need);
    }
    Ok(needs)
}

/// The need that `reader` accepts the values of `writers`. It includes two changes that Confluent
/// refuses even if they lose no value.
pub(super) fn value_need(
    context: &Context<'_>,
    outer: &Goal,
    writers: &[Id],
    reader: Id,
) -> Finished<Need> {
    let goal = context.goal(outer, writers, reader)?;
    if writers.len() == 1 {
        let forms = |graph: &Graph, ids: &[Id]| {
            let ids = context.flatten(graph, ids)?;
            let any = |test: fn(&Node) -> bool| ids.iter().any(|&id| test(&graph[id]));
            let (any_of, one_of) = (any(|x| !x.any_of.is_empty()), any(|x| !x.one_of.is_empty()));
            Ok((any_of, one_of, any(|x| x.child("if").is_some()), any(Node::has_keywords)))
        };
        let written: Finished<_> = forms(context.writer_graph(outer), writers);
        let changed = match (written?, forms(context.reader_graph(outer), &[reader])?) {
            ((true, false, ..), (false, true, ..)) => Some(("anyOf", "has oneOf")),
            ((_, _, true, _), (false, false, false, true)) => Some(("if", "does not")),
            _ => None,
        };
        if let Some((written, read)) = changed {
            let (writer, reader) = (context.writer, context.reader);
            return Ok(Need::refused(format!(
                "{writer} has {written}, but {reader} {read}. Keep the form of the old schema"
            )));
        }
    }
    Ok(Need::any_of(vec![goal]))
}

/// The subschemas that `id` applies to a member, and whether it declares that member.
fn subschemas<'a>(
    context: &Context<'a>,
    graph: &'a Graph,
    id: Id,
    member: Member<'a>,
) -> Finished<(Vec<Id>, bool)> {
    let own = declared(context, &graph[id], member)?;
    if !own.is_empty() {
        return Ok((own, true));
    }
    let [additional, unevaluated] = member.fallbacks();
    let fallback = match (graph[id].child(additional), graph[id].child(unevaluated)) {
        (None, Some(_)) if is_evaluated(context, graph, id, member)? => None,
        (additional, unevaluated) => additional.or(unevaluated),
    };
    Ok((fallback.into_iter().collect(), false))
}

fn declared<'a>(context: &Context<'a>, node: &'a Node, member: Member<'a>) -> Finished<Vec<Id>> {
    let mut ids = Vec::new();
    context.spend(1)?;
    match member {
        Member::Property(name) => {
            context.spend(name.len() / 256)?;
            ids.extend(node.properties.get(name));
            for (pattern, &id) in &node.pattern_properties {
                if context.matches(pattern, name)? {
                    ids.push(id);
                }
            }
        }
        Member::Matching(pattern) => {
            context.spend(pattern.len() / 256)?;
            ids.extend(node.pattern_properties.get(pattern));
        }
        Member::Item(index) => ids.extend(node.prefix_items.get(index)),
        Member::OtherProperties | Member::OtherItems => {}
    }
    Ok(ids)
}

/// Whether another subschema for the same value may evaluate the member.
fn is_evaluated<'a>(
    context: &Context<'a>,
    graph: &'a Graph,
    id: Id,
    member: Member<'a>,
) -> Finished<bool> {
    let (mut seen, mut pending) = (BTreeSet::from([id]), graph[id].in_place().collect::<Vec<_>>());
    while let Some(id) = pending.pop() {
        context.spend(1)?;
        if seen.insert(id) {
            let has_fallback = member.fallbacks().iter().any(|x| graph[id].child(x).is_some());
            if has_fallback || !declared(context, &graph[id], member)?.is_empty() {
                context.spend(pending.len())?;
                return Ok(true);
            }
            pending.extend(graph[id].in_place());
        }
    }
    Ok(false)
}

fn added_to_open_model(direction: Direction) -> &'static str {
    match direction {
        Direction::Backward => {
            "the new schema adds this property, but the old schema has an open content model, so \
             its data may already hold the property with any value. Set compatibilityPolicy to \
             LENIENT or the level to FORWARD, or use \"additionalProperties\": false from the \
             first version on"
        }
        Direction::Forward => {
            "the new schema removes this property and has an open content model, so its data may \
             hold the property with a value that the old schema rejects. Keep the property, or set \
             compatibilityPolicy to LENIENT"
        }
    }
}

fn missing_in_closed_model(context: &Context<'_>, member: Member<'_>) -> String {
    let (reader, writer) = (context.reader, context.writer);
    let (what, advice) = match (member, context.direction) {
        (Member::Item(_) | Member::OtherItems, _) => ("these items", context.keep("the items")),
        (Member::OtherProperties, _) => ("other properties", context.keep("additionalProperties")),
        (_, Direction::Backward) => {
            ("this property", "Keep the property, or set compatibilityPolicy to LENIENT".to_owned())
        }
        (_, Direction::Forward) => {
            ("this property", "Leave it out, or set compatibilityPolicy to LENIENT".to_owned())
        }
    };
    format!("{writer} allows {what}, but the closed content model of {reader} does not. {advice}")
}
