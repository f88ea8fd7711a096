//! Verifies the passwords of SCRAM users for HTTP, where a client sends one with every request.
//!
//! Called by `guard.rs`. A full check takes thousands of hashes, so a verified password is
//! remembered for as long as the user's stored credentials stay the same. A wrong password always
//! gets the full check.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;

use gofka_auth::sasl::http::check_password;
use gofka_auth::sasl::{ScramCredential, ScramMechanism, ScramUsers};
use gofka_node::tasks::blocking;
use parking_lot::RwLock;
use tokio::sync::Semaphore;
use uuid::Uuid;

/// The verified passwords of one node, at most one for each user.
pub(super) struct Passwords {
    /// Full checks run one at a time, so that unauthenticated clients use at most one core.
    hashing: Arc<Semaphore>,
    /// Random, so that the time of comparing two digests reveals nothing about a password.
    salt: Uuid,
    verified: RwLock<HashMap<String, Verified>>,
}

struct Verified {
    /// What the metadata had for the user when the password was verified.
    credentials: BTreeMap<ScramMechanism, ScramCredential>,
    digest: Vec<u8>,
}

impl Passwords {
    pub(super) fn new() -> Self {
        Self {
            hashing: Semaphore::new(1).into(),
            salt: Uuid::new_v4(),
            verified: RwLock::default(),
        }
    }

    /// Fails with the cause, for the log, unless `password` is the current one of user `name`.
    pub(super) async fn check(
        &self,
        users: &Arc<ScramUsers>,
        name: &str,
        password: &str,
    ) -> Result<(), String> {
        let digest = ScramMechanism::Sha256.salted(password, self.salt.as_bytes(), 1);
        if self.is_verified(users, name, &digest) {
            return Ok(());
        }
        let turn = self.hashing.clone().acquire_owned().await.expect("it is never closed");
        // Many clients of one user often start together.
        if self.is_verified(users, name, &digest) {
            return Ok(());
        }
        let (all, user, password) = (users.clone(), name.to_owned(), password.to_owned());
        let (checked, _turn) =
            blocking(move || (check_password(&all, &user, &password), turn)).await;
        checked?;
        let mut verified = self.verified.write();
        verified.retain(|name, _| users.contains_key(name));
        verified.insert(name.to_owned(), Verified { credentials: users[name].clone(), digest });
        Ok(())
    }

    fn is_verified(&self, users: &ScramUsers, name: &str, digest: &[u8]) -> bool {
        let verified = self.verified.read();
        verified
            .get(name)
            .is_some_and(|it| it.digest == digest && users.get(name) == Some(&it.credentials))
    }
}

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Passwords")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ann_with(password: &str) -> Arc<ScramUsers> {
        let mechanism = ScramMechanism::Sha512;
        let salted = mechanism.salted(password, b"salt", 2);
        let credential = ScramCredential::new(mechanism, &salted, b"salt".to_vec(), 2);
        Arc::new([("ann".to_owned(), [(mechanism, credential)].into())].into())
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_verified_password_needs_no_full_check_until_it_changes() {
        let (passwords, users) = (Passwords::new(), ann_with("old"));
        assert_eq!(passwords.check(&users, "ann", "old").await, Ok(()));
        let turn = passwords.hashing.acquire().await.unwrap();
        let again = passwords.check(&users, "ann", "old");
        let again = tokio::time::timeout(std::time::Duration::from_secs(60), again).await;
        assert_eq!(again, Ok(Ok(())), "the check must not wait for its turn");
        drop(turn);
        assert!(passwords.check(&users, "ann", "wrong").await.is_err());
        assert!(passwords.check(&ann_with("new"), "ann", "old").await.is_err());
        assert!(passwords.check(&Arc::default(), "ann", "old").await.is_err());
        assert_eq!(passwords.check(&ann_with("new"), "ann", "new").await, Ok(()));
    }
}
