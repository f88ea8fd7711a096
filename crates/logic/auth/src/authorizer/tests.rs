//! Each rule of `StandardAuthorizer` as a table, and the index compared with a scan of all ACLs.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use Operation::{All, Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs, Read, Write};
use PatternType::{Literal, Prefixed};
use Permission::{Allow, Deny};
use gofka_core::ids::Uuid;

use super::*;

const ANN: Client<'static> = Client { user: "ann", host: IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1)) };
const NAME: &str = "orders";
/// The operations on topics.
const EACH: &[Operation] =
    &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs];

/// An ACL for the topic `orders` and all hosts.
fn acl(permission: Permission, principal: &str, operation: Operation) -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        pattern_type: Literal,
        resource_name: NAME.to_owned(),
        principal: principal.to_owned(),
        host: WILDCARD.to_owned(),
        operation,
        permission,
    }
}

/// An ACL that allows or denies reading to ann.
fn named(permission: Permission, pattern_type: PatternType, name: &str) -> Acl {
    Acl { pattern_type, resource_name: name.to_owned(), ..acl(permission, "User:ann", Read) }
}

fn acls_of(all: &[Acl]) -> Acls {
    let mut acls = Acls::default();
    for (id, acl) in (1..).zip(all) {
        acls.insert(Uuid::from_u128(id), acl.clone());
    }
    acls
}

/// Whether ann may perform `operation` on the topic `orders`.
fn may(all: &[Acl], operation: Operation) -> bool {
    let rules = AuthorizerRules::default();
    acls_of(all).decide(&rules, ANN, operation, ResourceType::Topic, NAME).is_allowed()
}

#[test]
fn an_allow_implies_describe_but_a_deny_does_not() {
    let cases: [(Operation, &[Operation]); 9] = [
        (All, EACH),
        (Read, &[Read, Describe]),
        (Write, &[Write, Describe]),
        (Create, &[Create]),
        (Delete, &[Delete, Describe]),
        (Alter, &[Alter, Describe]),
        (Describe, &[Describe]),
        (DescribeConfigs, &[DescribeConfigs]),
        (AlterConfigs, &[DescribeConfigs, AlterConfigs]),
    ];
    for (named, expected) in cases {
        for operation in EACH {
            let is_allowed = may(&[acl(Allow, "User:ann", named)], *operation);
            assert_eq!(is_allowed, expected.contains(operation), "{named:?}: {operation:?}");
            let all_but_one = [acl(Allow, "User:ann", All), acl(Deny, "User:ann", named)];
            let is_denied = named == All || named == *operation;
            assert_eq!(may(&all_but_one, *operation), !is_denied, "no {named:?}: {operation:?}");
        }
    }
}

#[test]
fn an_acl_is_about_one_user_or_all_at_one_address_or_any() {
    for (principal, host, expected) in [
        ("User:ann", "10.0.0.0/8", true),
        ("User:ann", "10.0.0.9/24", true),
        ("User:ann", "10.0.0.2/31", false),
        ("User:ann", "::/0", false),
        ("User:ann", "*", true),
        ("User:*", "*", true),
        ("User:an", "*", false),
        ("User:anna", "*", false),
        ("User:Ann", "*", false),
        ("user:ann", "*", false),
        ("Group:ann", "*", false),
        ("User:ann", "10.0.0.1", true),
        ("User:*", "::ffff:10.0.0.1", true),
        ("User:ann", "10.0.0.2", false),
        ("User:ann", "a.example", false),
    ] {
        let own = Acl { host: host.to_owned(), ..acl(Allow, principal, Read) };
        // The ACLs of other principals sort before and after this one.
        let others = ["User:aaa", "User:zoe", "Zone:a", "A:a"].map(|it| acl(Allow, it, Read));
        let mut all = others.to_vec();
        all.push(own.clone());
        assert_eq!(may(&all, Read), expected, "{own}");
    }
}

