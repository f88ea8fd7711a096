//! Commands that users are likely to guess, and the real command for each guess.
//!
//! Used by `mod.rs`, only for arguments that are already an error. A guess is never run, so that a
//! settings file can have any of these names.

use clap::error::{ContextKind, ContextValue};

/// Stands for `gofka` without a command, which starts a broker.
const START: &str = "";

/// The real arguments of `gofka`, and the guesses that mean them.
const GUESSES: &[(&str, &[&str])] = &[
    (START, &["start", "run", "serve", "server", "broker", "up", "cluster start"]),
    ("--version", &["version"]),
    ("produce", &["topic produce", "topic write", "topic send", "producer", "send", "publish"]),
    ("consume", &["topic consume", "topic read", "topic tail", "consumer", "read", "tail"]),
    ("topic list", &["topics", "topic ls", "list", "ls"]),
    ("topic create", &["create", "topic add"]),
    ("topic describe", &["describe", "topic show", "topic info"]),
    ("topic alter", &["topic add-partitions", "topic update"]),
    ("topic delete", &["topic remove", "topic rm"]),
    ("schema list", &["schemas", "subjects", "registry", "schema-registry", "schema ls"]),
    ("schema show", &["schema get", "schema describe"]),
    ("schema register", &["schema create", "schema add"]),
    ("schema delete", &["schema remove", "schema rm"]),
    ("group list", &["groups", "consumer-groups", "consumers", "group ls"]),
    ("group lag", &["lag", "offsets", "group offsets"]),
    ("group reset", &["group seek", "group reset-offsets"]),
    ("group delete", &["group remove", "group rm"]),
    ("transaction list", &["transactions", "txn"]),
    ("cluster status", &["status", "info", "brokers", "nodes", "cluster info", "cluster describe"]),
    ("cluster balance", &["balance", "rebalance", "cluster rebalance"]),
    ("cluster decommission", &["decommission", "cluster drain", "cluster unregister"]),
    ("config list", &["configs", "settings", "config get", "config describe", "topic config"]),
    ("config set", &["config alter", "topic alter-config"]),
    ("user list", &["users", "user ls"]),
    ("user add", &["user create"]),
    ("user passwd", &["user password"]),
    ("user remove", &["user delete", "user rm"]),
    ("acl list", &["acls", "acl ls"]),
    ("acl add", &["acl create"]),
    ("acl remove", &["acl delete", "acl rm"]),
    ("quota list", &["quotas", "quota describe", "cluster quotas"]),
    ("quota set", &["quota alter", "quota add"]),
    ("feature list", &["features", "feature describe"]),
    ("voter list", &["voters", "quorum", "metadata-quorum"]),
    ("logger list", &["loggers", "log-level", "log level"]),
    ("telemetry list", &["client-metrics"]),
    ("token list", &["tokens", "delegation-tokens"]),
    ("profile list", &["profiles", "context"]),
    ("profile add", &["profile create"]),
    ("profile remove", &["profile delete", "profile rm"]),
    ("cert show", &["certs", "tls", "cert list"]),
    ("doctor", &["health", "check", "cluster health"]),
];

/// What to run instead of `gofka GUESS`, if the guess is a known one.
pub(crate) fn hint(guess: &str) -> Option<String> {
    let (real, _) = GUESSES.iter().find(|(_, guesses)| guesses.contains(&guess))?;
    if real.is_empty() {
        return Some("to start a broker, run gofka without a command".to_owned());
    }
    Some(format!("did you mean gofka {real}?"))
}

/// The message for `error`, if it is about a known wrong guess at a subcommand of `command`.
pub(crate) fn wrong_subcommand(command: &str, error: &clap::Error) -> Option<String> {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };
    let instead = hint(&format!("{command} {word}"))?;
    Some(format!("{command} has no subcommand {word}; {instead}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command_line::{is_command, understand, unknown};

    fn error_of(arguments: &str) -> clap::Error {
        let line = format!("gofka {arguments}");
        let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        understand(&words).unwrap_err()
    }

    #[test]
    fn every_guess_is_an_error_that_names_a_real_command() {
        for (real, guesses) in GUESSES {
            assert!(!error_of(&format!("{real} --help")).use_stderr(), "{real}");
            let expected = hint(guesses[0]).unwrap();
            for guess in *guesses {
                let message = if let Some((command, _)) = guess.split_once(' ') {
                    wrong_subcommand(command, &error_of(guess)).expect(guess)
                } else {
                    assert!(!is_command(guess), "{guess}");
                    unknown(guess)
                };
                assert!(message.contains(&expected), "{message}");
            }
        }
    }

    #[test]
    fn a_hint_says_what_to_run() {
        assert!(unknown("start").contains("run gofka without a command"));
        assert!(unknown("topc").contains("did you mean gofka topic?"));
        assert_eq!(
            wrong_subcommand("topic", &error_of("topic produce orders")).unwrap(),
            "topic has no subcommand produce; did you mean gofka produce?"
        );
        assert_eq!(wrong_subcommand("topic", &error_of("topic nonsense")), None);
    }
}
