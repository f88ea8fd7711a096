//! Reads all that the readiness check needs to know of the source. One part that cannot be read
//! does not keep the others from being copied.

mod access;
mod group_settings;
mod groups;
mod settings;
mod topics;
mod transactions;

use std::collections::BTreeSet;

use gofka_client::Client;
use gofka_mirror::Patterns;
use gofka_mirror::source_state::{SourceState, Unread};
use kafka_protocol::messages::DescribeAclsRequest;

use super::problem::Problem;
use super::run::Run;

/// Fails only if the source's topics cannot be listed. `known_groups` is kept between calls.
pub(super) async fn read(
    run: &Run,
    client: &mut Client,
    known_groups: &mut BTreeSet<String>,
    is_stable: bool,
) -> Result<SourceState, Problem> {
    // An idle connection may be closed, or lead to another cluster by now.
    if run.metadata(client, Some(Vec::new())).await.is_err() {
        *client = run.connect(None).await?;
    }
    // A mirror that copies no ACLs reads them too, because they name what the source may hide.
    let acls = access::acls(run, client).await;
    let is_denied = matches!(acls, Ok(Err(_))) && client.any().supports::<DescribeAclsRequest>(1);
    let acls = run.recover(client, acls).await?.flatten();
    let mut notes = Vec::new();
    let quotas = access::quotas(run, client).await;
    let quotas = run.recover(client, quotas).await?.flatten().unwrap_or_else(|why: Unread| {
        notes.push(format!("quotas: {why}"));
        None
    });
    // The permission that reveals the ACLs also reveals all groups.
    let lists_all = matches!(acls, Ok(Some(_)));
    let groups = groups::read(run, client, known_groups, is_stable, lists_all).await;
    let mut groups = run.recover(client, groups).await?;
    if let Ok(groups) = &mut groups {
        groups.settings = group_settings::read(run, client, &groups.found).await?;
    }
    let listed_acls = acls.as_ref().ok().and_then(Option::as_ref);
    let mut listed = topics::list(run, client, listed_acls).await?;
    let mut topics = topics::describe(run, client, &listed.found, &mut notes).await?;
    topics.extend(listed.unread.into_iter().map(|(name, why)| (name, Err(why))));
    if is_denied {
        listed.hidden.extend(wildcards(&run.definition.topics));
        if let Ok(groups) = &mut groups {
            groups.hidden.extend(wildcards(&run.definition.groups));
        }
    }
    let acls = if run.definition.copies_acls { acls } else { Ok(None) };
    Ok(SourceState { topics, hidden_topics: listed.hidden, groups, acls, quotas, notes })
}

fn wildcards(patterns: &Patterns) -> impl Iterator<Item = String> {
    patterns.include.iter().filter(|pattern| pattern.contains('*')).cloned()
}
