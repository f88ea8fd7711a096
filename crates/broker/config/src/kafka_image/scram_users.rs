//! Reads the SCRAM users that Kafka's images create when they format a directory: those of
//! `kafka-storage format --add-scram`, and those in Bitnami's variables.
//!
//! `assembly/src/initial_users.rs` creates them.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gofka_auth::sasl::{
    ALLOWED_ITERATIONS, ITERATIONS, Mechanism, ScramCredential, ScramMechanism, salt_text,
};
use uuid::Uuid;

use super::given::Given;
use super::jaas;
use crate::environment::FORMATTED_USERS;
use crate::problems::Problems;
use crate::sources::Layer;

/// A user that a new cluster starts with.
#[derive(Clone, Debug)]
pub struct InitialUser {
    /// The user name.
    pub name: String,
    /// The mechanism that the credential is for.
    pub mechanism: ScramMechanism,
    /// The keys derived from the password.
    pub credential: ScramCredential,
}

pub(super) fn read(
    given: &Given<'_>,
    derived: &mut Layer,
    problems: &mut Problems,
) -> Vec<InitialUser> {
    let mut users = Vec::new();
    let lines = given.variables.raw(FORMATTED_USERS).unwrap_or_default().lines();
    for line in lines.map(str::trim).filter(|line| !line.is_empty()) {
        match parse(line) {
            Some(user) => users.push(user),
            None => problems.push(
                "kafka-storage format --add-scram must have the form \
                 SCRAM-SHA-512=[name=NAME,password=PASSWORD], and 4096 to 16384 iterations"
                    .to_owned(),
            ),
        }
    }
    let for_clients = given.listeners.iter().filter(|it| !given.is_for_controllers(it));
    let enabled = for_clients.flat_map(|listener| jaas::mechanisms(given, listener));
    let scram = |it| if let Mechanism::Scram(scram) = it { Some(scram) } else { None };
    let enabled: BTreeSet<ScramMechanism> = enabled.filter_map(scram).collect();
    // `jaas::derive` has reported the problems of these variables.
    for (name, password) in jaas::bitnami_users(given, &mut Problems::default()) {
        if password == jaas::BITNAMI_DEFAULT.1 {
            derived.warnings.push(format!(
                "the user {name} has the default password of Bitnami's image, which everyone \
                 knows. Set KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS"
            ));
        }
        users.extend(enabled.iter().map(|&mechanism| {
            let salt = random_salt();
            let salted = mechanism.salted(&password, &salt, ITERATIONS);
            let credential = ScramCredential::new(mechanism, &salted, salt, ITERATIONS);
            InitialUser { name: name.clone(), mechanism, credential }
        }));
    }
    users
}

fn random_salt() -> Vec<u8> {
    salt_text(&[Uuid::new_v4().into_bytes(), Uuid::new_v4().into_bytes()].concat())
}

/// Parses `MECHANISM=[NAME=VALUE,...]` (KIP-900).
fn parse(text: &str) -> Option<InitialUser> {
    let (mechanism, list) = text.split_once('=')?;
    let Mechanism::Scram(mechanism) = Mechanism::of(mechanism)? else { return None };
    let mut options = BTreeMap::new();
    for option in list.strip_prefix('[')?.strip_suffix(']')?.split(',') {
        let (name, value) = option.split_once('=')?;
        let unquoted = value.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
        options.insert(name, unquoted.unwrap_or(value));
    }
    let name = options.remove("name").filter(|name| !name.is_empty())?.to_owned();
    let iterations = options.remove("iterations").map_or(Some(ITERATIONS), |it| it.parse().ok());
    let iterations = iterations.filter(|count| ALLOWED_ITERATIONS.contains(count))?;
    let salt = options.remove("salt").map(|salt| STANDARD.decode(salt)).transpose().ok()?;
    let (salted, salt) = match (options.remove("password"), options.remove("saltedpassword")) {
        (Some(password), None) => {
            let salt = salt.unwrap_or_else(random_salt);
            (mechanism.salted(password, &salt, iterations), salt)
        }
        (None, Some(salted)) => (STANDARD.decode(salted).ok()?, salt?),
        _ => return None,
    };
    let credential = ScramCredential::new(mechanism, &salted, salt, iterations);
    options.is_empty().then_some(InitialUser { name, mechanism, credential })
}
