//! The injector's part in chaos: turns its decisions into faults and actions, and pauses it.

use std::convert::Infallible;

use gofka_core::user_messages::say;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc};

use super::Injector;
use crate::chaos::{Chaos, ChaosFault, ChaosLimits, ChaosReport};
use crate::messages::{ClientRequest, Fault};
use crate::rule::Rule;

#[derive(Debug)]
pub(crate) struct RunningChaos {
    pub(crate) state: Mutex<Chaos>,
    actions: mpsc::Sender<ChaosFault>,
    /// Its one permit is taken while leaders move or a node is down.
    idle: Semaphore,
}

impl RunningChaos {
    /// Returns when no node is down because of chaos.
    pub(crate) async fn pause(&self) {
        self.state.lock().report.paused = true;
        drop(self.idle.acquire().await);
    }

    fn note_hit(&self, fault: ChaosFault) {
        let command = fault.command();
        let number = self.state.lock().note_hit(fault);
        say(&format!("gofka dev: chaos {number}: {command}"));
    }
}

impl Injector {
    /// Injects faults into requests from now on. The future moves the leaders and stops the nodes.
    pub fn start_chaos(
        &self,
        seed: u64,
        limits: ChaosLimits,
        nodes: u8,
    ) -> impl Future<Output = Infallible> {
        let (actions, mut due) = mpsc::channel(1);
        let state = Mutex::new(Chaos::new(seed, limits, nodes));
        let chaos =
            self.chaos.get_or_init(|| RunningChaos { state, actions, idle: Semaphore::new(1) });
        async move {
            while let Some(fault) = due.recv().await {
                let _permit = chaos.idle.acquire().await;
                // The test itself may have stopped a node.
                let are_all_up = self.responding_nodes().len() == usize::from(nodes);
                if are_all_up && !chaos.state.lock().report.paused {
                    self.perform_for_chaos(chaos, fault).await;
                }
                chaos.state.lock().note_end_of_action();
            }
            std::future::pending().await
        }
    }

    async fn perform_for_chaos(&self, chaos: &RunningChaos, fault: ChaosFault) {
        // A move may be refused, so it is listed afterwards. A test may end while a node is down.
        let is_move = matches!(fault, ChaosFault::MoveLeader(_));
        if !is_move {
            chaos.note_hit(fault.clone());
        }
        for action in fault.actions() {
            match self.perform(action).await {
                Ok(_) if is_move => chaos.note_hit(fault.clone()),
                Ok(_) => {}
                Err(why) => say(&format!("gofka dev: chaos cannot run {}: {why}", fault.command())),
            }
        }
    }

    /// `None` without chaos.
    pub fn chaos_report(&self) -> Option<ChaosReport> {
        self.chaos.get().map(|chaos| chaos.state.lock().report.clone())
    }

    pub(super) fn chaos_fault(&self, request: &ClientRequest) -> Option<Fault> {
        let chaos = self.chaos.get()?;
        let fault = chaos.state.lock().decide(request)?;
        let ChaosFault::Rule(spec) = &fault else {
            // Chaos asks for one action at a time.
            let _ = chaos.actions.try_send(fault);
            return None;
        };
        let (effect, selected) = Rule::new((**spec).clone()).ok()?.select(request)?;
        chaos.note_hit(fault);
        Some(Fault { rule: self.rules.lock().next_id(), effect, selected })
    }
}
