//! `kafka-acls`.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::io::{self, IsTerminal as _};

use gofka_admin::{Result, acls, fail};
use gofka_auth::authorizer::{
    Acl, AclFilter, CLUSTER_NAME, Operation, PatternFilter, PatternType, Permission, ResourceType,
    WILDCARD,
};
use gofka_client::blocking::Client;

use super::connection::connect;
use super::flags::{Flags, Tool};
use crate::output::print;
use crate::{Stop, confirm, output};

pub(super) const TOOL: Tool = Tool {
    name: "kafka-acls",
    instead: "gofka acl",
    flags: "add remove list topic= group= cluster? transactional-id= resource-pattern-type= \
            allow-principal= deny-principal= allow-host= deny-host= operation= producer consumer \
            idempotent principal= force",
    run,
};

type Resource = (ResourceType, String);

fn run(mut flags: Flags) -> Result<(), Stop> {
    let (action, _) = flags.required(&["add", "remove", "list"])?;
    let is_forced = flags.switch("force");
    let pattern =
        match flags.value("resource-pattern-type")?.map(|name| name.to_lowercase()).as_deref() {
            None | Some("literal") => PatternFilter::Is(PatternType::Literal),
            Some("prefixed") => PatternFilter::Is(PatternType::Prefixed),
            Some("any") if action != "add" => PatternFilter::Any,
            Some("match") if action != "add" => PatternFilter::Match,
            Some(other) => {
                return fail!("--resource-pattern-type {other} is not valid for --{action}");
            }
        };
    let mut resources = Vec::new();
    for (flag, name) in flags.take(&["topic", "group", "cluster", "transactional-id"]) {
        let name = name.trim().to_owned();
        resources.push(match flag {
            "topic" => (ResourceType::Topic, name),
            "group" => (ResourceType::Group, name),
            "cluster" => (ResourceType::Cluster, CLUSTER_NAME.to_owned()),
            _ => (ResourceType::TransactionalId, name),
        });
    }
    let mut filters: Vec<AclFilter> =
        resources.iter().map(|resource| filter(resource, pattern)).collect();
    if action == "list" {
        let principals = principals(&mut flags, "principal")?;
        if filters.is_empty() {
            filters.push(AclFilter::default());
        }
        return list(&find(&mut connect(flags)?, &filters)?, &principals);
    }
    if resources.is_empty() {
        return fail!("--{action} requires --topic, --group, --cluster or --transactional-id");
    }
    let named = named_acls(&mut flags, &resources, pattern)?;
    if !named.is_empty() {
        filters = named.iter().map(|acl| entry_filter(acl, pattern)).collect();
    } else if action == "add" {
        return fail!("--add requires --allow-principal or --deny-principal");
    }
    let client = &mut connect(flags)?;
    let existing = find(client, &filters)?;
    if action == "add" {
        add(client, named, &existing)
    } else {
        remove(client, &existing, is_forced)
    }
}

fn filter((kind, name): &Resource, pattern: PatternFilter) -> AclFilter {
    // As in Kafka, the cluster is never a prefix.
    let is_cluster = *kind == ResourceType::Cluster;
    AclFilter {
        resource_type: Some(*kind),
        resource_name: Some(name.clone()),
        pattern: if is_cluster { PatternFilter::Is(PatternType::Literal) } else { pattern },
        ..AclFilter::default()
    }
}

fn entry_filter(acl: &Acl, pattern: PatternFilter) -> AclFilter {
    AclFilter {
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
        ..filter(&(acl.resource_type, acl.resource_name.clone()), pattern)
    }
}

fn principals(flags: &mut Flags, name: &str) -> Result<Vec<String>> {
    let all = flags.values(name);
    match all.iter().find(|principal| !principal.contains(':')) {
        Some(bare) => fail!("--{name} {bare} lacks the principal type; write User:{bare}"),
        None => Ok(all.iter().map(|principal| principal.trim().to_owned()).collect()),
    }
}

/// The ACLs that the flags spell out. It is empty only if they name no principal.
fn named_acls(
    flags: &mut Flags,
    resources: &[Resource],
    pattern: PatternFilter,
) -> Result<BTreeSet<Acl>> {
    let mut clients = Vec::new();
    for (permission, prefix) in [(Permission::Allow, "allow"), (Permission::Deny, "deny")] {
        let principals = principals(flags, &format!("{prefix}-principal"))?;
        if principals.is_empty() {
            continue;
        }
        let mut hosts = flags.values(&format!("{prefix}-host"));
        if hosts.is_empty() {
            hosts.push(WILDCARD.to_owned());
        }
        for principal in principals {
            clients.extend(hosts.iter().map(|host| (permission, principal.clone(), host.clone())));
        }
    }
    let mut named = BTreeSet::new();
    if clients.is_empty() {
        return Ok(named);
    }
    for (resource, operation) in operations(flags, resources)? {
        let pattern_type = match filter(&resource, pattern).pattern {
            PatternFilter::Is(pattern_type) => pattern_type,
            _ => PatternType::Literal,
        };
        named.extend(clients.iter().map(|(permission, principal, host)| Acl {
            resource_type: resource.0,
            pattern_type,
            resource_name: resource.1.clone(),
            principal: principal.clone(),
            host: host.trim().to_owned(),
            operation,
            permission: *permission,
        }));
    }
    Ok(named)
}

