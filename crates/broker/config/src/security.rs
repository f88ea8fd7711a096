//! The security settings of listeners: Kafka's general ones, and those for a single listener
//! (`listener.name.NAME.SETTING`), which take precedence.
//!
//! Called by `load.rs`. `gofka-tls` reads the files that they name.

use std::collections::BTreeMap;

use gofka_auth::principal_mapping::PrincipalMapping;
use gofka_auth::sasl::Mechanism;
use gofka_core::config::{
    BrokerName, ConfigValue, SettingError, broker_key, broker_name, broker_setting,
    listener_setting,
};
use gofka_tls::settings::{ClientAuth, Password, StorePlace, StoreSettings, TlsSettings};

use super::listeners::{Listener, SecurityProtocol, parse_protocols};
use super::problems::Problems;

/// What begins the names of settings about TLS, and about logins.
const TLS_PREFIX: &str = "ssl.";
const LOGIN_PREFIX: &str = "sasl.";
pub(super) const MECHANISMS: &str = broker_setting::SASL_ENABLED_MECHANISMS.name();
/// A setting about logins that begins otherwise.
pub(super) const LOGIN_LIFETIME: &str = broker_setting::CONNECTIONS_MAX_REAUTH_MS.name();
const CLIENT_AUTH: &str = broker_setting::SSL_CLIENT_AUTH.name();
/// What begins the names of settings about each of the two stores.
const KEY_STORE: &str = "ssl.keystore";
const TRUST_STORE: &str = "ssl.truststore";
/// Settings about TLS that change what a listener promises, the values that ask for nothing, and
/// why any other value is refused.
const UNSUPPORTED_IN_TLS: &[(&str, &[&str], &str)] = &[
    ("security.providers", &[], NO_JAVA),
    ("ssl.engine.factory.class", &[], "Gofka cannot load Java classes"),
    ("ssl.keymanager.algorithm", &["SunX509", "PKIX", "NewSunX509"], NO_JAVA),
    (
        "ssl.protocol",
        &["TLS", "TLSv1.2", "TLSv1.3"],
        "this value is not supported. Choose the TLS versions with ssl.enabled.protocols",
    ),
    ("ssl.provider", &["SunJSSE"], NO_JAVA),
    ("ssl.secure.random.implementation", &["SHA1PRNG", "NativePRNG", "DRBG"], NO_JAVA),
    ("ssl.trustmanager.algorithm", &["PKIX", "SunX509"], NO_JAVA),
];
const NO_JAVA: &str = "Gofka uses rustls for TLS and does not support Java security providers";

/// The settings as one listener has them.
pub(super) struct ListenerSettings<'a> {
    pub(super) settings: &'a BTreeMap<String, String>,
    pub(super) listener: &'a Listener,
}

impl<'a> ListenerSettings<'a> {
    /// What is set for this listener alone, and under which name.
    pub(super) fn own(&self, name: &str) -> Option<(String, &'a str)> {
        let own = format!("listener.name.{}.{name}", self.listener.name.to_ascii_lowercase());
        let value = self.settings.get(&own)?.trim();
        (!value.is_empty()).then_some((own, value))
    }

    /// What is set for this listener, else for all, and under which name.
    pub(super) fn given(&self, name: &str) -> Option<(String, &'a str)> {
        let for_all = || {
            let value = self.settings.get(name)?.trim();
            (!value.is_empty()).then(|| (name.to_owned(), value))
        };
        self.own(name).or_else(for_all)
    }

    /// What is set for a mechanism of this listener, else as [`Self::given`] finds it.
    pub(super) fn of_mechanism(
        &self,
        mechanism: Mechanism,
        name: &str,
    ) -> Option<(String, &'a str)> {
        let own = format!("{}.{name}", mechanism.name().to_ascii_lowercase());
        self.own(&own).or_else(|| self.given(name))
    }

    pub(super) fn names(&self, name: &str) -> Vec<String> {
        let key = broker_key(name).expect("a setting of Kafka's that is used here");
        let given = self.given(name).map(|(_, value)| value);
        match given.or(key.default).map(|text| key.parse(text)) {
            Some(Ok(ConfigValue::List(names))) => names,
            _ => Vec::new(),
        }
    }

    /// Whether clients can log in with `mechanism` here.
    pub(super) fn takes(&self, mechanism: Mechanism) -> bool {
        let is_it = |name: &String| name == mechanism.name();
        self.listener.protocol.has_login() && self.names(MECHANISMS).iter().any(is_it)
    }

    fn password(&self, name: &str) -> Password {
        match self.given(name) {
            Some((setting, text)) => Password { setting, text: Some(text.to_owned()) },
            None => Password { setting: name.to_owned(), text: None },
        }
    }