#[test]
fn an_address_is_the_same_however_it_is_written() {
    for host in ["2001:db8::1", "2001:db8:0:0:0:0:0:1"] {
        let acls = acls_of(&[Acl { host: host.to_owned(), ..acl(Allow, "User:ann", Read) }]);
        let client = Client { host: "2001:db8::1".parse().unwrap(), ..ANN };
        let rules = AuthorizerRules::default();
        let verdict = acls.decide(&rules, client, Read, ResourceType::Topic, NAME);
        assert!(verdict.is_allowed(), "{host}");
    }
}

#[test]
fn a_denial_wins_wherever_it_stands() {
    let patterns = [(Literal, NAME), (Literal, "*"), (Prefixed, "ord"), (Prefixed, NAME)];
    for (allowing, allowed) in patterns {
        let allows = named(Allow, allowing, allowed);
        assert!(may(std::slice::from_ref(&allows), Read), "{allows}");
        for (denying, denied) in patterns {
            let denies = named(Deny, denying, denied);
            let acls = acls_of(&[allows.clone(), denies.clone()]);
            let rules = AuthorizerRules::default();
            let verdict = acls.decide(&rules, ANN, Read, ResourceType::Topic, NAME);
            assert_eq!(verdict, Verdict::ByAcl(&denies), "{allows}");
        }
    }
    for (pattern, name) in [(Literal, "ord"), (Prefixed, "orders-"), (Prefixed, "*")] {
        assert!(!may(&[named(Allow, pattern, name)], Read), "{name}");
    }
}

#[test]
fn super_users_may_everything_and_what_no_acl_is_about_is_open_where_that_is_set() {
    let all = acls_of(&[acl(Deny, "User:*", All)]);
    let open = AuthorizerRules {
        super_users: BTreeSet::from(["root".to_owned()]),
        allow_everyone_if_no_acl_found: true,
    };
    let shut = AuthorizerRules { allow_everyone_if_no_acl_found: false, ..open.clone() };
    let root = Client { user: "root", ..ANN };
    let decide = |rules: &AuthorizerRules, client: Client<'_>, name: &str| {
        all.decide(rules, client, Read, ResourceType::Topic, name).is_allowed()
    };
    assert!(decide(&shut, root, NAME) && decide(&shut, root, "other"));
    assert!(!decide(&open, ANN, NAME) && decide(&open, ANN, "other"));
    assert!(!decide(&shut, ANN, NAME) && !decide(&shut, ANN, "other"));
    // An ACL for a principal that no client can have still counts as an ACL of the resource.
    let of_others = acls_of(&[acl(Allow, "Group:g", Read)]);
    let verdict = of_others.decide(&open, ANN, Read, ResourceType::Topic, NAME);
    assert_eq!(verdict, Verdict::NotAllowed);
}

#[test]
fn somewhere_is_where_no_denial_covers_what_is_allowed() {
    let allows = |pattern, name| named(Allow, pattern, name);
    let denies = |pattern, name| named(Deny, pattern, name);
    for (all, expected) in [
        (vec![], false),
        (vec![allows(Literal, "a")], true),
        (vec![allows(Prefixed, "a")], true),
        (vec![allows(Literal, "a"), denies(Literal, "a")], false),
        (vec![allows(Literal, "a"), denies(Literal, "b")], true),
        (vec![allows(Literal, "ab"), denies(Prefixed, "a")], false),
        (vec![allows(Prefixed, "a"), denies(Literal, "a")], true),
        (vec![allows(Prefixed, "a"), denies(Prefixed, "a")], false),
        (vec![allows(Prefixed, "a"), denies(Prefixed, "ab")], true),
        (vec![allows(Literal, "*"), denies(Prefixed, "hard")], true),
        (vec![allows(Literal, "a"), denies(Literal, "*")], false),
        (vec![acl(Allow, "User:bob", Read)], false),
        (vec![acl(Allow, "User:ann", Write)], false),
        (vec![acl(Allow, "User:ann", All)], true),
    ] {
        let (acls, rules) = (acls_of(&all), AuthorizerRules::default());
        let may = |resource_type| acls.may_somewhere(&rules, ANN, Read, resource_type);
        assert_eq!(may(ResourceType::Topic), expected, "{all:?}");
        assert!(!may(ResourceType::Group), "{all:?}");
    }
}

