//! Credentials for users that do not exist, so that SCRAM does not reveal which users do.
//!
//! A client sees a user's salt and iterations before it proves anything. Each client library has
//! its own kind of salt, so a decoy imitates one of the kinds that the real users have. The kind
//! and the salt are derived from the name and a cluster secret, and are the same on all brokers.

use std::collections::BTreeSet;

use super::credential::{ITERATIONS, NOBODY, ScramCredential, ScramMechanism, ScramUsers};

/// How many random bytes [`salt_text`] takes.
pub const SALT_NUMBER_BYTES: usize = 17;
/// Kafka's tools generate a salt as a 130-bit number, written with these characters.
const SALT_FIRST_BITS: u8 = 0b11;
const SALT_LETTERS: &[u8] = b"0123456789abcdefghijklmnopqrstuvwxyz";
/// Hexadecimal, base 36 and Base64. A salt with other bytes counts as binary.
const ALPHABETS: [&[u8]; 3] = [
    b"0123456789abcdef",
    SALT_LETTERS,
    b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/",
];

/// The format of a salt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum SaltKind {
    /// The format of Kafka's tools, whose length varies.
    Kafka,
    /// An index into [`ALPHABETS`], and a length.
    Text(usize, usize),
    Binary(usize),
}

impl SaltKind {
    fn of(salt: &[u8]) -> Self {
        let fits = |alphabet: &&[u8]| salt.iter().all(|byte| alphabet.contains(byte));
        match ALPHABETS.iter().position(fits) {
            Some(1) if (22..=26).contains(&salt.len()) => Self::Kafka,
            Some(alphabet) => Self::Text(alphabet, salt.len()),
            None => Self::Binary(salt.len()),
        }
    }

    fn imitate(self, random: impl Iterator<Item = u8>) -> Vec<u8> {
        match self {
            Self::Kafka => salt_text(&random.take(SALT_NUMBER_BYTES).collect::<Vec<u8>>()),
            Self::Text(alphabet, length) => {
                let letters = ALPHABETS[alphabet];
                random.take(length).map(|byte| letters[usize::from(byte) % letters.len()]).collect()
            }
            Self::Binary(length) => random.take(length).collect(),
        }
    }
}

/// The credential of `name` if there is no such user. No password matches it.
pub(super) fn decoy(mechanism: ScramMechanism, name: &str, users: &ScramUsers) -> ScramCredential {
    let secret = users.get(NOBODY).and_then(|own| own.values().next());
    let secret = secret.map_or(b"".as_slice(), |credential| &credential.stored_key);
    let derive = |what: &str| {
        let key = mechanism.keyed_hash(secret, format!("{what},{}", mechanism.name()).as_bytes());
        mechanism.keyed_hash(&key, name.as_bytes())
    };
    let real = users.iter().filter(|(name, _)| *name != NOBODY);
    let real = real.filter_map(|(_, own)| own.get(&mechanism));
    let mut kinds = BTreeSet::new();
    kinds.extend(real.map(|it| (SaltKind::of(&it.salt), it.iterations)));
    // The highest hash wins, so that a new kind changes the decoys of few names.
    let chosen = kinds.into_iter().max_by_key(|kind| derive(&format!("{kind:?}")));
    let (kind, iterations) = chosen.unwrap_or((SaltKind::Kafka, ITERATIONS));
    let more = (1u32..).flat_map(|block| derive(&format!("salt {block}")));
    let salt = kind.imitate(derive("salt").into_iter().chain(more));
    ScramCredential { salt, stored_key: derive("stored"), server_key: derive("server"), iterations }
}

/// Formats random bytes as Kafka's tools format a salt: in lowercase letters and digits.
#[must_use]
pub fn salt_text(random: &[u8]) -> Vec<u8> {
    let mut number = random[..SALT_NUMBER_BYTES].to_vec();
    number[0] &= SALT_FIRST_BITS;
    let base = SALT_LETTERS.len();
    let mut letters = Vec::new();
    while number.iter().any(|byte| *byte != 0) {
        let mut rest = 0;
        for byte in &mut number {
            let value = (rest << 8) | usize::from(*byte);
            *byte = (value / base) as u8;
            rest = value % base;
        }
        letters.push(SALT_LETTERS[rest]);
    }
    letters.reverse();
    letters
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// The salt kinds and iteration counts of the decoys for many names, given the `real` ones.
    fn decoys_beside(real: &[(Vec<u8>, i32)]) -> BTreeSet<(SaltKind, i32)> {
        let mechanism = ScramMechanism::Sha256;
        let user = |(salt, iterations): &(Vec<u8>, i32)| {
            let credential = ScramCredential::new(mechanism, b"tea", salt.clone(), *iterations);
            (format!("{salt:?}"), BTreeMap::from([(mechanism, credential)]))
        };
        let users = real.iter().map(user).collect();
        let decoys = (0..100).map(|name| decoy(mechanism, &name.to_string(), &users));
        decoys.map(|it| (SaltKind::of(&it.salt), it.iterations)).collect()
    }

    #[test]
    fn a_decoy_has_the_long_salt_of_librdkafka() {
        assert_eq!(decoys_beside(&[(vec![0xff; 64], 8192)]), [(SaltKind::Binary(64), 8192)].into());
    }

    #[test]
    fn every_kind_of_real_user_has_decoys() {
        let real = [
            (vec![0xff; 64], 4096),
            (vec![0xff; 24], 8192),
            (vec![b'z'; 25], 4096),
            (vec![b'f'; 32], 4096),
        ];
        let kinds = real.iter().map(|(salt, iterations)| (SaltKind::of(salt), *iterations));
        assert_eq!(decoys_beside(&real), kinds.collect());
    }
}
