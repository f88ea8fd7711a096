//! Runs the balancer: collects the brokers' disk reports, plans, and sends the controller a few
//! moves at a time (ADR 22).
//!
//! Each broker has one task, owned by `lifecycle.rs`. Only the task of the live broker with the
//! lowest ID works. Planning here keeps it away from the controller's decisions, and dedicated
//! controllers need no connections to brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use gofka_core::config::StaticConfig;
use gofka_core::ids::NodeId;
use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_raft::balancer::{Absences, DiskReport, Driver, Goal, Settings, Situation, Step, Survey};
use gofka_raft::{BalancerChange, Controller, MetadataImage};
use gofka_replicas::partition::Partitions;
use gofka_replicas::replication::Links;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::disk_report;
use super::internal::keys::DISK_REPORT;

const REPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a draining node is checked, and a failed request is sent again.
const TICK: Duration = Duration::from_millis(500);
/// How often the disks are checked that replicas are being copied to.
const TARGET_CHECK: Duration = Duration::from_secs(5);

/// How long a drained broker keeps running, so that it can tell clients where its partitions went.
const LINGER: Duration = Duration::from_secs(3);

/// What the broker that runs the balancer remembers.
#[derive(Default)]
struct Memory {
    driver: Driver,
    /// The obstacles that the log has reported.
    logged: BTreeSet<String>,
    /// Since when each draining node has had no replicas.
    drained: BTreeMap<NodeId, MonotonicMs>,
    targets_checked_at: MonotonicMs,
}

/// This broker's part of the balancer.
#[derive(Debug)]
pub struct Balancer {
    controller: Controller,
    partitions: Partitions,
    links: Arc<dyn Links>,
    fixed: Arc<StaticConfig>,
    clock: Clock,
    absences: Mutex<Absences>,
    /// Plans of a large cluster take CPU time, so one is made at a time.
    planning: Semaphore,
}

impl Balancer {
    /// The balancer of the broker that has these parts.
    pub fn new(
        controller: Controller,
        partitions: Partitions,
        links: Arc<dyn Links>,
        fixed: Arc<StaticConfig>,
        clock: Clock,
    ) -> Self {
        Self {
            controller,
            partitions,
            links,
            fixed,
            clock,
            absences: Mutex::default(),
            planning: Semaphore::new(1),
        }
    }

