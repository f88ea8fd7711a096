//! Lists who can get in without credentials, and warns about ACLs that have no effect.

use std::collections::{BTreeMap, BTreeSet};

use gofka_admin::{acl_effect, acls, security};
use gofka_auth::authorizer::{AclFilter, Permission};
use gofka_client::Connection;
use gofka_client::blocking::Client;
use gofka_core::security::{EXPOSED_CA_KEY, Reach, RouteAccess, SecurityRequest, SecurityStatus};

use super::findings::Findings;

pub(super) fn check_node(id: i32, connection: &mut Connection, findings: &mut Findings) {
    match security::try_request(connection, &SecurityRequest::Describe) {
        Ok(Some(status)) => report(&format!("node {id}"), &status, findings),
        Ok(None) => {}
        Err(why) => findings.warn(format!("node {id}: access"), format!("not checked: {why}")),
    }
}

fn report(node: &str, status: &SecurityStatus, findings: &mut Findings) {
    let check = format!("{node}: access");
    if !status.exposed.is_empty() {
        let helps = if status.is_unguarded { "gofka user add" } else { "gofka listener close" };
        let detail = format!(
            "anyone who can reach {} can connect without a password or certificate; run {helps} to \
             require authentication",
            status.exposed.join(" and ")
        );
        findings.warn(&check, detail);
    }

    let Some(access) = &status.access else {
        return findings
            .warn(&check, "the ports are not checked, because the node runs 0.5.0 or earlier");
    };
    for warning in &access.warnings {
        findings.warn(&check, warning);
    }
    for port in access.routes.chunk_by(|one, other| one.address == other.address) {
        findings.ok(format!("{node}: port"), describe_port(port));
    }
}

/// The `routes` of one port, such as `:8080 admits without credentials: anyone to metrics`.
fn describe_port(routes: &[RouteAccess]) -> String {
    let mut by_reach: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for route in routes {
        by_reach.entry(route.reach).or_default().push(&route.route);
    }

    let mut parts = Vec::new();
    for (reach, names) in by_reach {
        let who = match reach {
            Reach::Anywhere => "anyone",
            Reach::SameMachine => "local programs",
            Reach::Nowhere => "nobody",
        };
        parts.push(format!("{who} to {}", names.join(", ")));
    }
    format!("{} admits without credentials: {}", routes[0].address, parts.join("; "))
}

/// Whether the cluster may have topics that this client is not allowed to describe.
pub(super) fn may_miss_topics(connection: &mut Connection) -> bool {
    match security::try_request(connection, &SecurityRequest::Describe) {
        Ok(status) => status
            .and_then(|status| status.access)
            .is_some_and(|access| !access.caller_sees_all_topics),
        Err(why) => why.is_denial(),
    }
}

pub(super) fn check_cluster(client: &mut Client, findings: &mut Findings) {
    let Some(status) = security::visible_status(client.any()) else { return };
    if status.has_exposed_key() {
        findings.warn("CA key", EXPOSED_CA_KEY);
    }

    // The same permission shows the status, so this fails only where ACLs are turned off.
    let all = acls::find(client, &AclFilter::default()).unwrap_or_default();
    if let Some(access) = status.access {
        for warning in acl_effect::warnings(client, &access, &all, &[]) {
            findings.warn("ACLs", warning);
        }
    }

    let denials = all.iter().filter(|acl| acl.permission == Permission::Deny);
    for warning in denials.filter_map(acls::misleading_name).collect::<BTreeSet<_>>() {
        findings.warn("ACLs", warning);
    }
}
