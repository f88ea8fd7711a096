//! `gofka acl explain`: whether a principal may perform an operation, and which ACL decides that.
//!
//! A Gofka node responds with its own decision. For other brokers, the command evaluates the
//! reported ACLs and settings as Kafka's authorizer would.

use std::collections::BTreeMap;
use std::net::IpAddr;

use gofka_admin::acls::{self, ALLOW_EVERYONE};
use gofka_admin::configs::{self, value};
use gofka_admin::{List, Result, acl_effect, security};
use gofka_auth::authorizer::{
    self, Acl, AclFilter, Acls, AuthorizerRules, Operation, PatternFilter, ResourceType, Verdict,
    WILDCARD,
};
use gofka_client::blocking::Client;
use gofka_core::ids::Uuid;
use gofka_core::security::{AccessDecision, AccessQuery, SecurityRequest};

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
    let filter = AclFilter {
        resource_type: Some(question.resource_type),
        pattern: PatternFilter::Match,
        resource_name: Some(question.name.to_owned()),
        ..AclFilter::default()
    };
    let found = acls::find(client, &filter);
    let depends_on_host = found.iter().flatten().any(|acl| acl.host != WILDCARD);

    let status = security::try_request(client.any(), &SecurityRequest::Describe)?;
    match status.map(|status| status.access) {
        Some(Some(access)) => {
            output.print(&table(&ask_node(client, question)?))?;
            if let Some(warning) = acl_effect::about_older_brokers(&access) {
                say(warning);
            }
        }
        Some(None) => {
            evaluate(client, question, found?, output)?;
            say("this release of Gofka applies ACLs to clients without a password only if \
                 authorizer.class.name is set");
        }
        None => evaluate(client, question, found?, output)?,
    }

    if depends_on_host && question.host.is_unspecified() {
        say("some ACLs apply only to specific hosts; use --host to check a client address");
    }
    Ok(())
}

fn ask_node(client: &mut Client, question: Query<'_>) -> Result<Vec<AccessDecision>> {
    let query = AccessQuery {
        user: question.user.to_owned(),
        host: question.host,
        operation: question.operation as i8,
        resource_type: question.resource_type as i8,
        name: question.name.to_owned(),
    };
    Ok(security::query(client, &SecurityRequest::Explain(query))?.decisions)
}

/// One row for each result, the allowing ones first. Several rows name their listeners.
fn table(decisions: &[AccessDecision]) -> List {
    let mut results: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for decision in decisions {
        let result = (verdict_name(decision.is_allowed), decision.reason.as_str());
        results.entry(result).or_default().push(&decision.listener);
    }

    let mut list = List::new(&["verdict", "by"]);
    for (verdict, reason) in results.keys() {
        list.push([(*verdict).into(), (*reason).into()]);
    }
    if results.len() > 1 {
        list.add_column(
            "listeners",
            results.values().map(|names| names.join(",").into()).collect(),
        );
    }
    list
}

fn verdict_name(is_allowed: bool) -> &'static str {
    if is_allowed { "allowed" } else { "denied" }
}

/// Prints what Kafka's authorizer would decide with the ACLs `found`.
fn evaluate(
    client: &mut Client,
    question: Query<'_>,
    found: Vec<Acl>,
    output: Output,
) -> Result<(), Stop> {
    let Query { user, host, operation, resource_type, name } = question;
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
    list.push([verdict_name(verdict.is_allowed()).into(), verdict.to_string().into()]);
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
    Ok(())
}
