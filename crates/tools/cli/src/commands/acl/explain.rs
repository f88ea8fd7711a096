//! `gofka acl explain`: whether a principal may perform an operation, and which ACL decides that.
//!
//! `gofka-core` makes the decision as a broker would, from the cluster's reported ACLs and
//! settings.

use std::net::IpAddr;

use gofka_admin::acls::{self, ALLOW_EVERYONE};
use gofka_admin::configs::{self, value};
use gofka_admin::{List, Result};
use gofka_auth::authorizer::{
    self, AclFilter, Acls, AuthorizerRules, Operation, PatternFilter, ResourceType, Verdict,
    WILDCARD,
};
use gofka_client::blocking::Client;
use gofka_core::ids::Uuid;

use crate::{Output, Stop, say};

const SUPER_USERS: &str = "super.users";

/// The principal and operation to check.
#[derive(Clone, Copy)]
pub(crate) struct Query<'a> {
    pub(crate) user: &'a str,
    pub(crate) host: IpAddr,
    pub(crate) operation: Operation,
    pub(crate) resource_type: ResourceType,
    pub(crate) name: &'a str,
}

pub(crate) fn explain(
    client: &mut Client,
    question: Query<'_>,
    output: Output,
) -> Result<(), Stop> {
    let Query { user, host, operation, resource_type, name } = question;
    let filter = AclFilter {
        resource_type: Some(resource_type),
        pattern: PatternFilter::Match,
        resource_name: Some(name.to_owned()),
        ..AclFilter::default()
    };
    let found = acls::find(client, &filter)?;
    let are_anywhere = found.iter().all(|acl| acl.host == WILDCARD);
    let mut acls = Acls::default();
    for (id, acl) in (0..).zip(found) {
        acls.insert(Uuid::from_u128(id), acl);
    }
    let brokers = client.ids()?;
    let reported = configs::of_one_broker(client, &brokers, &[SUPER_USERS, ALLOW_EVERYONE])?;
    let super_users = value(reported.as_deref(), SUPER_USERS);
    let allow_everyone = value(reported.as_deref(), ALLOW_EVERYONE);
    let names = super_users.unwrap_or_default().split(';');
    let names = names.filter_map(|it| it.trim().strip_prefix("User:")).map(str::to_owned);
    let rules = AuthorizerRules {
        super_users: names.collect(),
        allow_everyone_if_no_acl_found: allow_everyone == Some("true"),
    };
    let verdict =
        acls.decide(&rules, authorizer::Client { user, host }, operation, resource_type, name);
    let mut list = List::new(&["verdict", "by"]);
    let allowed = if verdict.is_allowed() { "allowed" } else { "denied" };
    list.push([allowed.into(), reason(&verdict).into()]);
    output.print(&list)?;
    if !verdict.is_allowed() && super_users.is_none() {
        say(&format!(
            "the broker does not report {SUPER_USERS}; users listed there are allowed \
             to do everything"
        ));
    }
    if matches!(verdict, Verdict::NoAcl { .. }) && allow_everyone.is_none() {
        say(&format!(
            "the broker does not report {ALLOW_EVERYONE}; if that setting is true, the \
             operation is allowed"
        ));
    }
    if !are_anywhere && host.is_unspecified() {
        say("some ACLs apply only to specific hosts; use --host to check a client address");
    }
    Ok(())
}

fn reason(verdict: &Verdict<'_>) -> String {
    match verdict {
        Verdict::SuperUser => SUPER_USERS.to_owned(),
        Verdict::ByAcl(acl) => acl.to_string(),
        Verdict::NotAllowed => "no ACL allows it".to_owned(),
        Verdict::NoAcl { allowed: true } => ALLOW_EVERYONE.to_owned(),
        Verdict::NoAcl { allowed: false } => "no ACL is about it".to_owned(),
    }
}
