//! Finds secrets that are in the wrong place, before any other check can repeat them in a message.
//!
//! Called by `sources.rs` and `load.rs`. Messages name the setting and the line, never the
//! text.

use gofka_core::config::{
    BrokerName, ConfigKey, broker_name, key_of_broker_or_listener, providers,
};
use gofka_core::secrets::{holds_secret, looks_like_setting};

use super::sources::Layer;

/// Removes the lines of a properties file that are probably the rest of a broken value. Java reads
/// the first word of such a line as the name of a setting. Returns a warning for each run of them.
pub(super) fn remove_stray_lines(
    file: &str,
    pairs: &mut Vec<(usize, String, String)>,
) -> Vec<String> {
    let mut warnings = Vec::new();
    let (mut previous, mut is_in_run) = (None::<(String, bool)>, false);
    pairs.retain(|(line, name, value)| {
        let follows_secret = previous.as_ref().is_some_and(|(_, is_secret)| *is_secret);
        let is_unknown =
            broker_name(name) == BrokerName::Unknown(None) && !name.starts_with(providers::PREFIX);
        let is_stray =
            is_unknown && (!looks_like_setting(name) || (follows_secret && value.is_empty()));
        if !is_stray {
            let is_sensitive = key_of_broker_or_listener(name).is_none_or(ConfigKey::is_sensitive);
            previous = Some((name.clone(), is_sensitive || holds_secret(value)));
        } else if !is_in_run {
            let hint = previous.as_ref().map(|(name, _)| {
                format!(
                    ". If it continues {name}, end every line of that value except the last with \\"
                )
            });
            warnings.push(format!(
                "{file}, line {line}: this line is not a setting and is ignored{}",
                hint.unwrap_or_default()
            ));
        }
        is_in_run = is_stray;
        !is_stray
    });
    warnings
}

/// A problem for each setting that is not meant for secrets and holds one.
pub(super) fn in_values(layer: &Layer) -> Vec<String> {
    let misplaced = layer.settings.iter().filter(|(name, value)| {
        holds_secret(value) && key_of_broker_or_listener(name).is_some_and(|it| !it.is_sensitive())
    });
    let problem = |(name, _): (&String, &String)| {
        let remedy = if name.ends_with("keystore.location") {
            "It must be a path. PEM text belongs in ssl.keystore.key and \
             ssl.keystore.certificate.chain"
        } else if name.ends_with("truststore.location") {
            "It must be a path. PEM text belongs in ssl.truststore.certificates"
        } else if name.ends_with(".file") || name.ends_with(".files") {
            "It must be the path of a file"
        } else {
            "Check whether its line ends with a backslash by mistake"
        };
        let place = layer.place(name);
        format!(
            "{place}: {name} contains a key, a token or a password, so its value is not shown. \
             {remedy}"
        )
    };
    misplaced.map(problem).collect()
}

#[cfg(test)]
mod tests {
    use crate::{Inputs, Role, ServerConfig};

    /// All problems and warnings about a file with this text.
    fn messages(name: &str, text: &str) -> String {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(name);
        std::fs::write(&file, text).unwrap();
        let (environment, flags) = Default::default();
        let inputs = Inputs { role: Role::Combined, file: Some(file), environment, flags };
        match ServerConfig::load(&inputs) {
            Ok(config) => format!("{:?} {:?}", config.warnings, config.fixed.0.keys()),
            Err(problems) => problems.to_string(),
        }
    }

    #[test]
    fn a_misplaced_secret_is_named_by_its_setting_and_line() {
        const PEM: &str = "-----BEGIN PRIVATE KEY-----\nMIs3cret+a/b\ns3cret==\n-----END KEY-----";
        const JAAS: &str = "listener.name.a.plain.sasl.jaas.config";
        let one_line = PEM.replace('\n', " ");
        for (name, text, expected) in [
            ("a", format!("\nssl.keystore.location={one_line}"), "line 2: ssl.keystore.location"),
            ("a", format!("\n\nssl.keystore.location={PEM}"), "line 3: ssl.keystore.location"),
            ("a", format!("listeners={one_line}"), "line 1: listeners contains"),
            ("a", format!("ssl.keystore.key={PEM}"), "line 2: this line is not a setting"),
            ("a", format!("{JAAS}=M required\r\n user_s3cret=\"s3cret\";"), "continues listener"),
            ("a", "ssl.key.password=\ns3cret.s3cret".to_owned(), "continues ssl.key.password"),
            ("a", "node.id=1\\\nssl.key.password=s3cret".to_owned(), "line 1: node.id contains"),
            ("a", "cluster.token.file=gofka-token-1.s3cret".to_owned(), "path of a file"),
            ("a.toml", format!("[ssl]\n\nkeystore.location = '''{PEM}'''"), "line 3: ssl.key"),
            ("a.toml", format!("ssl.keystore.key = '{PEM}'"), "a.toml, line "),
        ] {
            let said = messages(name, &text);
            assert!(said.contains(expected) && !said.contains("s3cret"), "{text}: {said}");
        }
    }

    #[test]
    fn other_problems_have_their_line_too() {
        for (text, expected) in [
            ("\nnum.partitions=many", "line 2: Invalid value many"),
            ("\n\nlisteners=9092", "line 3: listeners: "),
            ("num.partitions=1\nnum.partitions=2", "line 2: num.partitions overrides its value on"),
        ] {
            let said = messages("a.properties", text);
            assert!(said.contains(expected), "{text}: {said}");
        }
    }
}
