//! The rules for keywords without subschemas: types, enums, bounds and required properties.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use serde_json::Value;

use super::goal::{Context, Finished, Goal, Need, Policy};
use crate::json::graph::{Node, Types};
use crate::json::messages::{listed, property_step, quoted};
use crate::types::Direction;

/// Each bound, the types that it applies to, and how a stricter limit compares to a looser one.
const BOUNDS: [(&str, Types, Ordering); 12] = [
    ("minimum", Types::NUMBER, Ordering::Greater),
    ("exclusiveMinimum", Types::NUMBER, Ordering::Greater),
    ("maximum", Types::NUMBER, Ordering::Less),
    ("exclusiveMaximum", Types::NUMBER, Ordering::Less),
    ("minLength", Types::STRING, Ordering::Greater),
    ("maxLength", Types::STRING, Ordering::Less),
    ("minItems", Types::ARRAY, Ordering::Greater),
    ("maxItems", Types::ARRAY, Ordering::Less),
    ("minContains", Types::ARRAY, Ordering::Greater),
    ("maxContains", Types::ARRAY, Ordering::Less),
    ("minProperties", Types::OBJECT, Ordering::Greater),
    ("maxProperties", Types::OBJECT, Ordering::Less),
];

pub(super) fn needs(context: &Context<'_>, goal: &Goal, node: &Node) -> Finished<Vec<Need>> {
    let writers = context.writer_nodes(goal);
    let (reader, writer) = (context.reader, context.writer);
    let mut reasons = Vec::new();
    if !node.types.contains(goal.types) {
        let (accepted, written) = (type_names(node.types), type_names(goal.types));
        let advice = context.keep("the type");
        reasons
            .push(format!("{reader} accepts {accepted}, but {writer} allows {written}. {advice}"));
    }
    let types = goal.types & node.types;
    if types != Types::NONE {
        reasons.extend(missing_values(context, &writers, node)?);
    }
    for (keyword, limit) in &node.assertions {
        context.spend(writers.len() * (1 + limit.as_str().map_or(0, str::len) / 256))?;
        if !is_implied(keyword, limit, &writers, types) {
            let show = |limit: &Value| limit.as_str().map_or_else(|| limit.to_string(), quoted);
            let written = writers.iter().find_map(|writer| writer.assertions.get(keyword));
            reasons.push(format!(
                "{reader} has {keyword} {}, but {writer} has {}. {}",
                show(limit),
                written.map_or_else(|| "none".to_owned(), show),
                context.keep(keyword)
            ));
        }
    }
    let mut needs: Vec<_> = reasons.into_iter().map(Need::refused).collect();
    if types.overlaps(Types::OBJECT) {
        needs.extend(required(context, goal, &writers, node)?);
        needs.extend(dependent_required(context, &writers, node)?);
    }
    Ok(needs)
}

pub(super) fn type_names(types: Types) -> String {
    match types {
        Types::NONE => "no value".to_owned(),
        Types::ALL => "any type".to_owned(),
        _ => format!("the type {}", types.names().join(" or ")),
    }
}

fn missing_values(
    context: &Context<'_>,
    writers: &[&Node],
    node: &Node,
) -> Finished<Option<String>> {
    let Some(accepted) = &node.values else { return Ok(None) };
    let (reader, writer) = (context.reader, context.writer);
    let enums: Vec<&BTreeSet<_>> = writers.iter().filter_map(|x| x.values.as_ref()).collect();
    let Some(smallest) = enums.iter().min_by_key(|values| values.len()) else {
        let advice = context.keep("the values");
        return Ok(Some(format!("{reader} has an enum or const, but {writer} has none. {advice}")));
    };
    let mut missing = Vec::new();
    for value in *smallest {
        context.spend(enums.len() * (1 + value.len() / 256))?;
        if !accepted.contains(value) && enums.iter().all(|values| values.contains(value)) {
            missing.push(value.as_str());
        }
    }
    Ok((!missing.is_empty()).then(|| {
        let (missing, advice) = (listed(&missing), context.keep("the values"));
        format!("{writer} allows {missing}, but the enum or const of {reader} does not. {advice}")
    }))
}

