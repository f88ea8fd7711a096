//! The terms of a comparison. A goal says that the reader's subschema accepts all that the writer's
//! subschemas allow together. The rules replace a goal with needs, which refer to smaller goals.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;

use crate::json::graph::{Graph, Id, Node, Types};
use crate::json::messages::quoted;
use crate::json::patterns::{self, PATTERN_BYTES_MAX, Pattern};
use crate::types::Direction;

/// The steps of one comparison, and the additional steps for each subschema of the two schemas.
const STEPS_MAX: usize = 2_000_000;
const STEPS_PER_SUBSCHEMA: usize = 20;
/// The memory of one automaton in `patternProperties`, and the steps that compiling it counts as.
const AUTOMATON_BYTES: usize = 1 << 20;
const AUTOMATON_STEPS: usize = 10_000;
/// The steps that a match counts as, if it may need backtracking.
const BACKTRACKING_STEPS: usize = 2000;
/// The states that fit in one automaton.
const STATES_MAX: usize = AUTOMATON_BYTES / 32;

/// Confluent's `compatibilityPolicy`.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(in crate::json) enum Policy {
    Strict,
    /// Assumes that producers write only the properties that they declare, and that consumers
    /// ignore those that they do not declare.
    Lenient,
    /// Like `Strict`, but a default does not replace a required property. For `if` and `not`.
    Exact,
}

/// Why a comparison cannot be finished.
pub(super) struct Unfinished(pub(super) String);

pub(super) type Finished<T> = Result<T, Unfinished>;

/// One of the conditions that a subschema consists of, once `allOf` and `$ref` are flattened.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Part {
    Keywords(Id),
    Union(Union),
    /// A union of the writer that was replaced with one alternative, and must not be added again.
    Decided(Union),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Union {
    AnyOf(Id),
    OneOf(Id),
}

impl Union {
    pub(super) fn alternatives(self, graph: &Graph) -> &[Id] {
        match self {
            Self::AnyOf(id) => &graph[id].any_of,
            Self::OneOf(id) => &graph[id].one_of,
        }
    }
}

/// The reader's side of a goal.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Reader {
    Schema(Id),
    Keywords(Id),
    Union(Union),
    /// The `if`, `then` and `else` of the reader's subschema, against those of the writer's.
    Conditional {
        reader: Id,
        writer: Id,
    },
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Goal {
    pub(super) writer: Rc<BTreeSet<Part>>,
    /// The types that the writer's value can have.
    pub(super) types: Types,
    pub(super) reader: Reader,
    pub(super) policy: Policy,
    /// Whether the two schemas have changed roles, as they do inside `not`.
    pub(super) swapped: bool,
}

impl Goal {
    pub(super) fn with_reader(&self, reader: Reader) -> Self {
        Self { reader, ..self.clone() }
    }
}

/// A need is met if one of its goals holds. Without goals, it is an incompatibility.
pub(super) struct Need {
    /// The step from the value to the member that the need is about, or nothing.
    pub(super) step: String,
    pub(super) goals: Vec<Goal>,
    /// If set, the only goal stands for one goal for each alternative of the reader's union.
    pub(super) union: Option<Union>,
    /// What to report. Without it, the needs of a goal say what is wrong.
    pub(super) reason: Option<String>,
}

impl Need {
    pub(super) fn any_of(goals: Vec<Goal>) -> Self {
        Self { step: String::new(), goals, union: None, reason: None }
    }

    pub(super) fn refused(reason: String) -> Self {
        Self::any_of(Vec::new()).because(reason)
    }

    pub(super) fn because(self, reason: String) -> Self {
        Self { reason: Some(reason), ..self }
    }

    pub(super) fn at(self, step: String) -> Self {
        Self { step, ..self }
    }
}

/// What the rules share during one comparison.
pub(super) struct Context<'a> {
    /// The writer's schema, then the reader's.
    graphs: [&'a Graph; 2],
    pub(super) direction: Direction,
    /// "the old schema" or "the new schema".
    pub(super) writer: &'static str,
    pub(super) reader: &'static str,
    steps_left: Cell<usize>,
    /// Each compiled pattern, its states, and whether it may need backtracking.
    patterns: RefCell<HashMap<&'a str, (Pattern, usize, bool)>>,
}

impl<'a> Context<'a> {
    pub(super) fn new(new: &'a Graph, old: &'a Graph, direction: Direction) -> Self {
        let (graphs, writer, reader) = match direction {
            Direction::Backward => ([old, new], "the old schema", "the new schema"),
            Direction::Forward => ([new, old], "the new schema", "the old schema"),
        };
        let steps_left = Cell::new(STEPS_MAX + STEPS_PER_SUBSCHEMA * (new.len() + old.len()));
        Self { graphs, direction, writer, reader, steps_left, patterns: RefCell::default() }
    }

