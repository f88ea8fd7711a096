//! `gofka topic alter --replication-factor`: adds replicas to a topic or removes some.

use std::io::{self, IsTerminal as _};

use gofka_admin::configs;
use gofka_client::blocking::Client;

use crate::commands::config;
use crate::commands::partition::reassign::{Plan, min_in_sync};
use crate::commands::partition::selection::Selection;
use crate::commands::partition::waiting::MoveOptions;
use crate::{ClusterFlags, Output, Stop, confirm, say};

const MINIMUM: &str = "min.insync.replicas";

/// Gives each partition of `topic` `factor` replicas. `settings` are changed as well, but only if
/// the plan is valid. A higher `min.insync.replicas` is set only after the moves have finished,
/// because writes with `acks=all` could fail until then.
pub(crate) fn change(
    client: &mut Client,
    (topic, factor): (&str, usize),
    mut settings: Vec<(String, Option<String>)>,
    (mut options, yes): (MoveOptions, bool),
    cluster: &ClusterFlags,
    output: Output,
) -> Result<(), Stop> {
    let partitions = Selection::topic(topic).for_change(client)?;
    let mut plan = Plan::new(client, &partitions)?;
    for partition in &partitions {
        plan.add(
            partition,
            |target| target.len() == factor,
            |placement| {
                Ok(placement.resize(partition, factor).ok_or_else(|| {
                    format!(
                        "too few nodes can take replicas for a replication factor of {factor}; \
                         run gofka cluster status to list the nodes"
                    )
                })?)
            },
        )?;
    }
    let new_minimum = settings.iter().rfind(|(name, _)| name == MINIMUM);
    let new_minimum: Option<usize> =
        new_minimum.and_then(|(_, value)| value.as_ref()?.trim().parse().ok());
    plan.check_min_in_sync(client, new_minimum)?;
    if options.dry_run {
        return plan.run(client, options, output);
    }
    if !yes && partitions.iter().any(|it| it.reassignment.is_none() && it.replicas.len() > factor) {
        let survives = if factor == 1 { "; one failed disk then loses records" } else { "" };
        let consequence = format!(
            "replicas of topic {topic} are deleted, until each partition has {factor}{survives}"
        );
        // Scripts for earlier releases pass no --yes.
        if io::stdin().is_terminal() {
            confirm::risk(false, &consequence)?;
        } else {
            say(&format!("gofka: warning: {consequence}"));
        }
    }
    let higher_minimum = match new_minimum {
        Some(minimum) if minimum > min_in_sync(client, topic)? => Some(minimum),
        _ => None,
    };
    if higher_minimum.is_some() {
        settings.retain(|(name, _)| name != MINIMUM);
        options.wait = true;
    }
    let resource = configs::Resource::topic(topic);
    if !settings.is_empty() {
        config::change(client, &resource, settings, cluster)?;
    }
    let outcome = plan.run(client, options, output);
    // A closed pipe is reported only after the moves have finished.
    if let (Some(minimum), Ok(()) | Err(Stop::ReaderGone)) = (higher_minimum, &outcome) {
        configs::change(client, &resource, vec![(MINIMUM.to_owned(), Some(minimum.to_string()))])?;
    }
    outcome
}
