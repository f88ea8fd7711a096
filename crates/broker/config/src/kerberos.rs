//! A listener's Kerberos (GSSAPI) settings: its principal, its keytab, and the mapping of client
//! names.
//!
//! Called by `load.rs`. `security/kerberos/` reads the keytab.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gofka_auth::kerberos_name::{KerberosName, ShortNames};
use gofka_auth::sasl::Mechanism;
use gofka_core::config::{ConfigValue, LoginModule, SettingError, broker_key, broker_setting};

use super::listeners::Listener;
use super::problems::Problems;
use super::security::ListenerSettings;

const JAAS: &str = "gssapi.sasl.jaas.config";
const SERVICE: &str = broker_setting::SASL_KERBEROS_SERVICE_NAME.name();
const RULES: &str = broker_setting::SASL_KERBEROS_PRINCIPAL_TO_LOCAL_RULES.name();
const MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true \
                      keyTab=\"FILE\" principal=\"kafka/HOST@REALM\";";
/// The options of the login module that cause no warning. All but the first four are about the
/// tickets that a Kafka broker gets for itself, and nodes need none.
pub(super) const OPTIONS: &[&str] = &[
    "useKeyTab",
    "keyTab",
    "principal",
    "serviceName",
    "client",
    "debug",
    "doNotPrompt",
    "isInitiator",
    "refreshKrb5Config",
    "renewTGT",
    "storeKey",
    "ticketCache",
    "useTicketCache",
];

/// How one listener takes tickets.
#[derive(Clone, Debug)]
pub struct KerberosSettings {
    /// The setting that names the next two.
    pub setting: String,
    /// Whom tickets have to be for.
    pub principal: String,
    /// Where the keys of that principal are.
    pub keytab: PathBuf,
    /// The first part of the principal.
    pub service: String,
    /// What clients are called.
    pub short_names: ShortNames,
}

/// How each listener takes tickets that does, by its name.
pub(super) fn kerberos(
    settings: &BTreeMap<String, String>,
    listeners: &[Listener],
    problems: &mut Problems,
) -> BTreeMap<String, KerberosSettings> {
    let mut all = BTreeMap::new();
    for listener in listeners {
        let own = ListenerSettings { settings, listener };
        if !own.takes(Mechanism::Gssapi) {
            continue;
        }
        if cfg!(feature = "gssapi") {
            let found = read(&own).map_err(|why| problems.push(why));
            all.extend(found.map(|found| (listener.name.clone(), found)));
        } else {
            problems.push(SettingError::prefixed(
                "listeners",
                format!(
                    "{listener} uses the SASL mechanism GSSAPI, but this binary was built without \
                     GSSAPI. Build it with --features gssapi, or set sasl.enabled.mechanisms to \
                     any of SCRAM-SHA-512, SCRAM-SHA-256, PLAIN and OAUTHBEARER"
                ),
            ));
        }
    }
    all
}

fn read(own: &ListenerSettings<'_>) -> Result<KerberosSettings, SettingError> {
    let listener = own.listener;
    let (setting, text) = own.own(JAAS).ok_or_else(|| {
        SettingError::prefixed(
            "listeners",
            format!(
                "{listener} uses the SASL mechanism GSSAPI (sasl.enabled.mechanisms), so \
                 listener.name.{}.{JAAS} must be set to {MODULE}",
                listener.name.to_ascii_lowercase()
            ),
        )
    })?;
    let wrong = || SettingError::new(&setting, format!("{setting} must have the form {MODULE}"));
    let module = LoginModule::parse(text).filter(|module| module.class == "Krb5LoginModule");
    let mut options = module.ok_or_else(wrong)?.options;
    let [uses_keytab, keytab, principal, named] =
        ["useKeyTab", "keyTab", "principal", "serviceName"].map(|name| options.remove(name));
    let keytab = keytab.filter(|_| uses_keytab.is_some_and(|it| it.eq_ignore_ascii_case("true")));
    let (keytab, principal) = keytab.zip(principal).ok_or_else(wrong)?;
    let name = KerberosName::parse(&principal).filter(|name| name.first != "*");
    let service = name.ok_or_else(wrong)?.first.to_owned();
    let named = named.as_deref().map(|name| (format!("serviceName in {setting}"), name));
    let mut names = named.into_iter().chain(own.of_mechanism(Mechanism::Gssapi, SERVICE));
    if let Some((place, name)) = names.find(|(_, name)| *name != service) {
        return Err(SettingError::new(
            &place,
            format!(
                "{place} = {name}: the service name must be {service}, to match the principal \
                 {principal}"
            ),
        ));
    }
    let short_names = short_names(own)?;
    Ok(KerberosSettings { setting, principal, keytab: keytab.into(), service, short_names })
}