    pub(super) fn writer_graph(&self, goal: &Goal) -> &'a Graph {
        self.graphs[usize::from(goal.swapped)]
    }

    pub(super) fn reader_graph(&self, goal: &Goal) -> &'a Graph {
        self.graphs[usize::from(!goal.swapped)]
    }

    /// The writer's subschemas whose keywords all apply to the value.
    pub(super) fn writer_nodes(&self, goal: &Goal) -> Vec<&'a Node> {
        keyword_ids(&goal.writer).map(|id| &self.writer_graph(goal)[id]).collect()
    }

    /// The number of goals that can meet a need. They are made on demand, because a union may be
    /// wide.
    pub(super) fn choices(&self, need: &Need) -> usize {
        match need.union {
            Some(union) => union.alternatives(self.reader_graph(&need.goals[0])).len(),
            None => need.goals.len(),
        }
    }

    pub(super) fn choice(&self, need: &Need, index: usize) -> Goal {
        let Some(union) = need.union else { return need.goals[index].clone() };
        let goal = &need.goals[0];
        goal.with_reader(Reader::Schema(union.alternatives(self.reader_graph(goal))[index]))
    }

    /// The advice for a keyword that the reader has made stricter.
    pub(super) fn keep(&self, keyword: &str) -> String {
        match self.direction {
            Direction::Backward => format!("Keep {keyword} as in the old schema, or allow more"),
            Direction::Forward => format!("Keep {keyword} as in the old schema, or allow less"),
        }
    }

    pub(super) fn spend(&self, steps: usize) -> Finished<()> {
        let left = self.steps_left.get().checked_sub(steps).ok_or_else(|| {
            Unfinished(format!("the comparison exceeds the limit of {STEPS_MAX} steps"))
        })?;
        self.steps_left.set(left);
        Ok(())
    }

    /// The subschemas `ids`, and all that their `allOf` and `$ref` lead to.
    pub(super) fn flatten(&self, graph: &Graph, ids: &[Id]) -> Finished<BTreeSet<Id>> {
        let (mut found, mut pending) = (BTreeSet::new(), ids.to_vec());
        while let Some(id) = pending.pop() {
            self.spend(1)?;
            if found.insert(id) {
                pending.extend(&graph[id].all_of);
            }
        }
        Ok(found)
    }

    /// The parts of the subschemas `ids`, and the types that they allow.
    pub(super) fn parts(&self, graph: &Graph, ids: &[Id]) -> Finished<(BTreeSet<Part>, Types)> {
        let (mut parts, mut types) = (BTreeSet::new(), Types::ALL);
        for id in self.flatten(graph, ids)? {
            let node = &graph[id];
            types = types & node.types & node.value_types;
            parts.extend(node.has_keywords().then_some(Part::Keywords(id)));
            parts.extend((!node.any_of.is_empty()).then_some(Part::Union(Union::AnyOf(id))));
            parts.extend((!node.one_of.is_empty()).then_some(Part::Union(Union::OneOf(id))));
        }
        Ok((parts, types))
    }

    /// A goal for other subschemas, with the roles and the policy of `outer`.
    pub(super) fn goal(&self, outer: &Goal, writer: &[Id], reader: Id) -> Finished<Goal> {
        let (parts, types) = self.parts(self.writer_graph(outer), writer)?;
        Ok(Goal { writer: parts.into(), types, reader: Reader::Schema(reader), ..*outer })
    }

    /// The goal that the writer's subschema accepts all that the reader's allows.
    pub(super) fn reversed_goal(&self, outer: &Goal, writer: Id, reader: Id) -> Finished<Goal> {
        let reversed = Goal { swapped: !outer.swapped, policy: Policy::Exact, ..outer.clone() };
        self.goal(&reversed, &[reader], writer)
    }

    pub(super) fn matches(&self, pattern: &'a str, name: &str) -> Finished<bool> {
        let unsupported = || {
            Unfinished(format!(
                "the pattern {} is too complex or is not an ECMA-262 regular expression",
                quoted(pattern)
            ))
        };
        self.spend(1 + (pattern.len() + name.len()) / 16)?;
        let mut compiled = self.patterns.borrow_mut();
        if !compiled.contains_key(pattern) {
            let automata = patterns::automata(pattern);
            self.spend(automata * AUTOMATON_STEPS + pattern.len() * STEPS_MAX / PATTERN_BYTES_MAX)?;
            let regex = Pattern::compile(pattern, AUTOMATON_BYTES).ok_or_else(unsupported)?;
            let states = patterns::states(pattern).min(STATES_MAX);
            compiled.insert(pattern, (regex, states, automata > 1));
        }
        let (regex, states, backtracks) = &compiled[pattern];
        // Each byte can visit each state. With backtracking, that can repeat from each position.
        let visits = name.len().saturating_mul(*states);
        self.spend(if *backtracks {
            BACKTRACKING_STEPS + visits.saturating_mul(name.len()) / 256
        } else {
            visits / 256
        })?;
        regex.matches(name).ok_or_else(unsupported)
    }
}

pub(super) fn keyword_ids(parts: &BTreeSet<Part>) -> impl Iterator<Item = Id> {
    parts.iter().filter_map(|part| if let Part::Keywords(id) = part { Some(*id) } else { None })
}