#[test]
fn a_filter_takes_what_has_each_of_its_values() {
    let own = Acl { host: "10.0.0.1".to_owned(), ..named(Allow, Prefixed, "ord") };
    let any = AclFilter::default;
    let with_name = |pattern, name: &str| {
        let resource_name = Some(name.to_owned());
        AclFilter { pattern, resource_name, ..AclFilter::default() }
    };
    for (filter, expected) in [
        (any(), true),
        (AclFilter { resource_type: Some(ResourceType::Group), ..any() }, false),
        (AclFilter { principal: Some("User:ann".to_owned()), ..any() }, true),
        (AclFilter { principal: Some("User:*".to_owned()), ..any() }, false),
        (AclFilter { host: Some("*".to_owned()), ..any() }, false),
        (AclFilter { operation: Some(Read), ..any() }, true),
        (AclFilter { operation: Some(All), ..any() }, false),
        (AclFilter { permission: Some(Deny), ..any() }, false),
        (with_name(PatternFilter::Any, "ord"), true),
        (with_name(PatternFilter::Any, NAME), false),
        (with_name(PatternFilter::Match, NAME), true),
        (with_name(PatternFilter::Match, "or"), false),
        (with_name(PatternFilter::Is(Prefixed), "ord"), true),
        (with_name(PatternFilter::Is(Literal), "ord"), false),
    ] {
        assert_eq!(filter.matches(&own), expected, "{filter:?}");
    }
    let of_all = named(Allow, Literal, "*");
    assert!(with_name(PatternFilter::Match, NAME).matches(&of_all));
    assert!(!with_name(PatternFilter::Any, NAME).matches(&of_all));
}

#[test]
fn the_index_finds_what_a_look_at_every_acl_finds() {
    const LETTERS: [&str; 3] = ["", "a", "b"];
    let mut names = BTreeSet::new();
    for first in LETTERS {
        for second in LETTERS {
            names.extend(LETTERS.map(|third| format!("{first}{second}{third}")));
        }
    }
    names.remove("");
    for chosen in (0..1_u32 << names.len()).step_by(37) {
        let is_chosen = |place: u32| (chosen >> place) & 1 == 1;
        let some = (0..).zip(&names).filter(|(place, _)| is_chosen(*place));
        let all: Vec<Acl> = some.map(|(_, name)| named(Allow, Prefixed, name)).collect();
        let acls = acls_of(&all);
        for name in &names {
            let (pattern, resource_name) = (PatternFilter::Match, Some(name.clone()));
            let filter = AclFilter { pattern, resource_name, ..AclFilter::default() };
            let expected = all.iter().filter(|acl| filter.matches(acl)).count();
            let found: usize = acls.about(ResourceType::Topic, name).map(<[_]>::len).sum();
            assert_eq!(found, expected, "{name} among {all:?}");
        }
    }
}

#[test]
fn an_acl_that_is_gone_leaves_nothing() {
    let [ann, bob] = [acl(Allow, "User:ann", Read), acl(Deny, "User:bob", Read)];
    let [first, second] = [1, 2].map(Uuid::from_u128);
    let mut acls = acls_of(&[ann.clone(), bob.clone()]);
    assert!(acls.contains(&bob) && !acls.contains(&acl(Allow, "User:bob", Read)));
    assert_eq!(acls.remove(second).as_deref(), Some(&bob));
    assert!(acls.all().eq([(first, &ann)]));
    acls.insert(first, bob.clone());
    assert!(acls.contains(&bob) && !acls.contains(&ann), "another one has its id");
    assert!(acls.remove(first).is_some() && acls.remove(first).is_none());
    assert_eq!(acls, Acls::default());
}