fn short_names(own: &ListenerSettings<'_>) -> Result<ShortNames, SettingError> {
    let key = broker_key(RULES).expect("a setting of Kafka's that is used here");
    let given = own.of_mechanism(Mechanism::Gssapi, RULES);
    let (setting, text) = given.unwrap_or((RULES.to_owned(), key.default.unwrap_or_default()));
    let rules = match key.parse(text) {
        Ok(ConfigValue::List(rules)) => rules,
        Ok(_) => Vec::new(),
        Err(why) => return Err(format!("{}: {why}", own.listener).into()),
    };
    ShortNames::parse(rules.iter().map(String::as_str))
        .map_err(|why| SettingError::prefixed(&setting, why))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Inputs, Role, ServerConfig};

    const OWN_JAAS: &str = "listener.name.plaintext.gssapi.sasl.jaas.config";
    const KEYS: &str = "useKeyTab=true keyTab=\"/k\" principal=\"kafka/node1@TEA\"";

    /// With these options of the module. A plain listener is loaded by each build.
    fn of(options: &str, more: &[(&str, &str)]) -> Result<KerberosSettings, String> {
        let module = format!("a.Krb5LoginModule required {options};");
        let flags = [("listeners", "PLAINTEXT://:1"), (OWN_JAAS, &module)];
        let flags = flags.iter().chain(more).map(|(k, v)| ((*k).to_owned(), (*v).to_owned()));
        let flags = flags.collect();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        let config = ServerConfig::load(&inputs).unwrap();
        read(&ListenerSettings { settings: &config.fixed.0, listener: &config.listeners[0] })
            .map_err(|error| error.message)
    }

    #[test]
    fn kafkas_settings_are_read() {
        let own_rules = format!("listener.name.plaintext.{RULES}");
        let more = [(SERVICE, "kafka"), (RULES, "DEFAULT"), (&own_rules, "RULE:[1:$1]/U, DEFAULT")];
        let found = of(&format!("{KEYS} storeKey=true serviceName=kafka"), &more).unwrap();
        assert_eq!((found.principal.as_str(), found.keytab), ("kafka/node1@TEA", "/k".into()));
        assert_eq!(found.short_names.apply("ann@TEA", "TEA").unwrap(), "ANN");
        assert_eq!(of(KEYS, &[]).unwrap().short_names.apply("ann@TEA", "TEA").unwrap(), "ann");
    }

    #[test]
    fn what_cannot_be_honoured_is_named() {
        for (options, setting, expected) in [
            (KEYS, Some((OWN_JAAS, "")), "uses the SASL mechanism GSSAPI"),
            (KEYS, Some((OWN_JAAS, "a.PlainLoginModule required;")), "must have the form com.sun"),
            ("useTicketCache=true principal=kafka", None, "must have the form com.sun"),
            ("useKeyTab=false keyTab=k principal=kafka", None, "must have the form com.sun"),
            ("useKeyTab=true keyTab=k principal=\"*\"", None, "must have the form com.sun"),
            (&format!("{KEYS} serviceName=tea"), None, "= tea: the service name must be kafka"),
            (KEYS, Some((SERVICE, "tea")), "service.name = tea: the service name must be kafka"),
            (KEYS, Some((RULES, "RULE:[1:$1")), "local.rules: RULE:[1:$1 is not a valid rule"),
        ] {
            let why = of(options, setting.as_slice()).unwrap_err();
            assert!(why.contains(expected), "{why}");
        }
    }
}
