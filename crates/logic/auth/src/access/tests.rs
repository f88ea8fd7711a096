//! The whole access decision as a table: kinds of clusters, callers and actions.

use gofka_core::ids::Uuid;

use super::*;
use crate::authorizer::{Acl, PatternType, Permission};

/// The columns of the table: connect, read a topic, alter a topic's settings, get another user's
/// token, manage credentials, read metrics, open the console.
const ACTIONS: [Action<'static>; 7] = [
    Action::Connect,
    Action::Operate(Operation::Read, ResourceType::Topic, "orders"),
    Action::OperateOnAny(Operation::AlterConfigs, ResourceType::Topic),
    Action::Operate(Operation::CreateTokens, ResourceType::User, "User:bob"),
    Action::ManageCredentials,
    Action::ReadMetrics {
        access: MetricsAccess::Auto,
        has_exposed_plaintext: false,
        has_protected_listener: false,
    },
    Action::OpenConsole { access: ConsoleAccess::Localhost, names_localhost: true, has_tls: false },
];

/// The properties of the cluster, the caller, and `y` for each action that is allowed.
const TABLE: &[(&str, &str, &str)] = &[
    ("", "local", "yyyy-yy"),
    ("", "remote", "yyyy-yy"),
    ("", "plaintext node", "yyyy-yy"),
    ("", "owner", "yyyyyyy"),
    ("sasl", "local", "yyyy-yy"),
    ("sasl", "remote", "yyyy---"),
    ("sasl", "user eve", "yyyyyyy"),
    ("scram", "local", "yy---yy"),
    ("scram", "user eve", "yyyyyyy"),
    ("listener", "local", "yy---yy"),
    ("listener", "remote", "yy-----"),
    ("listener", "certificate eve", "yy---yy"),
    ("listener", "user eve", "y-----y"),
    ("listener", "user ann", "yy---yy"),
    ("listener closed-remote", "local", "yy---yy"),
    ("listener closed-remote", "remote", "-y-----"),
    ("listener closed", "local", "-y----y"),
    ("listener closed", "user ann", "yy---yy"),
    ("listener enforced", "local", "y-----y"),
    ("listener enforced", "certificate eve", "y-----y"),
    ("listener enforced", "certificate ann", "yy---yy"),
    ("listener enforced", "owner", "yyyyyyy"),
    ("listener denial", "local", "y----yy"),
    ("listener denial", "certificate eve", "y----yy"),
    ("listener denial", "user ann", "y----yy"),
    ("listener denial", "owner", "yyyyyyy"),
    ("sasl denial", "user eve", "y-yyyyy"),
    ("authorizer", "local", "y-----y"),
    ("authorizer", "certificate eve", "y-----y"),
    ("authorizer", "user ann", "yy---yy"),
    ("authorizer", "user root", "yyyyyyy"),
    ("authorizer", "owner", "yyyyyyy"),
    ("controller", "remote", "yyyy--y"),
    ("starting", "local", "-y---yy"),
    ("starting", "remote", "-y-----"),
    ("starting", "user ann", "y-----y"),
];

/// Ann may read `orders` and describe the cluster. With `has_denial`, nobody may read `orders`.
fn acls(has_denial: bool) -> Acls {
    let mut acls = Acls::default();
    for (resource_type, name, operation) in [
        (ResourceType::Topic, "orders", Operation::Read),
        (ResourceType::Cluster, CLUSTER_NAME, Operation::Describe),
    ] {
        acls.insert(
            Uuid::from_u128(operation as u128),
            Acl {
                resource_type,
                pattern_type: PatternType::Literal,
                resource_name: name.to_owned(),
                principal: "User:ann".to_owned(),
                host: WILDCARD.to_owned(),
                operation,
                permission: Permission::Allow,
            },
        );
    }

    if has_denial {
        let (_, read) = acls.all().find(|(_, acl)| acl.operation == Operation::Read).unwrap();
        let denial =
            Acl { principal: "User:*".to_owned(), permission: Permission::Deny, ..read.clone() };
        acls.insert(Uuid::from_u128(100), denial);
    }
    acls
}

fn caller(name: &str) -> Caller<'_> {
    let identity = match name.split_once(' ') {
        Some(("user", name)) => Identity::User(name),
        Some(("certificate", name)) => Identity::Certificate(name),
        Some(_) => Identity::PlaintextNode,
        None if name == "owner" => Identity::Trusted,
        None => Identity::Anonymous,
    };
    let is_same_machine = name == "local";
    let host = if is_same_machine { [127, 0, 0, 1] } else { [10, 0, 0, 1] };
    Caller { identity, host: host.into(), is_same_machine }
}

