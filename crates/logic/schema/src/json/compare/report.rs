//! Follows the needs that are not met, and names each incompatible field.

use std::collections::{HashMap, HashSet};

use super::goal::{Finished, Goal, Need, Reader, Unfinished, keyword_ids};
use super::search::Search;
use super::{rules, values};
use crate::json::graph::Node;
use crate::json::messages::joined;
use crate::types::Incompatibility;

/// The number of incompatibilities that one comparison names.
const INCOMPATIBILITIES_MAX: usize = 1000;

pub(super) struct Report<'a> {
    search: Search<'a>,
    pub(super) found: Vec<Incompatibility>,
    reported: HashSet<(String, String)>,
    /// The path at which each goal was explained.
    explained: HashMap<Goal, String>,
}

impl<'a> Report<'a> {
    pub(super) fn new(search: Search<'a>) -> Self {
        Self { search, found: Vec::new(), reported: HashSet::new(), explained: HashMap::new() }
    }

    pub(super) fn explain(&mut self, need: Need, path: &str, depth: usize) -> Finished<()> {
        if self.search.is_met(&need, depth)? {
            return Ok(());
        }
        let path = joined(path, &need.step);
        if let Some(reason) = need.reason {
            return self.add(&path, reason);
        }
        let context = &self.search.context;
        let goals: Vec<_> = (0..context.choices(&need)).map(|x| context.choice(&need, x)).collect();
        let Some(goal) = self.closest(&goals, &path)? else { return Ok(()) };
        match self.explained.get(goal) {
            Some(first) if *first == path => Ok(()),
            Some(first) => {
                let reason = format!("this field has the same incompatible change as {first}");
                self.add(&path, reason)
            }
            None => {
                self.explained.insert(goal.clone(), path.clone());
                let needs = rules::needs(&self.search.context, goal)?;
                needs.into_iter().try_for_each(|need| self.explain(need, &path, depth + 1))?;
                if depth == 0 && self.found.is_empty() {
                    // The closest alternatives can lead in a circle, past the cause.
                    let (reader, writer) = (self.search.context.reader, self.search.context.writer);
                    self.add(&path, format!("{reader} rejects values that {writer} allows"))?;
                }
                Ok(())
            }
        }
    }

    /// Selects the alternative that was most likely meant to accept the writer's values.
    fn closest<'g>(&mut self, goals: &'g [Goal], path: &str) -> Finished<Option<&'g Goal>> {
        let [first, _, ..] = goals else { return Ok(goals.first()) };
        let mut fitting = Vec::new();
        for goal in goals {
            fitting.extend(self.similarity(goal)?.map(|similarity| (similarity, goal)));
        }
        let context = &self.search.context;
        let (reader, writer) = (context.reader, context.writer);
        let (written, advice) = (values::type_names(first.types), context.keep("the alternatives"));
        if fitting.len() != 1 {
            let reason = format!(
                "{writer} allows values of {written} that no alternative of {reader} accepts. \
                 {advice}"
            );
            self.add(path, reason)?;
        }
        Ok(fitting.into_iter().rev().max_by_key(|fit| fit.0).map(|fit| fit.1))
    }

    /// The number of properties that an alternative shares with the writer, or `None` if its type
    /// or a constant shows that it describes something else.
    fn similarity(&self, goal: &Goal) -> Finished<Option<usize>> {
        let Reader::Schema(id) = goal.reader else { return Ok(Some(0)) };
        let context = &self.search.context;
        let (readers, writers) = (context.reader_graph(goal), context.writer_graph(goal));
        let (parts, types) = context.parts(readers, &[id])?;
        let differ = |left: &Node, right: &Node| match (&left.values, &right.values) {
            (Some(left), Some(right)) if left.len() == 1 && right.len() == 1 => {
                context.spend(left.first().map_or(0, String::len) / 256).map(|()| left != right)
            }
            _ => Ok(false),
        };
        let mut shared = 0;
        for reader in keyword_ids(&parts).map(|id| &readers[id]) {
            for writer in context.writer_nodes(goal) {
                context.spend(1 + reader.properties.len())?;
                if differ(reader, writer)? {
                    return Ok(None);
                }
                for (name, &read) in &reader.properties {
                    context.spend(name.len() / 256)?;
                    match writer.properties.get(name) {
                        Some(&id) if differ(&readers[read], &writers[id])? => return Ok(None),
                        written => shared += usize::from(written.is_some()),
                    }
                }
            }
        }
        Ok(types.overlaps(goal.types).then_some(shared))
    }

    fn add(&mut self, path: &str, reason: String) -> Finished<()> {
        if self.reported.insert((path.to_owned(), reason.clone())) {
            if self.found.len() == INCOMPATIBILITIES_MAX {
                let why = format!("there are more than {INCOMPATIBILITIES_MAX} incompatibilities");
                return Err(Unfinished(why));
            }
            self.found.push(Incompatibility { path: path.to_owned(), reason });
        }
        Ok(())
    }
}
