//! The token with which a node joins: a secret, and the CAs with which the node verifies the
//! cluster before it sends the secret.
//!
//! Created for `gofka cluster invite`, and read by `cluster/src/internal/enrolment.rs`.

use std::fmt;
use std::path::Path;

use gofka_config::ServerConfig;
use gofka_core::config::{broker_setting, encoding};
use gofka_core::ids::Uuid;
use gofka_core::secrets::shown_path;
use gofka_core::user_messages::plain;
use gofka_raft::image::trust::{Fingerprint, TrustPolicy};

const PREFIX: &str = "gofka-token-1";
const SECRET_DIGITS: usize = 32;
const FINGERPRINT_DIGITS: usize = 64;

/// A token. It has no `Debug`, as it is secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    /// The secret, of which the cluster stores a hash.
    pub secret: String,
    /// The cluster's CAs when the token was created.
    pub authorities: Vec<Fingerprint>,
}

impl Token {
    /// Creates a token for the cluster with this policy.
    pub fn new(policy: &TrustPolicy) -> Self {
        let authorities = policy.authorities().map(|it| it.fingerprint.clone()).collect();
        Self { secret: Uuid::new_v4().simple().to_string(), authorities }
    }

    /// The configured token, if any. Its file is read only here, so a node that has joined starts
    /// without it.
    pub fn of(config: &ServerConfig) -> Result<Option<Self>, String> {
        let (file, text) = (
            config.text(broker_setting::CLUSTER_TOKEN_FILE),
            config.text(broker_setting::CLUSTER_TOKEN),
        );
        let (place, text) = if !file.is_empty() {
            let read = std::fs::read(&file);
            let bytes = read.map_err(|error| {
                format!("token file {}: {}", shown_path(Path::new(&file)), plain(&error))
            })?;
            (file, encoding::text(&bytes))
        } else if !text.is_empty() {
            ("cluster.token".to_owned(), text)
        } else {
            return Ok(None);
        };
        let wrong = || {
            format!(
                "{place} does not contain a complete join token: run gofka cluster invite to \
                 create one"
            )
        };
        Self::parse(&text).map(Some).ok_or_else(wrong)
    }

    /// Parses a token, allowing for the line breaks that mail and terminals insert.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.split_whitespace().collect::<String>().to_ascii_lowercase();
        let mut parts = text.strip_prefix(PREFIX)?.strip_prefix('.')?.split('.');
        let hex = |part: &str, digits: usize| {
            let is_right = part.len() == digits && part.bytes().all(|it| it.is_ascii_hexdigit());
            is_right.then(|| part.to_owned())
        };
        let secret = hex(parts.next()?, SECRET_DIGITS)?;
        let authorities = parts.map(|part| hex(part, FINGERPRINT_DIGITS).map(Fingerprint));
        let authorities: Vec<Fingerprint> = authorities.collect::<Option<_>>()?;
        (!authorities.is_empty()).then_some(Self { secret, authorities })
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}.{}", self.secret)?;
        self.authorities.iter().try_for_each(|authority| write!(f, ".{}", authority.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_read_as_people_pass_it_on_and_only_whole() {
        let authorities = ["a", "b"].map(|digit| Fingerprint(digit.repeat(FINGERPRINT_DIGITS)));
        let token = Token { secret: "1".repeat(SECRET_DIGITS), authorities: authorities.into() };
        let text = token.to_string();
        let (first, second) = text.split_at(72);
        for same in [format!("{text}\r\n"), format!(" {first}\n{second}"), text.to_uppercase()] {
            assert!(Token::parse(&same) == Some(token.clone()), "{same}");
        }
        for other in ["", first, &text[1..], &text[..46], &format!("{text}.")] {
            assert!(Token::parse(other).is_none(), "{other}");
        }
    }
}