fn verdicts(properties: &str, name: &str, actions: &[Action<'_>]) -> String {
    let has = |property| properties.split(' ').any(|it| it == property);
    let plain = [("closed", PlainAccess::Closed), ("closed-remote", PlainAccess::Local)];
    let cluster = ClusterPolicy {
        acls: &acls(has("denial")),
        enforces_acls: has("enforced"),
        has_scram_users: has("scram"),
        has_tls_listener: has("listener"),
        plain: plain.into_iter().find(|it| has(it.0)).map_or(PlainAccess::Open, |it| it.1),
    };
    let rules = AuthorizerRules { super_users: ["root".to_owned()].into(), ..ACLS_ONLY.clone() };
    let policy = Policy {
        authorizer: has("authorizer").then_some(&rules),
        has_sasl_listener: has("sasl"),
        is_dedicated_controller: has("controller"),
        may_have_users: true,
        may_have_acls: true,
        cluster: &|| Some(cluster).filter(|_| !has("starting")),
    };
    actions.iter().map(|it| if decide(caller(name), *it, &policy) { 'y' } else { '-' }).collect()
}

#[test]
fn each_caller_may_do_what_the_table_says() {
    for (cluster, caller, expected) in TABLE {
        assert_eq!(verdicts(cluster, caller, &ACTIONS), *expected, "{cluster}: {caller}");
    }
}

#[test]
fn the_settings_for_http_apply_to_anonymous_clients() {
    let metrics = |access, has_exposed_plaintext| Action::ReadMetrics {
        access,
        has_exposed_plaintext,
        has_protected_listener: true,
    };
    let console =
        |access, names_localhost, has_tls| Action::OpenConsole { access, names_localhost, has_tls };
    let actions = [
        metrics(MetricsAccess::All, false),
        metrics(MetricsAccess::Login, true),
        metrics(MetricsAccess::Auto, true),
        metrics(MetricsAccess::Auto, false),
        console(ConsoleAccess::Local, true, false),
        console(ConsoleAccess::Local, true, true),
        console(ConsoleAccess::Localhost, false, false),
        console(ConsoleAccess::All, false, false),
    ];
    for (cluster, caller, expected) in [
        ("", "local", "y-yyyy-y"),
        ("", "remote", "y-y----y"),
        ("listener", "local", "y-yyy---"),
        ("listener", "remote", "y-y-----"),
        ("listener", "user ann", "yyyyyyyy"),
    ] {
        assert_eq!(verdicts(cluster, caller, &actions), expected, "{cluster}: {caller}");
    }
}

#[test]
fn login_admits_no_anonymous_client_even_on_this_machine() {
    let actions = [
        Action::UseRest { access: RestAccess::Login, has_plaintext: true },
        Action::OpenConsole { access: ConsoleAccess::Login, names_localhost: true, has_tls: false },
    ];

    for cluster in ["", "listener"] {
        assert_eq!(verdicts(cluster, "local", &actions), "--");
    }
    assert_eq!(verdicts("listener", "user ann", &actions), "yy");
}

#[test]
fn the_console_accepts_changes_only_from_browsers_that_the_setting_allows() {
    let change = |changes, names_address, reaches_listener| Action::ChangeInConsole {
        changes,
        names_address,
        reaches_listener,
    };
    let actions = [
        change(ConsoleChanges::Auto, true, true),
        change(ConsoleChanges::Auto, true, false),
        change(ConsoleChanges::Auto, false, true),
        change(ConsoleChanges::All, true, false),
        change(ConsoleChanges::All, false, false),
        change(ConsoleChanges::None, true, true),
    ];
    assert_eq!(verdicts("", "remote", &actions), "y--y--");
    assert_eq!(verdicts("listener", "user ann", &actions), "y-yyy-");
}

#[test]
fn only_a_connection_to_loopback_is_local() {
    for (source, destination, expected) in [
        ("127.0.0.1", "127.0.1.1", true),
        ("::1", "::1", true),
        ("::ffff:127.0.0.1", "::ffff:127.0.0.1", true),
        ("127.0.0.6", "10.0.0.1", false),
        ("10.0.0.1", "10.0.0.1", false),
        ("10.0.0.2", "127.0.0.1", false),
    ] {
        let found = is_loopback_connection(source.parse().unwrap(), destination.parse().unwrap());
        assert_eq!(found, expected, "{source} to {destination}");
    }
}
