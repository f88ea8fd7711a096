//! `gofka dev --chaos`: injects the faults of a [`Chaos`] sequence, and prints each one.

use std::collections::VecDeque;
use std::convert::Infallible;

use gofka_admin::clock;
use gofka_core::user_messages::say;
use gofka_faults::{Chaos, ChaosStep, Injector};

/// Older rules are removed, so that a late client does not meet all of them at once.
const RULES_MAX: usize = 3;

/// The given seed, or a new one.
pub(super) fn seed(given: Option<u64>) -> u64 {
    given.unwrap_or_else(|| clock::now().0.unsigned_abs() % 1_000_000)
}

/// Does nothing without a seed.
pub(super) async fn run(seed: Option<u64>, nodes: u8, injector: &Injector) -> Infallible {
    let Some(seed) = seed else { return std::future::pending().await };
    say(&format!("gofka dev: injecting faults; repeat them with --chaos {seed}"));
    let mut rules = VecDeque::new();
    for (number, (pause, step)) in (1_u64..).zip(Chaos::new(seed, nodes)) {
        say(&format!("gofka dev: chaos {number}: {step}"));
        if let ChaosStep::Rule(spec) = &step {
            rules.extend(injector.add_rule((**spec).clone()).map(|added| added.id));
        }
        for id in rules.drain(..rules.len().saturating_sub(RULES_MAX)) {
            injector.remove_rule(id);
        }
        for action in step.actions() {
            if let Err(why) = injector.perform(action).await {
                say(&format!("gofka dev: skipped chaos {number}: {why}"));
            }
        }
        tokio::time::sleep(pause).await;
    }
    std::future::pending().await
}
