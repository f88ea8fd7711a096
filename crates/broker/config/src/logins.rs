//! Kafka's SASL settings, for each listener that requires authentication.
//!
//! Called by `load.rs`. SCRAM users are stored in the metadata, not in settings.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_auth::sasl::{LoginRules, Mechanism, PlainUsers, TokenKey};
use gofka_core::config::{LoginModule, SettingError, broker_setting};

use super::listeners::Listener;
use super::problems::Problems;
use super::security::{LOGIN_LIFETIME, ListenerSettings, MECHANISMS};

const JAAS: &str = broker_setting::SASL_JAAS_CONFIG.name();
/// How an option begins that names a user of PLAIN.
const USER_PREFIX: &str = "user_";

/// Settings that change who is let in, the values that ask for nothing, and why any other value is
/// refused.
const UNSUPPORTED: &[(&str, &[&str], &str)] = &[(
    broker_setting::SASL_SERVER_CALLBACK_HANDLER_CLASS.name(),
    &[
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
        "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
    ],
    "Gofka cannot load Java classes",
)];

/// How clients log in, by the names of the listeners that want that.
pub(super) fn logins(
    settings: &BTreeMap<String, String>,
    listeners: &[Listener],
    problems: &mut Problems,
) -> BTreeMap<String, Arc<LoginRules>> {
    let mut all = BTreeMap::new();
    for listener in listeners.iter().filter(|listener| listener.protocol.has_login()) {
        match rules(&ListenerSettings { settings, listener }) {
            Ok(rules) => {
                all.insert(listener.name.clone(), Arc::new(rules));
            }
            Err(found) => problems.extend(found),
        }
    }
    all
}

/// The key for delegation tokens, where one is set.
pub(super) fn token_key(settings: &BTreeMap<String, String>) -> Option<Arc<TokenKey>> {
    let secret = settings.get(broker_setting::DELEGATION_TOKEN_SECRET_KEY.name())?.trim();
    (!secret.is_empty()).then(|| Arc::new(TokenKey::new(secret)))
}

fn rules(settings: &ListenerSettings<'_>) -> Result<LoginRules, Vec<SettingError>> {
    let mut problems = settings.unsupported(UNSUPPORTED);
    let mut rules = LoginRules::default();
    for name in settings.names(MECHANISMS) {
        match Mechanism::of(&name) {
            Some(mechanism) => rules.mechanisms.push(mechanism),
            None => problems.push(SettingError::prefixed(
                "listeners",
                format!(
                    "{} uses the SASL mechanism {name}, which is not supported. Set {MECHANISMS} \
                     to any of SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER and GSSAPI",
                    settings.listener
                ),
            )),
        }
    }
    for mechanism in &rules.mechanisms {
        match lifetime(settings, *mechanism) {
            Ok(lifetime) => rules.lifetimes.extend(lifetime.map(|it| (*mechanism, it))),
            Err(why) => problems.push(why),
        }
    }
    if rules.mechanisms.contains(&Mechanism::Plain) {
        match plain_users(settings) {
            Ok(users) => rules.plain_users = users,
            Err(why) => problems.push(why),
        }
    }
    if problems.is_empty() { Ok(rules) } else { Err(problems) }
}

/// How long a login with `mechanism` holds, where that has a limit.
fn lifetime(
    settings: &ListenerSettings<'_>,
    mechanism: Mechanism,
) -> Result<Option<Duration>, SettingError> {
    let Some((setting, text)) = settings.of_mechanism(mechanism, LOGIN_LIFETIME) else {
        return Ok(None);
    };
    let ms: i64 = text.parse().map_err(|_| {
        SettingError::new(&setting, format!("{setting} = {text}: the value must be an integer"))
    })?;
    Ok((ms > 0).then(|| Duration::from_millis(ms.unsigned_abs())))
}