/// Whether every value of the writers that has one of `types` satisfies the reader's keyword.
fn is_implied(keyword: &str, limit: &Value, writers: &[&Node], types: Types) -> bool {
    let written = |keyword| writers.iter().filter_map(move |x| x.assertions.get(keyword));
    match keyword {
        // Confluent does not compare formats.
        "format" => true,
        "pattern" => !types.overlaps(Types::STRING) || written(keyword).any(|x| x == limit),
        "uniqueItems" => !types.overlaps(Types::ARRAY) || written(keyword).next().is_some(),
        "multipleOf" => {
            !types.overlaps(Types::NUMBER) || written(keyword).any(|x| is_multiple(x, limit))
        }
        _ => BOUNDS.iter().filter(|bound| bound.0 == keyword).any(|&(_, applies_to, stricter)| {
            let is_no_limit = applies_to != Types::NUMBER
                && stricter == Ordering::Greater
                && limit.as_u64().is_some_and(|n| n <= u64::from(keyword == "minContains"));
            let mut same_side = BOUNDS.iter().filter(|&&(other, applies, order)| {
                other == keyword
                    || (applies, applies_to, order) == (Types::NUMBER, Types::NUMBER, stricter)
            });
            let is_met = same_side.any(|&(other, ..)| {
                let may_equal = other == keyword || other.starts_with("exclusive");
                let mut orders = written(other).map(|written| compare(written, limit));
                orders.any(|order| order == stricter || (order.is_eq() && may_equal))
            });
            is_no_limit || is_met || !types.overlaps(applies_to)
        }),
    }
}

fn integer(number: &Value) -> Option<i128> {
    number.as_number()?.as_i128()
}

fn compare(left: &Value, right: &Value) -> Ordering {
    match (integer(left), integer(right)) {
        (Some(left), Some(right)) => left.cmp(&right),
        _ => left.as_f64().unwrap_or_default().total_cmp(&right.as_f64().unwrap_or_default()),
    }
}

fn is_multiple(number: &Value, divisor: &Value) -> bool {
    if let (Some(number), Some(divisor)) = (integer(number), integer(divisor)) {
        return number.checked_rem(divisor) == Some(0);
    }
    // Decimal fractions are not exact in binary: 0.3 / 0.1 is slightly less than 3.
    let ratio = number.as_f64().unwrap_or_default() / divisor.as_f64().unwrap_or_default();
    ratio >= 0.5 && (ratio - ratio.round()).abs() <= ratio * 4.0 * f64::EPSILON
}

fn required(
    context: &Context<'_>,
    goal: &Goal,
    writers: &[&Node],
    node: &Node,
) -> Finished<Vec<Need>> {
    let (graph, mut needs) = (context.reader_graph(goal), Vec::new());
    for name in &node.required {
        context.spend((1 + writers.len()) * (1 + name.len() / 256))?;
        if writers.iter().any(|writer| writer.required.contains(name)) {
            continue;
        }
        let property = context.flatten(graph, node.properties.get(name).copied().as_slice())?;
        if goal.policy != Policy::Exact && property.iter().any(|&id| graph[id].has_default) {
            continue;
        }
        let reason = match context.direction {
            Direction::Backward => {
                "the new schema requires this property, but data of the old schema may lack it. \
                 Make it optional, or give it a default"
            }
            Direction::Forward => {
                "the old schema requires this property and has no default for it, but data of the \
                 new schema may lack it. Keep it required"
            }
        };
        needs.push(Need::refused(reason.to_owned()).at(property_step(name)));
    }
    Ok(needs)
}

fn dependent_required(
    context: &Context<'_>,
    writers: &[&Node],
    node: &Node,
) -> Finished<Vec<Need>> {
    let mut needs = Vec::new();
    for (present, names) in &node.dependent_required {
        context.spend(1)?;
        for name in names {
            context.spend((1 + writers.len()) * (1 + (present.len() + name.len()) / 256))?;
            let requires = |writer: &&Node| {
                writer.required.contains(name)
                    || writer.dependent_required.get(present).is_some_and(|x| x.contains(name))
            };
            if !writers.iter().any(requires) {
                let reason = format!(
                    "{} requires this property together with {}, but {} does not. {}",
                    context.reader,
                    quoted(present),
                    context.writer,
                    context.keep("the dependencies")
                );
                needs.push(Need::refused(reason).at(property_step(name)));
            }
        }
    }
    Ok(needs)
}
