//! Tells the user of a long wait for replicas which nodes are overloaded.

use std::time::{Duration, Instant};

use gofka_client::blocking::Client;

use crate::{clock, node_facts};

const CHECK_PAUSE: Duration = Duration::from_secs(5);
/// The texts change with every check, so they are shown again only after this time, or with a new
/// shortage.
const REPEAT_PAUSE: Duration = Duration::from_secs(60);
const NODE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub struct ShortageNotes {
    say: fn(&str),
    next_check: Instant,
    next_repetition: Instant,
    /// How many shortages the last check has found.
    count: usize,
}

impl ShortageNotes {
    /// `say` gets each line for the user.
    pub fn start(say: fn(&str)) -> Self {
        let now = clock::timer_now();
        Self { say, next_check: now + 2 * CHECK_PAUSE, next_repetition: now, count: 0 }
    }

    /// To be called in each round of the wait.
    pub fn show_if_due(&mut self, client: &mut Client) {
        if clock::timer_now() >= self.next_check {
            self.show(client);
        }
    }

    /// Shows the shortages, unless it has just shown them.
    pub fn show(&mut self, client: &mut Client) {
        // The wait itself reports nodes that do not respond.
        let shortages = node_facts::shortages(client, NODE_TIMEOUT).unwrap_or_default();
        let now = clock::timer_now();

        if shortages.len() > self.count || now >= self.next_repetition {
            for (node, shortage) in &shortages {
                (self.say)(&format!(
                    "gofka: node {node}: {}",
                    shortage.replace(char::is_control, " ")
                ));
            }
            self.next_repetition = now + REPEAT_PAUSE;
        }
        self.count = shortages.len();
        self.next_check = now + CHECK_PAUSE;
    }
}
