//! Authenticates the SASL users over HTTP, without an exchange: a browser sends its password with
//! each request (RFC 7617), and Prometheus sends a token (RFC 6750).
//!
//! Called by the server's `http/guard.rs`. Errors describe the cause and are only for the log.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use subtle::ConstantTimeEq;

use super::decoy::decoy;
use super::{LoginRules, Mechanism, NOBODY, ScramCredential, ScramMechanism, ScramUsers, shown};

/// Lets people and secret scanners recognize a token.
const TOKEN_PREFIX: &str = "gofka-metrics.";

/// The credential of `name` in the metadata, for the user's strongest mechanism.
fn credential<'a>(
    users: &'a ScramUsers,
    name: &str,
) -> Option<(ScramMechanism, &'a ScramCredential)> {
    let (mechanism, credential) = users.get(name).filter(|_| name != NOBODY)?.last_key_value()?;
    Some((*mechanism, credential))
}

/// Checks the password of a SCRAM user. This takes thousands of hashes, even if the user does not
/// exist.
pub fn check_password(users: &ScramUsers, name: &str, password: &str) -> Result<(), String> {
    let stand_in = decoy(ScramMechanism::Sha512, name, users);
    let found = credential(users, name);
    let (mechanism, known) = found.unwrap_or((ScramMechanism::Sha512, &stand_in));
    let salted = mechanism.salted(password, &known.salt, known.iterations);
    let given = ScramCredential::new(mechanism, &salted, Vec::new(), known.iterations);
    match (found, bool::from(given.stored_key.ct_eq(&known.stored_key))) {
        (Some(_), true) => Ok(()),
        (Some(_), false) => Err(format!("wrong password for user {}", shown(name))),
        (None, _) => {
            Err(format!("user {} does not exist. Create it with gofka user add", shown(name)))
        }
    }
}

/// The token with which `name` reads metrics, if the user exists. It is derived from the password,
/// so it is valid only as long as the password is. It grants no other access.
#[must_use]
pub fn metrics_token(users: &ScramUsers, name: &str) -> Option<String> {
    let (mechanism, credential) = credential(users, name)?;
    // SCRAM also signs with this key, but only messages that begin with `n=`.
    let signature = mechanism.keyed_hash(&credential.server_key, TOKEN_PREFIX.as_bytes());
    let [name, signature] =
        [name.as_bytes(), &signature].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part));
    Some(format!("{TOKEN_PREFIX}{name}.{signature}"))
}

/// Verifies a [`metrics_token`] and returns its user.
pub fn check_metrics_token(users: &ScramUsers, token: &str) -> Result<String, String> {
    let name = token.strip_prefix(TOKEN_PREFIX).and_then(|rest| rest.split('.').next());
    let name =
        name.and_then(|name| String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(name).ok()?).ok());
    let name = name.ok_or("the token is not in the format that gofka user token prints")?;
    match metrics_token(users, &name) {
        Some(own) if bool::from(own.as_bytes().ct_eq(token.as_bytes())) => Ok(name),
        Some(_) => Err(format!(
            "the token does not match the current password of user {}. Get a new token with gofka \
             user token",
            shown(&name)
        )),
        None => Err(format!("the token belongs to user {}, which does not exist", shown(&name))),
    }
}

impl LoginRules {
    /// Whether this listener accepts the user name and password with PLAIN.
    #[must_use]
    pub fn has_plain_user(&self, name: &str, password: &str) -> bool {
        self.mechanisms.contains(&Mechanism::Plain)
            && self.plain_users.check(format!("\0{name}\0{password}").as_bytes()).is_ok()
    }

    /// The mechanism that `name` can use on this listener, given an already verified password.
    #[must_use]
    pub fn mechanism_for(
        &self,
        users: &ScramUsers,
        name: &str,
        password: &str,
    ) -> Option<Mechanism> {
        if self.has_plain_user(name, password) {
            return Some(Mechanism::Plain);
        }
        let mut own = users.get(name)?.keys().rev().map(|it| Mechanism::Scram(*it));
        own.find(|mechanism| self.mechanisms.contains(mechanism))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn users(all: &[(&str, ScramMechanism, &str)]) -> ScramUsers {
        let mut users = ScramUsers::new();
        for (name, mechanism, password) in all {
            let salted = mechanism.salted(password, b"salt", 2);
            let credential = ScramCredential::new(*mechanism, &salted, b"salt".to_vec(), 2);
            users.entry((*name).to_owned()).or_default().insert(*mechanism, credential);
        }
        users
    }

    #[test]
    fn a_password_is_that_of_either_mechanism() {
        let users = users(&[
            ("ann", ScramMechanism::Sha256, "a"),
            ("ben", ScramMechanism::Sha512, "b"),
            (NOBODY, ScramMechanism::Sha512, "c"),
        ]);
        assert_eq!(check_password(&users, "ann", "a"), Ok(()));
        assert_eq!(check_password(&users, "ben", "b"), Ok(()));
        for (name, password, cause) in [
            ("ann", "b", "wrong password"),
            ("eve", "a", "does not exist"),
            (NOBODY, "c", "does not exist"),
        ] {
            let why = check_password(&users, name, password).unwrap_err();
            assert!(why.contains(cause), "{name}: {why}");
        }
    }

    #[test]
    fn a_token_holds_as_long_as_its_password() {
        let with = |password| {
            let mechanism = ScramMechanism::Sha512;
            users(&[("a.b ü", mechanism, password), ("ben", mechanism, "b")])
        };
        let token = metrics_token(&with("a"), "a.b ü").unwrap();
        assert_eq!(check_metrics_token(&with("a"), &token).as_deref(), Ok("a.b ü"));
        let (_, signature) = token.rsplit_once('.').unwrap();
        for (users, token, cause) in [
            (with("other"), token.as_str(), "does not match the current password"),
            (ScramUsers::new(), &token, "does not exist"),
            (with("a"), &token[..token.len() - 1], "does not match the current password"),
            (with("a"), &format!("{TOKEN_PREFIX}YmVu.{signature}"), "password of user \"ben\""),
            (with("a"), "opensesame", "is not in the format"),
        ] {
            let why = check_metrics_token(&users, token).unwrap_err();
            assert!(why.contains(cause), "{token}: {why}");
        }
    }

    #[test]
    fn a_listener_is_entered_by_a_mechanism_that_both_have() {
        let users = users(&[("ann", ScramMechanism::Sha256, "a")]);
        let [sha256, sha512] =
            [ScramMechanism::Sha256, ScramMechanism::Sha512].map(Mechanism::Scram);
        for (mechanisms, name, expected) in [
            (vec![sha512, sha256], "ann", Some(sha256)),
            (vec![sha512, Mechanism::Plain], "ann", None),
            (vec![sha256, Mechanism::Plain], "ben", Some(Mechanism::Plain)),
            (vec![sha256], "ben", None),
        ] {
            let plain_users = [("ben".to_owned(), "a".to_owned())].into_iter().collect();
            let rules = LoginRules { mechanisms, plain_users, ..LoginRules::default() };
            assert_eq!(rules.mechanism_for(&users, name, "a"), expected, "{name}");
        }
    }
}
