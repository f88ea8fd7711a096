//! The owner of the rules and of the activity: responds to nodes, and routes actions to them.

mod chaos;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::UnixStream;
use tokio::sync::{mpsc, oneshot, watch};

use crate::action::{Action, NodeAction, ProcessChange};
use crate::activity::Recorder;
use crate::api_table::{Cause, cause_of};
use crate::link::Link;
use crate::messages::{
    ClientRequest, Completion, Effect, Fault, NodeMessage, NodeOutcome, Subject,
};
use crate::rule::{InvalidRule, RuleSpec};
use crate::rule_set::{RuleSet, RuleState};
pub(crate) use chaos::RunningChaos;

/// How long an action may wait for a leader or a coordinator.
const ACTION_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// Why an action has not been carried out.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ActionError(pub String);

/// Asks `gofka dev` to change the process of a node.
#[derive(Debug)]
pub struct ProcessRequest {
    pub node: i32,
    pub change: ProcessChange,
    /// Gets a sentence about what has happened.
    pub done: oneshot::Sender<Result<String, ActionError>>,
}

/// The fault injection of one cluster.
#[derive(Debug)]
pub struct Injector {
    pub(crate) rules: Mutex<RuleSet>,
    pub(crate) recorder: Mutex<Recorder>,
    /// Changes with each hit, and when a rule is removed.
    pub(crate) changes: watch::Sender<()>,
    pub(crate) chaos: OnceLock<RunningChaos>,
    /// All nodes, with the links of those that are ready and not paused.
    nodes: Mutex<BTreeMap<i32, Option<Link>>>,
    processes: Option<mpsc::Sender<ProcessRequest>>,
}

impl Injector {
    /// Without `processes`, nodes cannot be stopped or started.
    pub fn new(processes: Option<mpsc::Sender<ProcessRequest>>) -> Arc<Self> {
        Arc::new(Self {
            rules: Mutex::default(),
            recorder: Mutex::default(),
            changes: watch::Sender::new(()),
            chaos: OnceLock::new(),
            nodes: Mutex::default(),
            processes,
        })
    }

    /// The link to the node at the other end of `stream`, and the future that serves that node.
    pub fn connect(
        self: Arc<Self>,
        stream: UnixStream,
    ) -> (Link, impl Future<Output = ()> + Send + 'static) {
        Link::new(stream, move |message| self.clone().respond(message))
    }

    /// Sends actions to this node from now on, or with `None`, no longer.
    pub fn set_link(&self, node: i32, link: Option<Link>) {
        self.nodes.lock().insert(node, link);
    }

    /// The nodes that are ready and not paused, with their links.
    pub fn responding_nodes(&self) -> Vec<(i32, Link)> {
        let nodes = self.nodes.lock();
        let linked = nodes.iter().filter_map(|(id, link)| Some((*id, link.clone()?)));
        linked.filter(|(_, link)| !link.is_closed()).collect()
    }

    pub(crate) fn add_rule(&self, spec: RuleSpec) -> Result<RuleState, InvalidRule> {
        let nodes: Vec<String> = self.nodes.lock().keys().map(i32::to_string).collect();
        if let Some(node) = spec.node.filter(|node| !nodes.contains(&node.to_string())) {
            return Err(InvalidRule(format!(
                "the rule could never fire, because there is no node {node} with this fault \
                 injection. Use one of these IDs: {}",
                nodes.join(", ")
            )));
        }
        self.rules.lock().add(spec)
    }

    pub(crate) fn remove_rule(&self, id: u64) -> Option<RuleState> {
        let removed = self.rules.lock().remove(id);
        self.changes.send_replace(());
        removed
    }

    async fn respond(self: Arc<Self>, message: NodeMessage) -> Value {
        match message {
            NodeMessage::Begin(request) => json!(self.begin(request).await),
            NodeMessage::End(done) => {
                self.end(done).await;
                Value::Null
            }
            NodeMessage::Describe => self.describe(),
        }
    }

    /// The rules and the state of chaos, for the console.
    fn describe(&self) -> Value {
        let mut rules = Vec::new();
        for RuleState { id, hits, remaining, rule } in self.rules.lock().list() {
            let rule = rule.to_string();
            rules.push(json!({ "id": id, "hits": hits, "remaining": remaining, "rule": rule }));
        }
        let chaos = self.chaos.get().map(|chaos| {
            let report = &chaos.state.lock().report;
            let hits = report.faults.len() as u64 + report.dropped;
            // A browser would round a large number.
            json!({ "seed": report.seed.to_string(), "paused": report.paused, "hits": hits })
        });
        json!({ "rules": rules, "chaos": chaos })
    }

