//! Tells the user of a long wait for replicas which nodes are overloaded.

use std::time::{Duration, Instant};

use gofka_admin::{clock, node_facts};
use gofka_client::blocking::Client;

use crate::say;

/// How often the nodes are asked while they report nothing, and after they have.
const CHECK_PAUSE: Duration = Duration::from_secs(5);
const REPEAT_PAUSE: Duration = Duration::from_secs(60);
const NODE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct ShortageNotes {
    next_check: Instant,
}

impl ShortageNotes {
    pub(crate) fn start() -> Self {
        Self { next_check: clock::timer_now() + 3 * CHECK_PAUSE }
    }

    /// To be called in each round of the wait.
    pub(crate) fn show(&mut self, client: &mut Client) {
        if clock::timer_now() < self.next_check {
            return;
        }

        // The wait itself reports nodes that do not respond.
        let shortages = node_facts::shortages(client, NODE_TIMEOUT).unwrap_or_default();
        for (node, shortage) in &shortages {
            say(&format!("gofka: node {node}: {}", shortage.replace(char::is_control, " ")));
        }

        let pause = if shortages.is_empty() { CHECK_PAUSE } else { REPEAT_PAUSE };
        self.next_check = clock::timer_now() + pause;
    }
}