    /// The store at `place`. Its other settings begin with `kind`.
    fn store(&self, kind: &str, setting: String, place: StorePlace) -> StoreSettings {
        let format = self.given(&format!("{kind}.type"));
        StoreSettings {
            setting,
            place,
            format: format.map(|(setting, format)| (setting, format.to_owned())),
            password: self.password(&format!("{kind}.password")),
            key_password: self.password(broker_setting::SSL_KEY_PASSWORD.name()),
        }
    }

    /// The store in the file that a setting names.
    fn store_in_file(&self, kind: &str) -> Option<StoreSettings> {
        let (setting, path) = self.given(&format!("{kind}.location"))?;
        Some(self.store(kind, setting, StorePlace::File(path.into())))
    }

    pub(super) fn identity(&self) -> Result<StoreSettings, SettingError> {
        let file = self.store_in_file(KEY_STORE);
        let chain = self.given(broker_setting::SSL_KEYSTORE_CERTIFICATE_CHAIN.name());
        let key = self.given(broker_setting::SSL_KEYSTORE_KEY.name());
        match (file, chain, key) {
            (Some(file), None, None) => Ok(file),
            (None, Some((chain, certificates)), Some((key, key_text))) => {
                let text = format!("{certificates}\n{key_text}");
                let setting = format!("{chain} together with {key}");
                Ok(self.store(KEY_STORE, setting, StorePlace::Setting(text)))
            }
            (None, None, None) => Err(SettingError::prefixed(
                "listeners",
                format!(
                    "{} uses TLS, so ssl.keystore.location must be set to a file with the \
                     listener's private key and certificates",
                    self.listener
                ),
            )),
            (Some(file), ..) => Err(SettingError::new(
                &file.setting,
                format!(
                    "{} cannot be combined with ssl.keystore.key or \
                     ssl.keystore.certificate.chain. Use either the file or the PEM text",
                    file.setting
                ),
            )),
            _ => Err(SettingError::new(
                "ssl.keystore.key",
                "ssl.keystore.key and ssl.keystore.certificate.chain must be set together",
            )),
        }
    }

    /// As in Kafka, a file and PEM text exclude each other, even if one is for this listener only.
    pub(super) fn trusted(&self) -> Result<Option<StoreSettings>, SettingError> {
        match (
            self.store_in_file(TRUST_STORE),
            self.given(broker_setting::SSL_TRUSTSTORE_CERTIFICATES.name()),
        ) {
            (Some(file), Some((text, _))) => Err(SettingError::new(
                &text,
                format!(
                    "{text} and {} both set the trust store of {}. Remove one of them, or set it \
                     only for the listeners that need it",
                    file.setting, self.listener
                ),
            )),
            (None, Some((setting, text))) => {
                Ok(Some(self.store(TRUST_STORE, setting, StorePlace::Setting(text.to_owned()))))
            }
            (file, None) => Ok(file),
        }
    }

    /// Who logs in is known by the name of that login, whatever its certificate says.
    fn principal_mapping(&self) -> Result<PrincipalMapping, SettingError> {
        match self.given(broker_setting::SSL_PRINCIPAL_MAPPING_RULES.name()) {
            Some((setting, rules)) if !self.listener.protocol.has_login() => {
                PrincipalMapping::parse(rules).map_err(|why| SettingError::prefixed(&setting, why))
            }
            _ => Ok(PrincipalMapping::default()),
        }
    }

    /// As in Kafka, who logs in shows a certificate only where that is set for the listener itself.
    fn client_auth(&self) -> Result<ClientAuth, SettingError> {
        let has_login = self.listener.protocol.has_login();
        let given = if has_login { self.own(CLIENT_AUTH) } else { self.given(CLIENT_AUTH) };
        let Some((name, value)) = given else { return Ok(ClientAuth::None) };
        match value.to_ascii_lowercase().as_str() {
            "none" => Ok(ClientAuth::None),
            "requested" => Ok(ClientAuth::Requested),
            "required" => Ok(ClientAuth::Required),
            _ => Err(SettingError::new(
                &name,
                format!("{name} = {value}: the value must be required, requested or none"),
            )),
        }
    }

    fn tls(&self) -> Result<TlsSettings, Vec<SettingError>> {
        let mut problems = self.unsupported(UNSUPPORTED_IN_TLS);
        let trusted = self.trusted().map_err(|why| problems.push(why));
        let client_auth = self.client_auth().unwrap_or_else(|why| {
            problems.push(why);
            ClientAuth::None
        });
        if client_auth != ClientAuth::None && trusted == Ok(None) {
            problems.push(SettingError::prefixed(
                "listeners",
                format!(
                    "{} asks clients for certificates, so ssl.truststore.location must be set to \
                     a file with the trusted CA certificates",
                    self.listener
                ),
            ));
        }
        let principal_mapping = self.principal_mapping().map_err(|why| problems.push(why));
        match self.identity() {
            Ok(identity) if problems.is_empty() => Ok(TlsSettings {
                identity,
                trusted: trusted.unwrap_or_default(),
                client_auth,
                principal_mapping: principal_mapping.unwrap_or_default(),
                versions: self.names(broker_setting::SSL_ENABLED_PROTOCOLS.name()),
                suites: self.names(broker_setting::SSL_CIPHER_SUITES.name()),
            }),
            identity => {
                problems.extend(identity.err());
                Err(problems)
            }
        }
    }

