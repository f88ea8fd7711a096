//! The SASL credentials of a settings file.

use gofka_client::{Credentials, Mechanism};
use gofka_core::config::LoginModule;

use super::settings::{Setting, Settings};

pub(super) fn credentials(settings: &mut Settings) -> Result<Credentials, String> {
    const SUPPORTED: &str = "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512";
    let mechanism = settings.need("sasl.mechanism", &format!("set it to {SUPPORTED}"))?;
    let is_named = |known: &Mechanism| known.name().eq_ignore_ascii_case(&mechanism.value);
    let Some(mechanism) = Mechanism::ALL.into_iter().find(is_named) else {
        return Err(mechanism.wrong(format_args!("must be {SUPPORTED}")));
    };
    let (user, password) = if let Some(setting) = settings.take("sasl.jaas.config") {
        jaas(&setting)?
    } else {
        let advice = "set sasl.username and sasl.password, or set sasl.jaas.config";
        let user = settings.need("sasl.username", advice)?;
        (user.value, settings.need("sasl.password", advice)?.value)
    };
    Ok(Credentials { mechanism, user, password })
}

/// User and password of `org...ScramLoginModule required username="..." password="...";`.
fn jaas(setting: &Setting) -> Result<(String, String), String> {
    let unclear =
        || setting.wrong("must have the form MODULE required username=\"...\" password=\"...\";");
    let LoginModule { class, mut options } =
        LoginModule::parse(&setting.value).ok_or_else(unclear)?;
    if !["PlainLoginModule", "ScramLoginModule"].contains(&class.as_str()) {
        return Err(setting.wrong("must use PlainLoginModule or ScramLoginModule"));
    }
    if options.contains_key("tokenauth") {
        return Err(setting.wrong("uses tokenauth, which gofka commands do not support"));
    }
    options.remove("username").zip(options.remove("password")).ok_or_else(unclear)
}
