//! A listener's OAUTHBEARER settings: which tokens it accepts, and where their signing keys are.
//!
//! Called by `load.rs`. `security/oauth/` reads the files and URLs.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use gofka_auth::sasl::Mechanism;
use gofka_core::config::{
    ConfigValue, LoginModule, Setting, SettingError, broker_key, broker_setting,
};
use gofka_tls::settings::StoreSettings;
use reqwest::Url;

use super::listeners::Listener;
use super::problems::Problems;
use super::security::ListenerSettings;

const URL: Setting<String> = broker_setting::SASL_OAUTHBEARER_JWKS_ENDPOINT_URL;
const UNSUPPORTED: &[(&str, &[&str], &str)] = &[(
    broker_setting::SASL_OAUTHBEARER_JWT_VALIDATOR_CLASS.name(),
    &[
        "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
        "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
    ],
    "Gofka cannot load Java classes",
)];
/// The options of the login module that are used.
pub(super) const OPTIONS: &[&str] = &[
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// How one listener takes tokens.
#[derive(Clone, Debug)]
pub struct OAuthSettings {
    /// Where the keys are that sign them (JWKS).
    pub keys: KeySource,
    /// The stores for HTTPS to the server that has the keys.
    pub tls: KeyServerTls,
    /// How often the keys are fetched.
    pub refresh: Duration,
    /// The first and the longest pause after a failure to fetch them.
    pub backoff: [Duration; 2],
    /// What tokens have to say.
    pub claims: ClaimRules,
}

/// The stores for HTTPS to the server that has the signing keys.
#[derive(Clone, Debug, Default)]
pub struct KeyServerTls {
    /// The certificates to trust. The default is the CA certificates of the system.
    pub trusted: Option<StoreSettings>,
    /// The client certificate and its key, for a server that requires one.
    pub identity: Option<StoreSettings>,
}

/// Where keys are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    /// In a file.
    File(PathBuf),
    /// At an address with `http` or `https`, and a host.
    Web(Url),
}

/// What tokens have to say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimRules {
    /// Who has made them; anybody who has the keys, where there is none.
    pub issuer: Option<String>,
    /// One of these they are meant for; anything, where there is none.
    pub audiences: Vec<String>,
    /// The claim with the user's name.
    pub subject: String,
    /// The claim with the scope.
    pub scope: String,
    /// How much the issuer's clock may differ from this one.
    pub skew: Duration,
}

/// How each listener takes tokens that does, by its name.
pub(super) fn oauth(
    settings: &BTreeMap<String, String>,
    listeners: &[Listener],
    problems: &mut Problems,
) -> BTreeMap<String, OAuthSettings> {
    let mut all = BTreeMap::new();
    for listener in listeners {
        let own = ListenerSettings { settings, listener };
        if own.takes(Mechanism::OAuthBearer) {
            problems.extend(own.unsupported(UNSUPPORTED));
            let found = Reader { own, problems: &mut *problems }.settings();
            all.extend(found.map(|found| (listener.name.clone(), found)));
        }
    }
    all
}

/// Reads the settings of one listener.
struct Reader<'a> {
    own: ListenerSettings<'a>,
    problems: &'a mut Problems,
}