/// The users of `...PlainLoginModule required user_NAME="PASSWORD";`.
fn plain_users(settings: &ListenerSettings<'_>) -> Result<PlainUsers, SettingError> {
    let name = format!("plain.{JAAS}");
    let Some((setting, text)) = settings.own(&name) else {
        return Err(SettingError::prefixed(
            "listeners",
            format!(
                "{} uses the SASL mechanism PLAIN, so listener.name.{}.{name} must list the users",
                settings.listener,
                settings.listener.name.to_ascii_lowercase()
            ),
        ));
    };
    let module = LoginModule::parse(text).filter(|module| module.class == "PlainLoginModule");
    let options = module.map(|module| module.options).unwrap_or_default();
    let users = options.into_iter().filter_map(|(name, password)| {
        Some((name.strip_prefix(USER_PREFIX)?.to_owned(), password))
    });
    let users: PlainUsers = users.collect();
    if users.is_empty() {
        return Err(SettingError::new(
            &setting,
            format!(
                "{setting} must have the form \
                 org.apache.kafka.common.security.plain.PlainLoginModule required \
                 user_NAME=\"PASSWORD\";"
            ),
        ));
    }
    Ok(users)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Inputs, Role, ServerConfig};

    fn load(flags: &[(&str, &str)]) -> Result<ServerConfig, Vec<String>> {
        let all = [&[("listeners", "SASL_PLAINTEXT://:1")][..], flags].concat();
        let flags = all.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        ServerConfig::load(&inputs).map_err(|problems| problems.0)
    }

    const OWN_JAAS: &str = "listener.name.sasl_plaintext.plain.sasl.jaas.config";
    const OWN_LIFETIME: &str =
        "listener.name.sasl_plaintext.scram-sha-256.connections.max.reauth.ms";
    const ANN: &str = "a.b.PlainLoginModule required username=\"x\" user_ann=\"tea\";";

    #[test]
    fn each_listener_has_its_mechanisms_and_users() {
        let config = load(&[(MECHANISMS, "SCRAM-SHA-512,PLAIN"), (OWN_JAAS, ANN)]).unwrap();
        let rules = &config.logins["SASL_PLAINTEXT"];
        let names: Vec<_> = rules.mechanisms.iter().map(|mechanism| mechanism.name()).collect();
        assert_eq!(names, ["SCRAM-SHA-512", "PLAIN"]);
        assert_eq!(format!("{:?}", rules.plain_users), "{\"ann\"}");
        assert!(config.warnings.is_empty(), "{:?}", config.warnings);
    }

    #[test]
    fn the_lifetime_for_a_mechanism_is_stronger_than_that_for_its_listener() {
        let of_listener = "listener.name.sasl_plaintext.connections.max.reauth.ms";
        let lifetimes = |flags: &[(&str, &str)]| {
            let all = [(MECHANISMS, "SCRAM-SHA-256,SCRAM-SHA-512"), (LOGIN_LIFETIME, "1")];
            let config = load(&[&all, flags].concat()).unwrap();
            assert!(config.warnings.is_empty(), "{:?}", config.warnings);
            let LoginRules { mechanisms, lifetimes, .. } = &*config.logins["SASL_PLAINTEXT"];
            mechanisms
                .iter()
                .map(|it| lifetimes.get(it).map(Duration::as_millis))
                .collect::<Vec<_>>()
        };
        assert_eq!(lifetimes(&[]), [Some(1), Some(1)]);
        assert_eq!(lifetimes(&[(of_listener, "2"), (OWN_LIFETIME, "3")]), [Some(3), Some(2)]);
        assert_eq!(lifetimes(&[(OWN_LIFETIME, "0")]), [None, Some(1)]);
    }

    #[test]
    fn missing_sasl_settings_are_reported_at_startup() {
        let scram = (MECHANISMS, "SCRAM-SHA-256");
        let plain = (MECHANISMS, "PLAIN");
        let handler =
            "listener.name.sasl_plaintext.scram-sha-256.sasl.server.callback.handler.class";
        let kerberos =
            if cfg!(feature = "gssapi") { "gssapi.sasl.jaas.config" } else { "--features gssapi" };
        let cases: [(&[(&str, &str)], &str); 7] = [
            (&[], kerberos),
            (&[(MECHANISMS, "NTLM")], "NTLM, which is not supported"),
            (&[plain], "must list the users"),
            (&[plain, (OWN_JAAS, "a.b.PlainLoginModule required;")], "user_NAME="),
            (&[plain, (OWN_JAAS, "a.b.ScramLoginModule required user_a=\"b\";")], "user_NAME="),
            (&[scram, (handler, "a.B")], "cannot load Java classes"),
            (&[scram, (OWN_LIFETIME, "soon")], OWN_LIFETIME),
        ];
        for (flags, expected) in cases {
            let problems = load(flags).unwrap_err();
            assert!(problems.len() == 1 && problems[0].contains(expected), "{problems:?}");
        }
    }
}