    async fn end(&self, done: Completion) {
        let rule = done.rule;
        if let Some((_, Effect::Rebalance)) = rule {
            // The action is refused if the group has no members any more.
            let _ = self.perform(Action::Rebalance { group: done.group.clone() }).await;
        }
        if let Some(chaos) = self.chaos.get() {
            chaos.state.lock().note_completion(&done);
        }
        self.recorder.lock().end(done);
        if let Some((id, _)) = rule {
            self.rules.lock().count_hit(id);
            self.changes.send_replace(());
        }
    }

    async fn begin(&self, request: ClientRequest) -> Option<Fault> {
        self.recorder.lock().begin(&request);
        if request.is_decided {
            return None;
        }
        let of_rule = self.rules.lock().decide(&request);
        let fault = of_rule.or_else(|| self.chaos_fault(&request))?;
        if let Effect::Error(error) = fault.effect
            && let Some(action) = cause_of(error).and_then(|it| causing(it, request.subject))
        {
            // The action is refused if the member or the producer is gone already.
            let _ = self.perform(action).await;
        }
        Some(fault)
    }

    /// Carries out `action`, and returns what has changed, a sentence each.
    pub async fn perform(&self, action: Action) -> Result<Vec<String>, ActionError> {
        let (node, change) = match action {
            Action::Kill { node } => (node, ProcessChange::Kill),
            Action::Stop { node } => (node, ProcessChange::Stop),
            Action::Start { node } => (node, ProcessChange::Start),
            Action::Restart { node } => (node, ProcessChange::Restart),
            Action::Pause { node } => (node, ProcessChange::Pause),
            Action::Resume { node } => (node, ProcessChange::Resume),
            _ => return self.on_nodes(action).await,
        };
        let processes = self.processes.as_ref().ok_or_else(|| {
            ActionError("only the nodes of gofka dev can be stopped, started or paused".into())
        })?;
        let (done, outcome) = oneshot::channel();
        let _ = processes.send(ProcessRequest { node, change, done }).await;
        let outcome = outcome.await.or(Err(ActionError("gofka dev is stopping".into())))?;
        Ok(vec![outcome?])
    }

    async fn on_nodes(&self, action: Action) -> Result<Vec<String>, ActionError> {
        let mut obstacle = "the nodes do not respond".to_owned();
        let attempts = async {
            loop {
                match self.attempt(&action).await {
                    NodeOutcome::Done(changes) => return Ok(changes),
                    NodeOutcome::Refused(why) => return Err(ActionError(why)),
                    NodeOutcome::Unavailable(why) => obstacle = why,
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        };
        let outcome = tokio::time::timeout(ACTION_TIMEOUT, attempts).await;
        outcome.unwrap_or_else(|_| {
            let seconds = ACTION_TIMEOUT.as_secs();
            Err(ActionError(format!("the action did not succeed in {seconds} s: {obstacle}")))
        })
    }

    /// Asks all nodes, or each until one is responsible.
    async fn attempt(&self, action: &Action) -> NodeOutcome {
        let is_for_all = matches!(
            action,
            Action::Rebalance { group: None } | Action::Retention { .. } | Action::Compact { .. }
        );
        let (nodes, mut changes) = (self.responding_nodes(), Vec::new());
        let mut last = NodeOutcome::Refused("no node is running. Start or resume one".to_owned());
        for (_, link) in &nodes {
            let outcome = link.call(NodeAction::Perform(action.clone())).await;
            last = outcome.unwrap_or_else(|closed| NodeOutcome::Unavailable(closed.to_string()));
            match &last {
                NodeOutcome::Done(done) if is_for_all => changes.extend(done.iter().cloned()),
                NodeOutcome::Unavailable(_) if !is_for_all => {}
                _ => break,
            }
        }
        if matches!(action, Action::MoveLeader { .. } | Action::MoveCoordinator { .. }) {
            self.spread_metadata().await;
        }
        match last {
            NodeOutcome::Done(_) if is_for_all => NodeOutcome::Done(changes),
            other => other,
        }
    }

    /// Returns when all responding nodes have applied the newest metadata.
    pub async fn spread_metadata(&self) {
        for (_, link) in self.responding_nodes() {
            let _ = link.call::<NodeOutcome>(NodeAction::ApplyMetadata).await;
        }
    }
}

/// The action that makes an error true for the sender of a request.
fn causing(cause: Cause, mut subject: Subject) -> Option<Action> {
    Some(match cause {
        Cause::Rebalance => Action::Rebalance { group: Some(subject.groups.pop()?) },
        Cause::MemberExpelled => {
            Action::Expel { group: subject.groups.pop()?, member: Some(subject.member?) }
        }
        Cause::ProducerFenced => {
            Action::Fence { transactional_id: subject.transactional_ids.pop()? }
        }
    })
}
