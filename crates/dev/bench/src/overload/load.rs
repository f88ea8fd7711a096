//! Runs `go/bench overload`, and turns its result into the cells of a row.

use crate::load::{Load, Seen};

const TOPIC: &str = "load";
/// The topic of the client that writes one small record at a time.
const QUIET_TOPIC: &str = "quiet";

/// What the clients of a scenario write.
#[derive(Clone)]
pub(super) struct Clients {
    pub(super) bootstrap: String,
    pub(super) partitions: u32,
    pub(super) record_bytes: u32,
    /// More flags of the program.
    pub(super) flags: Vec<String>,
}

impl Clients {
    /// Creates both topics, with a replica for each bootstrap address.
    pub(super) fn create_topics(&self, quiet_partitions: u32) -> Result<(), String> {
        for (topic, partitions) in [(TOPIC, self.partitions), (QUIET_TOPIC, quiet_partitions)] {
            let flags = [format!("--topic={topic}"), format!("--partitions={partitions}")];
            self.spawn("create", &flags)?.seen()?;
        }
        Ok(())
    }

    /// Starts `rate` operations a second. At zero, each of the `producers` keeps one in flight.
    /// With zero `seconds`, the load lasts until [`Load::end`].
    pub(super) fn start(&self, producers: u32, rate: u32, seconds: u32) -> Result<Load, String> {
        let flags = [
            format!("--topic={TOPIC}"),
            format!("--partitions={}", self.partitions),
            format!("--size={}", self.record_bytes),
            format!("--producers={producers}"),
            format!("--rate={rate}"),
            format!("--seconds={seconds}"),
        ];
        self.spawn("overload", &flags)
    }

    fn spawn(&self, command: &str, flags: &[String]) -> Result<Load, String> {
        let flags: Vec<&str> = flags.iter().chain(&self.flags).map(String::as_str).collect();
        Load::spawn_go(command, &self.bootstrap, &flags)
    }
}

/// The cells from "Goodput" to "Quiet client". `capacity` is in operations a second.
pub(super) fn cells(seen: &Seen, capacity: f64, elections: i32) -> Result<String, String> {
    Ok(format!(
        "{:.0} % | {elections} | {} | {} | {:.1} s",
        100.0 * seen.number("per_second")? / capacity,
        seen.number("leader_changes")?,
        seen.number("lost")?,
        seen.number("quiet_seconds")?,
    ))
}