impl Reader<'_> {
    fn settings(&mut self) -> Option<OAuthSettings> {
        let issuer = self.text(broker_setting::SASL_OAUTHBEARER_EXPECTED_ISSUER);
        let audiences = match self.value(broker_setting::SASL_OAUTHBEARER_EXPECTED_AUDIENCE) {
            Some(ConfigValue::List(names)) => names,
            _ => Vec::new(),
        };
        for (expected, unverified, is_set, what) in [
            (
                broker_setting::SASL_OAUTHBEARER_EXPECTED_ISSUER.name(),
                broker_setting::SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER,
                issuer.is_some(),
                "the issuer of the tokens (the iss claim)",
            ),
            (
                broker_setting::SASL_OAUTHBEARER_EXPECTED_AUDIENCE.name(),
                broker_setting::SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE,
                !audiences.is_empty(),
                "the audience of the tokens (the aud claim)",
            ),
        ] {
            let may_be_any = self.value(unverified);
            if !is_set && may_be_any != Some(ConfigValue::Bool(true)) {
                self.lacks(expected, what);
            }
        }
        let claims = ClaimRules {
            issuer,
            audiences,
            subject: self.text(broker_setting::SASL_OAUTHBEARER_SUB_CLAIM_NAME)?,
            scope: self.text(broker_setting::SASL_OAUTHBEARER_SCOPE_CLAIM_NAME)?,
            skew: Duration::from_secs(
                self.number(broker_setting::SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS)?,
            ),
        };
        let [refresh, first, longest] = [
            broker_setting::SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS,
            broker_setting::SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MS,
            broker_setting::SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MAX_MS,
        ]
        .map(|setting| self.number(setting).map(Duration::from_millis));
        let keys = self.keys()?;
        let tls = self.tls().map_err(|why| self.problems.push(why)).ok()?;
        Some(OAuthSettings { keys, tls, refresh: refresh?, backoff: [first?, longest?], claims })
    }

    fn keys(&mut self) -> Option<KeySource> {
        let Some(url) = self.text(URL) else {
            self.lacks(
                URL.name(),
                "the location of the signing keys. Unsigned tokens are not accepted",
            );
            return None;
        };
        let place = place(&url);
        if place.is_none() {
            // The address is not repeated: it may have a password.
            self.problems.push(SettingError::new(
                URL,
                format!(
                    "{URL} must have the form https://HOST/PATH, http://HOST/PATH or file:/PATH, \
                     without a user name or a password"
                ),
            ));
        }
        place
    }

    /// As in Kafka, the stores are named among the options of the mechanism's login module.
    fn tls(&self) -> Result<KeyServerTls, SettingError> {
        let Some((jaas, text)) = self.own.own("oauthbearer.sasl.jaas.config") else {
            return Ok(KeyServerTls::default());
        };
        let module = LoginModule::parse(text).ok_or_else(|| {
            SettingError::new(
                &jaas,
                format!("{jaas} must have the form MODULE required NAME=\"VALUE\";"),
            )
        })?;
        let options = ListenerSettings { settings: &module.options, listener: self.own.listener };
        let has_identity = ["location", "key", "certificate.chain"]
            .iter()
            .any(|name| options.given(&format!("ssl.keystore.{name}")).is_some());
        let in_module = |store: Result<Option<StoreSettings>, SettingError>| match store {
            Ok(store) => Ok(store
                .map(|it| StoreSettings { setting: format!("{} in {jaas}", it.setting), ..it })),
            Err(why) => Err(SettingError::prefixed(&jaas, why)),
        };
        let identity = in_module(has_identity.then(|| options.identity()).transpose())?;
        Ok(KeyServerTls { trusted: in_module(options.trusted())?, identity })
    }

    fn lacks(&mut self, name: &str, what: &str) {
        let listener = self.own.listener;
        self.problems.push(SettingError::prefixed(
            "listeners",
            format!(
                "{listener} uses the SASL mechanism OAUTHBEARER, so {name} must be set to {what}"
            ),
        ));
    }

    /// What is set, else the default.
    fn value<T>(&mut self, setting: Setting<T>) -> Option<ConfigValue> {
        let name = setting.name();
        let key = broker_key(name).expect("a setting of Kafka's that is used here");
        let given = self.own.of_mechanism(Mechanism::OAuthBearer, name);
        let text = given.map(|(_, text)| text).or(key.default)?;
        let listener = self.own.listener;
        key.parse(text).map_err(|why| self.problems.push(format!("{listener}: {why}"))).ok()
    }

    fn text(&mut self, setting: Setting<String>) -> Option<String> {
        match self.value(setting)? {
            ConfigValue::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Below zero is zero.
    fn number(&mut self, setting: Setting<i64>) -> Option<u64> {
        match self.value(setting)? {
            ConfigValue::Integer(number) => Some(number.max(0).unsigned_abs()),
            _ => None,
        }
    }
}

fn place(text: &str) -> Option<KeySource> {
    let url =
        Url::parse(text).ok().filter(|it| it.username().is_empty() && it.password().is_none())?;
    match url.scheme() {
        // The parser would make an absolute path of `file:keys.json`.
        "file" if text.contains(":/") => url.to_file_path().ok().map(KeySource::File),
        "http" | "https" => Some(KeySource::Web(url)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Inputs, Role, ServerConfig};

    const KEYS: (&str, &str) = ("sasl.oauthbearer.jwks.endpoint.url", "file:///keys.json");
    const ISSUER: (&str, &str) = ("sasl.oauthbearer.expected.issuer", "https://login.example");
    const AUDIENCE: (&str, &str) = ("sasl.oauthbearer.expected.audience", "tea, coffee");
    const JAAS: &str = "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config";

    fn load(flags: &[(&str, &str)]) -> Result<ServerConfig, Vec<String>> {
        let own =
            [("listeners", "SASL_PLAINTEXT://:1"), ("sasl.enabled.mechanisms", "OAUTHBEARER")];
        let flags = own.iter().chain(flags).map(|(k, v)| ((*k).to_owned(), (*v).to_owned()));
        let flags = flags.collect();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        ServerConfig::load(&inputs).map_err(|problems| problems.0)
    }

    #[test]
    fn kafkas_settings_hold_without_a_warning() {
        let config = load(&[
            KEYS,
            ISSUER,
            AUDIENCE,
            ("listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.sub.claim.name", "azp"),
            (
                "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class",
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
            ),
            (JAAS, "a.OAuthBearerLoginModule required ssl.truststore.location=\"/ca.pem\";"),
        ]);
        let config = config.unwrap();
        assert!(config.warnings.is_empty(), "{:?}", config.warnings);
        let OAuthSettings { keys, tls, claims, .. } = &config.oauth["SASL_PLAINTEXT"];
        assert_eq!(*keys, KeySource::File("/keys.json".into()));
        assert_eq!(tls.trusted.as_ref().unwrap().files(), [std::path::Path::new("/ca.pem")]);
        assert_eq!(claims.audiences, ["tea", "coffee"]);
        assert_eq!((claims.subject.as_str(), claims.skew.as_secs()), ("azp", 30));
    }

    #[test]
    fn the_login_module_names_a_client_certificate_and_unknown_options_are_reported() {
        let module = "M required ssl.keystore.location='/own.p12' ssl.keystore.password=tea \
                      ssl.keystore.locaton=x clientSecret=s3cret;";
        let config = load(&[KEYS, ISSUER, AUDIENCE, (JAAS, module)]).unwrap();
        let identity = config.oauth["SASL_PLAINTEXT"].tls.identity.as_ref().unwrap();
        assert_eq!(format!("{identity:?}"), format!("ssl.keystore.location in {JAAS}=/own.p12"));
        assert_eq!(identity.password.text.as_deref(), Some("tea"));
        let ignored = "these options have no effect: clientSecret, ssl.keystore.locaton";
        assert_eq!(config.warnings, [format!("{JAAS}: {ignored}")]);
        let both = "M required ssl.truststore.location='/a' ssl.truststore.certificates='b';";
        assert!(load(&[KEYS, ISSUER, AUDIENCE, (JAAS, both)]).unwrap_err()[0].contains("both set"));
    }

    #[test]
    fn a_file_url_is_decoded() {
        for url in ["file:/a%20b", "FILE:///a b", "file://localhost/a%20b"] {
            assert_eq!(place(url), Some(KeySource::File("/a b".into())), "{url}");
        }
        assert_eq!(place("file:keys.json"), None);
    }

    #[test]
    fn skipping_a_token_check_must_be_explicit() {
        let any = ("sasl.oauthbearer.allow.unverified.audience", "true");
        assert!(load(&[KEYS, ISSUER, any]).is_ok());
        let class = ("sasl.oauthbearer.jwt.validator.class", "a.B");
        let skew = ("listener.name.sasl_plaintext.sasl.oauthbearer.clock.skew.seconds", "x");
        let cases: [(&[(&str, &str)], &str); 9] = [
            (&[KEYS, ISSUER], "expected.audience must be set to"),
            (&[KEYS, any], "expected.issuer must be set to"),
            (&[ISSUER, any], "Unsigned tokens are not accepted"),
            (&[ISSUER, any, (KEYS.0, "ftp://a/b")], "must have the form https://"),
            (&[ISSUER, any, (KEYS.0, "https://a:b@c/d")], "must have the form https://"),
            (&[ISSUER, any, (KEYS.0, "file://host/b")], "must have the form https://"),
            (&[KEYS, ISSUER, any, class], "cannot load Java classes"),
            (&[KEYS, ISSUER, any, skew], "clock.skew.seconds"),
            (&[KEYS, ISSUER, any, (JAAS, "a.B required c")], "must have the form MODULE"),
        ];
        for (flags, expected) in cases {
            let problems = load(flags).unwrap_err();
            assert!(problems.len() == 1 && problems[0].contains(expected), "{problems:?}");
        }
    }
}