    /// A problem for each of `settings` that has another value than those that ask for nothing,
    /// also where that holds for a single mechanism.
    pub(super) fn unsupported(&self, settings: &[(&str, &[&str], &str)]) -> Vec<SettingError> {
        let mut problems = Vec::new();
        for (name, harmless, why) in settings {
            let of_mechanism = |mechanism: &Mechanism| {
                self.own(&format!("{}.{name}", mechanism.name().to_ascii_lowercase()))
            };
            let given = self.given(name).into_iter();
            for (setting, value) in given.chain(Mechanism::ALL.iter().filter_map(of_mechanism)) {
                if !harmless.iter().any(|it| it.eq_ignore_ascii_case(value)) {
                    problems
                        .push(SettingError::new(&setting, format!("{setting} = {value}: {why}")));
                }
            }
        }
        problems
    }
}

/// How each listener speaks TLS that does, by its name.
pub(super) fn tls(
    settings: &BTreeMap<String, String>,
    listeners: &[Listener],
    problems: &mut Problems,
) -> BTreeMap<String, TlsSettings> {
    let mut all = BTreeMap::new();
    for listener in listeners.iter().filter(|listener| listener.protocol.has_tls()) {
        match (ListenerSettings { settings, listener }).tls() {
            Ok(tls) => {
                all.insert(listener.name.clone(), tls);
            }
            Err(found) => problems.extend(found),
        }
    }
    all
}

/// A problem for each setting that was meant to protect one listener, and misses it by its
/// spelling. Where no listener is protected, [`without_effect`] tells of them.
pub(super) fn misspelt(
    settings: &BTreeMap<String, String>,
    listeners: &[Listener],
    protocols: &str,
) -> Vec<SettingError> {
    if listeners.iter().all(|it| it.protocol == SecurityProtocol::Plaintext) {
        return Vec::new();
    }
    // One file may serve nodes with different listeners.
    let known = parse_protocols(protocols).unwrap_or_default();
    let problem = |name: &String| {
        let (listener, rest) = name.strip_prefix("listener.name.")?.split_once('.')?;
        let base =
            &rest[[TLS_PREFIX, LOGIN_PREFIX].iter().filter_map(|it| rest.find(it)).min()?..];
        if !known.keys().any(|known| known.to_ascii_lowercase() == listener) {
            let why = "is not the lowercase name of a listener in listener.security.protocol.map";
            return Some(SettingError::prefixed(name, format!("{listener} {why}")));
        }
        let BrokerName::Unknown(meant) = broker_name(base) else { return None };
        let hint = meant.map(|meant| format!(". Did you mean {meant}?"));
        Some(SettingError::prefixed(
            name,
            format!("{base} is not a known setting{}", hint.unwrap_or_default()),
        ))
    };
    settings.keys().filter_map(problem).collect()
}

