//! Warns about settings that are given, but that another setting overrides or that have no effect.
//!
//! Called by `load.rs`. A conflict that decides who is trusted stops the start instead; see
//! `security.rs`.

use gofka_auth::sasl::Mechanism;
use gofka_core::config::LoginModule;

use super::problems::Problems;
use super::security::ListenerSettings;
use super::{Role, ServerConfig, kerberos, oauth, resolve::Resolver};

/// Pairs of settings for the same thing. The first one of a pair is used.
const RIVALS: [[&str; 2]; 3] = [
    ["log.dirs", "log.dir"],
    ["raft.dir", "metadata.log.dir"],
    ["cluster.token.file", "cluster.token"],
];

pub(super) fn warnings(config: &ServerConfig) -> Vec<String> {
    let settings = &config.fixed.0;
    let value = |name: &str| settings.get(name).map(|it| it.trim()).filter(|it| !it.is_empty());
    let mut warnings = Vec::new();
    for [used, ignored] in RIVALS {
        if value(used).zip(value(ignored)).is_some_and(|(first, second)| first != second) {
            warnings.push(format!("{ignored} is ignored because {used} is also set"));
        }
    }
    let listeners = Resolver(settings).listeners(Role::Controller, &mut Problems::default());
    if let Some((_, Some(address))) = listeners
        && address != config.raft.address
    {
        warnings.push(format!(
            "the controller listener at {address} is not opened because raft.addr is also set"
        ));
    }
    if value("sasl.jaas.config").is_some() && !config.logins.is_empty() {
        warnings.push(
            "sasl.jaas.config is ignored, as in Kafka. Prefix it with a listener name and a \
             mechanism, for example listener.name.NAME.plain.sasl.jaas.config"
                .to_owned(),
        );
    }
    for listener in &config.listeners {
        let own = ListenerSettings { settings, listener };
        warnings.extend(ignored_options(&own, Mechanism::OAuthBearer, oauth::OPTIONS));
        warnings.extend(ignored_options(&own, Mechanism::Gssapi, kerberos::OPTIONS));
    }
    warnings
}

/// Names the options of a login module that are not among the `known` ones.
fn ignored_options(
    own: &ListenerSettings<'_>,
    mechanism: Mechanism,
    known: &[&str],
) -> Option<String> {
    let name = format!("{}.sasl.jaas.config", mechanism.name().to_ascii_lowercase());
    let (setting, text) = own.own(&name).filter(|_| own.takes(mechanism))?;
    let options = LoginModule::parse(text)?.options.into_keys();
    let ignored: Vec<String> = options.filter(|it| !known.contains(&it.as_str())).collect();
    (!ignored.is_empty())
        .then(|| format!("{setting}: these options have no effect: {}", ignored.join(", ")))
}

#[cfg(test)]
mod tests {
    use crate::{Inputs, Role, ServerConfig};

    #[test]
    fn a_setting_that_loses_is_named() {
        let cases: [(&[(&str, &str)], &str); 6] = [
            (&[("log.dirs", "/a"), ("log.dir", "/b")], "log.dir is ignored"),
            (&[("raft.dir", "/a"), ("metadata.log.dir", "/b")], "metadata.log.dir is ignored"),
            (&[("cluster.token.file", "/a"), ("cluster.token", "b")], "cluster.token is ignored"),
            (
                &[
                    ("listeners", "PLAINTEXT://:1,CONTROLLER://:2"),
                    ("controller.listener.names", "CONTROLLER"),
                    ("raft.addr", ":3"),
                ],
                "controller listener at :2",
            ),
            (
                &[
                    ("listeners", "SASL_PLAINTEXT://:1"),
                    ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
                    ("sasl.jaas.config", "a.ScramLoginModule required;"),
                ],
                "sasl.jaas.config is ignored",
            ),
            (&[("log.dirs", "/a"), ("log.dir", "/a")], ""),
        ];
        for (flags, expected) in cases {
            let flags = flags.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
            let inputs = Inputs { role: Role::Combined, file: None, environment: vec![], flags };
            let said = super::warnings(&ServerConfig::load(&inputs).unwrap()).join("; ");
            assert!(said.contains(expected) && said.is_empty() == expected.is_empty(), "{said}");
        }
    }
}