    /// What this broker knows about balancing at `image`.
    pub fn situation<'a>(&self, image: &'a MetadataImage) -> Situation<'a> {
        let settings = Settings::of(&image.broker_layers(self.controller.node(), &self.fixed));
        let lost = self.absences.lock().lost(&settings, self.clock.monotonic());
        Situation { image, state: image.balancer(), settings, lost }
    }

    /// Asks the live brokers about their disks, and plans for `goal`.
    pub async fn survey(self: &Arc<Self>, image: Arc<MetadataImage>, goal: Goal) -> Survey {
        let _turn = self.planning.acquire().await;
        let reports = self.reports(image.live_brokers().map(|broker| broker.id).collect()).await;
        let balancer = self.clone();
        blocking(move || balancer.situation(&image).survey(goal, &reports)).await
    }

    async fn reports(&self, nodes: BTreeSet<NodeId>) -> BTreeMap<NodeId, DiskReport> {
        let asked = nodes.into_iter().map(|node| self.report_of(node));
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Reverts the moves whose target has a full disk, if a check is due.
    async fn check_targets(&self, memory: &mut Memory, image: &MetadataImage) {
        let now = self.clock.monotonic();
        if now.since(memory.targets_checked_at) < TARGET_CHECK {
            return;
        }
        memory.targets_checked_at = now;
        let situation = self.situation(image);
        let reports = self.reports(situation.targets()).await;
        let Some(change) = memory.driver.avoid_full_disks(&situation, &reports) else { return };
        let full = reports.iter().filter(|(_, report)| !report.without_space.is_empty());
        let nodes: Vec<i32> = full.map(|(node, _)| node.0).collect();
        log::warn!(?nodes, "reverting moves of replicas, because their target's disk is full");
        if let Err(error) = self.controller.change_balancer(change).await {
            log::warn!(%error, "the controller did not revert the moves; retrying");
        }
    }

    async fn report_of(&self, node: NodeId) -> Option<(NodeId, DiskReport)> {
        if node == self.controller.node() {
            return Some((node, disk_report::of(&self.partitions).await));
        }
        let json =
            self.links.call(node, (DISK_REPORT, 0), Vec::new(), REPORT_TIMEOUT).await.ok()?;
        Some((node, serde_json::from_slice(&json).ok()?))
    }

    /// Follows the metadata, and balances while this broker is the one to do it.
    pub(super) async fn run(self: Arc<Self>) {
        let mut images = self.controller.subscribe();
        let mut memory = Memory::default();
        loop {
            let image = images.borrow_and_update().clone();
            self.absences.lock().note(&image, self.clock.monotonic());
            let first = image.staying_brokers().next().map(|broker| broker.id);
            let pause = if first == Some(self.controller.node()) && image.can_balance() {
                let pause = Box::pin(self.step(&mut memory, &image)).await;
                if image.balancer().moving.is_empty() {
                    pause
                } else {
                    Box::pin(self.check_targets(&mut memory, &image)).await;
                    Some(pause.map_or(TARGET_CHECK, |pause| pause.min(TARGET_CHECK)))
                }
            } else {
                memory = Memory::default();
                None
            };
            match pause {
                Some(pause) => drop(tokio::time::timeout(pause, images.changed()).await),
                None if images.changed().await.is_err() => return,
                None => {}
            }
        }
    }

    /// Takes one step. Returns the longest time until the next one, if one is due without a change
    /// of the metadata.
    async fn step(
        self: &Arc<Self>,
        Memory { driver, logged, drained, .. }: &mut Memory,
        image: &Arc<MetadataImage>,
    ) -> Option<Duration> {
        let situation = self.situation(image);
        let state = &situation.state;
        drained.retain(|node, _| state.draining.contains(node));
        let change = match driver.next(&situation, self.clock.monotonic()) {
            Step::Idle if state.draining.is_empty() => return None,
            Step::Wait(pause) if state.draining.is_empty() => return Some(pause),
            Step::Idle | Step::Wait(_) => {
                for node in &state.draining {
                    let now = self.clock.monotonic();
                    let since = (!image.has_replicas_on(*node))
                        .then(|| *drained.entry(*node).or_insert(now));
                    let is_drained =
                        since.is_some_and(|it| !image.is_live(*node) || now.since(it) >= LINGER);
                    self.remove_node(&situation, (*node, is_drained), logged).await;
                }
                return Some(TICK);
            }
            Step::Change(change) => Some(change),
            Step::Survey => {
                let survey = self.survey(image.clone(), Goal::Current).await;
                log_plan(&survey, logged);
                driver.take_plan(&situation, &survey, self.clock.monotonic())
            }
        };
        let Some(change) = change else { return Some(Duration::ZERO) };
        let result = self.controller.change_balancer(change.clone()).await;
        driver.note_result(&change, *result.as_ref().unwrap_or(&0), self.clock.monotonic());
        if let Err(error) = result {
            log::warn!(%error, "the controller did not take a step of balancing; retrying");
            tokio::time::sleep(TICK).await;
        } else if matches!(change, BalancerChange::Finish { .. })
            && !self.controller.image().balancer().is_running
        {
            log::info!("balancing has finished");
        }
        Some(Duration::ZERO)
    }

    /// Takes the next step with a draining node. A node that is down gives up its vote at once, so
    /// that the quorum survives another failure while the replicas are rebuilt.
    async fn remove_node(
        &self,
        Situation { image, state, .. }: &Situation<'_>,
        (node, is_drained): (NodeId, bool),
        logged: &mut BTreeSet<String>,
    ) {
        let may_go_on = !state.is_paused || state.retiring.contains(&node);
        let is_down = image.brokers.get(&node).is_some_and(|broker| broker.fenced);
        let result = if may_go_on && is_drained {
            self.controller.remove_drained(node).await
        } else if is_down && self.controller.voters().contains(&node) {
            self.controller.hand_over_vote(node).await
        } else {
            return;
        };
        match result {
            Ok(()) if self.controller.image().is_draining(node) => {}
            Ok(()) => log::info!(%node, "a node has been decommissioned"),
            Err(error) if logged.insert(error.to_string()) => {
                log::warn!(%node, %error, "cannot proceed with a draining node; retrying");
            }
            Err(_) => {}
        }
    }
}

/// Logs the size of a plan, and each obstacle once.
fn log_plan(survey: &Survey, logged: &mut BTreeSet<String>) {
    let Survey { cluster, plan, .. } = survey;
    if !plan.moves.is_empty() {
        let (partitions, bytes) = (plan.moves.len(), plan.bytes(cluster));
        log::info!(partitions, bytes, "balancing is moving replicas and leaders");
    }
    let obstacles: BTreeSet<String> = plan.obstacles(cluster).into_iter().collect();
    for obstacle in obstacles.difference(logged) {
        log::warn!("replicas cannot leave a node, because {obstacle}");
    }
    *logged = obstacles;
}