/// A warning where settings protect no listener, which somebody may believe.
pub(super) fn without_effect(
    settings: &BTreeMap<String, String>,
    listeners: &[Listener],
) -> Option<String> {
    let protects = |name: &str, listener: &Listener| {
        let own = listener_setting(name);
        let base = own.map_or(name, |(_, key)| key.name);
        let is_its = own.is_none_or(|(of, _)| of == listener.name.to_ascii_lowercase());
        let protocol = listener.protocol;
        // Who logs in shows a certificate only where that is set for the listener itself.
        let is_skipped = name == CLIENT_AUTH && protocol.has_login();
        let is_tls = base.starts_with(TLS_PREFIX) && protocol.has_tls() && !is_skipped;
        let is_login = base.starts_with(LOGIN_PREFIX) || base == LOGIN_LIFETIME;
        is_its && (is_tls || (is_login && protocol.has_login()))
    };
    let is_security = |name: &str| {
        let is_known = [TLS_PREFIX, LOGIN_PREFIX].iter().any(|prefix| name.starts_with(prefix))
            && broker_key(name).is_some();
        is_known || listener_setting(name).is_some()
    };
    let idle = |name: &&str| is_security(name) && !listeners.iter().any(|it| protects(name, it));
    let idle: Vec<&str> = settings.keys().map(String::as_str).filter(idle).collect();
    (!idle.is_empty()).then(|| {
        format!(
            "these settings have no effect because no listener has a security protocol that uses \
             them: {}",
            idle.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::{Inputs, Role, ServerConfig};

    fn load(flags: &[(&str, &str)]) -> Result<ServerConfig, Vec<String>> {
        let flags = flags.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        ServerConfig::load(&inputs).map_err(|problems| problems.0)
    }

    #[test]
    fn a_setting_for_one_listener_is_stronger() {
        let config = load(&[
            ("listeners", "SSL://:1,OTHER://:2,PLAINTEXT://:3"),
            ("listener.security.protocol.map", "SSL:SSL,OTHER:SSL,PLAINTEXT:PLAINTEXT"),
            ("ssl.keystore.location", "/all.pem"),
            ("ssl.truststore.location", "/ca.pem"),
            ("ssl.enabled.protocols", "TLSv1.3"),
            ("listener.name.other.ssl.keystore.location", "/other.pem"),
            ("listener.name.other.ssl.client.auth", "REQUIRED"),
        ]);
        let config = config.unwrap();
        assert_eq!(config.tls.len(), 2);
        let [all, other] = ["SSL", "OTHER"].map(|name| &config.tls[name]);
        assert_eq!(format!("{:?}", all.identity), "ssl.keystore.location=/all.pem");
        assert_eq!(other.identity.files(), [Path::new("/other.pem")]);
        assert_eq!([all.client_auth, other.client_auth], [ClientAuth::None, ClientAuth::Required]);
        assert_eq!(other.versions, ["TLSv1.3"]);
        assert!(config.warnings.is_empty(), "{:?}", config.warnings);
    }

    #[test]
    fn missing_tls_settings_are_reported_at_startup() {
        let ssl = ("listeners", "SSL://:1");
        let key = ("ssl.keystore.location", "/key.pem");
        let rules = ("ssl.principal.mapping.rules", "RULE:^CN=(.*)$");
        let cases: [(&[(&str, &str)], &str); 12] = [
            (
                &[
                    ssl,
                    key,
                    ("ssl.truststore.location", "/ca.pem"),
                    ("listener.name.ssl.ssl.truststore.certificates", "x"),
                ],
                "certificates and ssl.truststore.location both set",
            ),
            (&[ssl, key, ("ssl.provider", "BCFIPS")], "not support Java security providers"),
            (
                &[ssl, key, ("listener.name.ssl.ssl.client.auht", "required")],
                "mean ssl.client.auth",
            ),
            (
                &[ssl, key, ("listener.name.sll.ssl.client.auth", "required")],
                "sll is not the lowercase name of a listener",
            ),
            (&[ssl, key, ("listener.name.SSL.ssl.client.auth", "required")], "the lowercase name"),
            (&[ssl], "ssl.keystore.location must be set to a file"),
            (&[ssl, key, rules], "ssl.principal.mapping.rules: RULE:^CN=(.*)$ is not a valid rule"),
            (&[ssl, ("ssl.keystore.key", "x")], "must be set together"),
            (&[ssl, key, ("ssl.keystore.key", "x")], "cannot be combined"),
            (&[ssl, key, ("ssl.client.auth", "required")], "ssl.truststore.location must be set"),
            (&[ssl, key, ("ssl.engine.factory.class", "a.B")], "cannot load Java classes"),
            (&[ssl, key, ("listener.name.ssl.ssl.client.auth", "maybe")], "ssl.client.auth"),
        ];
        for (flags, expected) in cases {
            let problems = load(flags).unwrap_err();
            assert!(problems.len() == 1 && problems[0].contains(expected), "{problems:?}");
        }
    }

    #[test]
    fn passwords_are_shown_nowhere() {
        let config = load(&[
            ("listeners", "SSL://:1,PLAINTEXT://:2"),
            ("ssl.keystore.certificate.chain", "s3cret"),
            ("ssl.keystore.key", "s3cret"),
            ("ssl.key.password", "s3cret"),
            ("listener.name.ssl.ssl.keystore.password", "s3cret"),
        ]);
        let config = config.unwrap();
        assert_eq!(config.tls["SSL"].identity.password.text.as_deref(), Some("s3cret"));
        let shown = format!("{config:?}");
        assert!(shown.contains("ssl.key.password") && !shown.contains("s3cret"), "{shown}");
    }

    #[test]
    fn security_settings_without_effect_are_named() {
        let config =
            load(&[("ssl.client.auth", "required"), ("listener.name.x.ssl.keystore.key", "s")]);
        let warnings = config.unwrap().warnings;
        assert_eq!(warnings.len(), 1, "{warnings:?}");
        assert!(warnings[0].ends_with("listener.name.x.ssl.keystore.key, ssl.client.auth"));
    }
}
