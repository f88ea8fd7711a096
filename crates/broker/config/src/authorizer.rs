//! The settings of Kafka's `StandardAuthorizer`: whether ACLs apply, and the rules besides them.
//!
//! Called by `load.rs`. `unsupported.rs` rejects every other authorizer class.

use std::collections::{BTreeMap, BTreeSet};

use gofka_auth::authorizer::AuthorizerRules;
use gofka_auth::principal::Principal;
use gofka_core::config::{SettingError, broker_setting};

use super::ServerConfig;
use super::problems::Problems;
use super::resolve::Resolver;

const CLASS: &str = broker_setting::AUTHORIZER_CLASS_NAME.name();
const SUPER_USERS: &str = broker_setting::SUPER_USERS.name();
const ALLOW_EVERYONE: &str = broker_setting::ALLOW_EVERYONE_IF_NO_ACL_FOUND.name();

/// The rules of the authorizer; `None` where there is none, and everybody may do everything.
pub(super) fn rules(
    settings: &BTreeMap<String, String>,
    problems: &mut Problems,
) -> Option<AuthorizerRules> {
    let resolver = Resolver(settings);
    if resolver.text(broker_setting::AUTHORIZER_CLASS_NAME).is_empty() {
        return None;
    }
    let mut super_users = BTreeSet::new();
    let principals = resolver.text(broker_setting::SUPER_USERS);
    for principal in principals.split(';').map(str::trim).filter(|it| !it.is_empty()) {
        match principal.split_once(':') {
            Some((Principal::KIND, name)) => {
                super_users.insert(name.to_owned());
            }
            // As in Kafka, which also knows principals that no client here can have.
            Some(_) => {}
            None => problems.push(SettingError::prefixed(
                SUPER_USERS,
                format!("{principal} must be written as User:{principal}"),
            )),
        }
    }
    let allow_everyone_if_no_acl_found =
        resolver.is_on(broker_setting::ALLOW_EVERYONE_IF_NO_ACL_FOUND);
    Some(AuthorizerRules { super_users, allow_everyone_if_no_acl_found })
}

/// A warning where settings are those of an authorizer that is not there.
pub(super) fn without_effect(settings: &BTreeMap<String, String>) -> Option<String> {
    if !Resolver(settings).text(broker_setting::AUTHORIZER_CLASS_NAME).is_empty() {
        return None;
    }
    let names = [ALLOW_EVERYONE, SUPER_USERS];
    let idle: Vec<&str> = names.into_iter().filter(|name| settings.contains_key(*name)).collect();
    let names = idle.join(", ");
    (!idle.is_empty())
        .then(|| format!("these settings have no effect because {CLASS} is not set: {names}"))
}

/// A warning if the default of the authorizer lets users act as other users.
pub(super) fn open_tokens(config: &ServerConfig) -> Option<String> {
    let is_open = config.authorizer.as_ref()?.allow_everyone_if_no_acl_found;

    (is_open && config.token_key.is_some()).then(|| {
        format!(
            "{ALLOW_EVERYONE}=true also applies to delegation tokens, so every user can get the \
             token of any other user, even of a super user. Set it to false, or make sure that the \
             resource types User and DelegationToken each have an ACL for the name *"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Inputs, Role};

    const STANDARD: (&str, &str) =
        (CLASS, "org.apache.kafka.metadata.authorizer.StandardAuthorizer");

    fn load(flags: &[(&str, &str)]) -> Result<ServerConfig, Vec<String>> {
        let flags = flags.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        ServerConfig::load(&inputs).map_err(|problems| problems.0)
    }

    #[test]
    fn super_users_are_named_by_their_principals() {
        let users = " User:CN=ann,O=Tea;User:bob; ;Group:cups";
        let config = load(&[STANDARD, (SUPER_USERS, users), (ALLOW_EVERYONE, "TRUE")]).unwrap();
        let rules = config.authorizer.unwrap();
        let super_users: Vec<&String> = rules.super_users.iter().collect();
        assert_eq!(super_users, ["CN=ann,O=Tea", "bob"]);
        assert!(rules.allow_everyone_if_no_acl_found);
        assert!(config.warnings.is_empty(), "{:?}", config.warnings);
        let rules = load(&[STANDARD]).unwrap().authorizer;
        assert_eq!(rules, Some(AuthorizerRules::default()));
    }

    #[test]
    fn invalid_principals_and_a_missing_authorizer_are_named() {
        let problems = load(&[STANDARD, (SUPER_USERS, "ann")]).unwrap_err();
        assert_eq!(problems, ["super.users: ann must be written as User:ann"]);
        let config = load(&[(SUPER_USERS, "User:ann")]).unwrap();
        assert_eq!(config.authorizer, None);
        let expected = "these settings have no effect because authorizer.class.name is not set: \
                        super.users";
        assert_eq!(config.warnings, [expected]);
    }

    #[test]
    fn tokens_that_everyone_may_get_cause_a_warning() {
        let key = (broker_setting::DELEGATION_TOKEN_SECRET_KEY.name(), "0123456789abcdef");
        for (allows_everyone, is_expected) in [("true", true), ("false", false)] {
            let config = load(&[STANDARD, key, (ALLOW_EVERYONE, allows_everyone)]).unwrap();
            let warns = config.warnings.iter().any(|it| it.contains("even of a super user"));
            assert_eq!(warns, is_expected, "{:?}", config.warnings);
        }
    }

    #[test]
    fn other_authorizers_are_refused_by_name() {
        for class in ["kafka.security.authorizer.AclAuthorizer", "any.Authorizer"] {
            let problems = load(&[(CLASS, class), (ALLOW_EVERYONE, "true")]).unwrap_err();
            assert!(problems.len() == 1 && problems[0].contains(class), "{problems:?}");
        }
    }
}