/// The operations on each resource, from `--operation` or from the roles.
fn operations(flags: &mut Flags, resources: &[Resource]) -> Result<Vec<(Resource, Operation)>> {
    use Operation::{All, Create, Describe, IdempotentWrite, Read, Write};
    use ResourceType::{Cluster, Group, Topic, TransactionalId};
    let mut by_type = Vec::new();
    let mut all = Vec::new();
    if flags.switch("producer") {
        require(resources, Topic, "--producer requires --topic")?;
        by_type.extend([(Topic, Write), (Topic, Describe), (Topic, Create)]);
        by_type.extend([(TransactionalId, Write), (TransactionalId, Describe)]);
        if flags.switch("idempotent") {
            all.push(((Cluster, CLUSTER_NAME.to_owned()), IdempotentWrite));
        }
    }
    if flags.switch("consumer") {
        require(resources, Topic, "--consumer requires --topic")?;
        require(resources, Group, "--consumer requires --group")?;
        by_type.extend([(Topic, Read), (Topic, Describe), (Group, Read)]);
    }
    if by_type.is_empty() {
        let mut given = Vec::new();
        for name in flags.values("operation") {
            let plain = name.trim().replace('_', "");
            let mut known = (0..i8::MAX).filter_map(Operation::from_number);
            let found = known.find(|known| format!("{known:?}").eq_ignore_ascii_case(&plain));
            given.push(found.ok_or_else(|| flags.unsupported(&format!("--operation {name}")))?);
        }
        if given.is_empty() {
            given.push(All);
        }
        for (kind, _) in resources {
            acls::check_operations(*kind, &given)?;
            by_type.extend(given.iter().map(|operation| (*kind, *operation)));
        }
    }
    for resource in resources {
        let own = by_type.iter().filter(|(kind, _)| *kind == resource.0);
        all.extend(own.map(|(_, operation)| (resource.clone(), *operation)));
        if all.iter().all(|(covered, _)| covered != resource) {
            let (kind, name) = resource;
            crate::say(&format!("gofka: warning: this role has no ACL for {kind:?} {name}"));
        }
    }
    Ok(all)
}

fn require(resources: &[Resource], kind: ResourceType, otherwise: &str) -> Result<()> {
    if resources.iter().any(|resource| resource.0 == kind) { Ok(()) } else { Err(otherwise.into()) }
}

fn find(client: &mut Client, filters: &[AclFilter]) -> Result<Vec<Acl>> {
    let mut found = BTreeSet::new();
    for filter in filters {
        found.extend(acls::find(client, filter)?);
    }
    Ok(found.into_iter().collect())
}

fn list(found: &[Acl], principals: &[String]) -> Result<(), Stop> {
    if principals.is_empty() {
        return output::write(&by_resource(found, "Current", "\n"));
    }
    for principal in principals {
        let mut own = found.to_vec();
        own.retain(|acl| acl.principal == *principal);
        print(&format!("ACLs for principal `{principal}`"))?;
        output::write(&by_resource(&own, "Current", "\n"))?;
    }
    Ok(())
}

fn add(client: &mut Client, named: BTreeSet<Acl>, existing: &[Acl]) -> Result<(), Stop> {
    let new: Vec<Acl> = named.into_iter().filter(|acl| !existing.contains(acl)).collect();
    acls::create(client, &new)?;
    for acl in existing {
        print(&format!("Acl (pattern={}, entry={}) already exists.", resource(acl), entry(acl)))?;
    }
    output::write(&by_resource(&new, "Adding", " \n "))
}

fn remove(client: &mut Client, found: &[Acl], is_forced: bool) -> Result<(), Stop> {
    if !is_forced && !io::stdin().is_terminal() {
        return fail!("cannot ask for confirmation without a terminal; pass --force");
    }
    confirm::deletion(is_forced || found.is_empty(), || {
        Ok(by_resource(found, "Matching", "\n") + "Remove these ACLs?")
    })?;
    for acl in found {
        acls::delete(client, &entry_filter(acl, PatternFilter::Is(acl.pattern_type)))?;
    }
    Ok(())
}

/// A paragraph for each resource of the sorted `acls`. `gap` follows its heading.
fn by_resource(acls: &[Acl], adjective: &str, gap: &str) -> String {
    let mut paragraphs = Vec::new();
    for own in acls.chunk_by(|left, right| resource(left) == resource(right)) {
        let entries = own.iter().map(entry).collect::<Vec<_>>().join("\n\t");
        let resource = resource(&own[0]);
        paragraphs.push(format!("{adjective} ACLs for resource `{resource}`:{gap}\t{entries}\n\n"));
    }
    paragraphs.concat()
}

fn resource(acl: &Acl) -> String {
    let kind = constant(&acl.resource_type);
    let pattern = constant(&acl.pattern_type);
    let name = &acl.resource_name;
    format!("ResourcePattern(resourceType={kind}, name={name}, patternType={pattern})")
}

fn entry(acl: &Acl) -> String {
    format!(
        "(principal={}, host={}, operation={}, permissionType={})",
        acl.principal,
        acl.host,
        constant(&acl.operation),
        constant(&acl.permission)
    )
}

/// The name of a variant as a Java constant, such as `TRANSACTIONAL_ID`.
fn constant(variant: &dyn Debug) -> String {
    let mut name = String::new();
    for letter in format!("{variant:?}").chars() {
        if letter.is_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_uppercase());
    }
    name
}
