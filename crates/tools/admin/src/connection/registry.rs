//! The settings for a schema registry, under the names that Confluent's serializers use.

use super::settings::Settings;
use super::tls::Tls;

const USER_INFO: &str = "basic.auth.user.info";
const BASIC_SOURCE: &str = "basic.auth.credentials.source";
const TOKEN: &str = "bearer.auth.token";
const BEARER_SOURCE: &str = "bearer.auth.credentials.source";

/// How to reach a schema registry. Has no `Debug`, because it contains passwords.
pub struct RegistrySettings {
    /// The value of `schema.registry.url`.
    pub urls: Option<String>,
    pub credentials: Option<Credentials>,
    /// Whether the settings ask for the Kafka user and password (`SASL_INHERIT`).
    pub inherits_sasl: bool,
    /// Set if there is any `schema.registry.ssl` setting.
    pub tls: Option<Tls>,
    /// Whether one of these settings names CA certificates.
    pub has_ca: bool,
}

/// The contents of an `Authorization` header. Has no `Debug`, because it is secret.
pub enum Credentials {
    Basic { user: String, password: String },
    Bearer(String),
}

/// The name of a registry's setting without its prefix, or `None` for any other setting.
pub(super) fn short_name(key: &str) -> Option<&str> {
    let short = key.strip_prefix("schema.registry.");
    let is_connection = |name: &&str| {
        name.starts_with("ssl.") || ["url", "enable.ssl.certificate.verification"].contains(name)
    };
    let is_credential =
        |name: &&str| [USER_INFO, BASIC_SOURCE, TOKEN, BEARER_SOURCE].contains(name);
    short.filter(is_connection).or(Some(short.unwrap_or(key)).filter(is_credential))
}

impl RegistrySettings {
    /// `settings` has the names of [`short_name`].
    pub fn of(settings: &mut Settings) -> Result<Self, String> {
        let urls = settings.text("url").filter(|urls| !urls.is_empty());
        let mut inherits_sasl = false;
        if let Some(setting) = settings.take(BASIC_SOURCE) {
            match setting.value.to_ascii_uppercase().as_str() {
                "SASL_INHERIT" => inherits_sasl = true,
                "USER_INFO" | "URL" | "" => {}
                _ => return Err(setting.wrong("must be USER_INFO, URL or SASL_INHERIT")),
            }
        }
        if let Some(setting) = settings.take(BEARER_SOURCE)
            && !setting.value.eq_ignore_ascii_case("STATIC_TOKEN")
        {
            return Err(
                setting.wrong(format_args!("must be STATIC_TOKEN, with a token in {TOKEN}"))
            );
        }
        let mut credentials = settings.text(TOKEN).map(Credentials::Bearer);
        if let Some(setting) = settings.take(USER_INFO).filter(|setting| !setting.value.is_empty())
        {
            let parts = setting.value.split_once(':');
            let (user, password) = parts.ok_or_else(|| setting.wrong("must be USER:PASSWORD"))?;
            let (user, password) = (user.to_owned(), password.to_owned());
            credentials = Some(Credentials::Basic { user, password });
        }
        let of_tls = settings.remaining();
        let is_ca = |key: &String| key.starts_with("ssl.ca.") || key.starts_with("ssl.truststore.");
        let tls = if of_tls.is_empty() { None } else { Some(Tls::of(settings)?) };
        Ok(Self { urls, credentials, inherits_sasl, tls, has_ca: of_tls.keys().any(is_ca) })
    }
}
