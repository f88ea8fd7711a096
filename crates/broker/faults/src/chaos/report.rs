//! The faults that chaos has injected, as lines that repeat them in a test.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::action::Action;
use crate::rule::{RuleSpec, quoted};

/// The state of chaos, as the HTTP API shows it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ChaosReport {
    pub seed: u64,
    pub paused: bool,
    /// The oldest first.
    pub faults: Vec<ChaosFault>,
    /// How many later faults are missing because the list was full.
    pub dropped: u64,
}

/// A fault that has hit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChaosFault {
    /// If the rules are added in order before the clients start, each hits the same request again.
    Rule(Box<RuleSpec>),
    /// The partitions of this topic.
    MoveLeader(String),
    /// The node with this ID.
    Restart(i32),
    KillAndStart(i32),
}

/// The language of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    Shell,
    Python,
    Node,
}

impl ChaosFault {
    pub(crate) fn actions(&self) -> Vec<Action> {
        match *self {
            Self::Rule(_) => Vec::new(),
            Self::MoveLeader(ref topic) => {
                vec![Action::MoveLeader { topic: Some(topic.clone()), partition: None, to: None }]
            }
            Self::Restart(node) => vec![Action::Restart { node }],
            Self::KillAndStart(node) => vec![Action::Kill { node }, Action::Start { node }],
        }
    }

    /// The commands that have the same effect.
    pub fn command(&self) -> String {
        match self {
            Self::Rule(rule) => format!("gofka fault add {rule}"),
            Self::MoveLeader(topic) => format!("gofka fault move-leader {}", quoted(topic)),
            Self::Restart(node) => format!("gofka fault restart {node}"),
            Self::KillAndStart(node) => {
                format!("gofka fault kill {node}; gofka fault start {node}")
            }
        }
    }

    /// A line for the start of a test. An action would come too early there, so it is a comment.
    pub fn line(&self, syntax: Syntax) -> String {
        match (self, syntax) {
            (Self::Rule(_), Syntax::Shell) => self.command(),
            (Self::Rule(rule), Syntax::Python) => {
                format!("gofka_broker.faults.add({})", arguments(rule, python_argument))
            }
            (Self::Rule(rule), Syntax::Node) => {
                format!("await broker.faults.add({{ {} }})", arguments(rule, node_property))
            }
            (_, Syntax::Node) => format!("// while the clients ran: {}", self.command()),
            _ => format!("# while the clients ran: {}", self.command()),
        }
    }
}

fn arguments(rule: &RuleSpec, write: fn(&str, &Value) -> String) -> String {
    let mut arguments = Vec::new();
    for (name, value) in json!(rule).as_object().into_iter().flatten() {
        if !value.is_null() && *value != false {
            arguments.push(write(name, value));
        }
    }
    arguments.join(", ")
}

fn python_argument(name: &str, value: &Value) -> String {
    match name.strip_suffix("_ms").zip(value.as_f64()) {
        Some((name, millis)) => format!("{name}={}", millis / 1_000.0),
        None if *value == true => format!("{name}=True"),
        None => format!("{name}={value}"),
    }
}

fn node_property(name: &str, value: &Value) -> String {
    match name.split_once('_') {
        Some((first, rest)) => {
            format!("{first}{}{}: {value}", rest[..1].to_uppercase(), &rest[1..])
        }
        None => format!("{name}: {value}"),
    }
}
