//! Any message of OAUTHBEARER: only the one token that the key has signed lets anybody in. And any
//! bytes as a set of keys.
//!
//! The first byte says which of the two it is. The token was signed with Go's `crypto/ed25519`.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use gofka_auth::sasl::{Login, LoginRules, Mechanism, ScramUsers, Step};
use gofka_config::ClaimRules;
use gofka_core::time::TimestampMs;
use gofka_node::security::oauth::{KeySet, check};

const KEYS: &str = r#"{"keys":[
    {"kty":"OKP","crv":"Ed25519","kid":"a","x":"O2onvM62pC1io6jQKm8Nc2UyFXcd4kOmOsBIoYtZ2ik"},
    {"kty":"EC","crv":"P-256","kid":"b","x":"AQ","y":"Ag"},
    {"kty":"RSA","use":"sig","alg":"PS256","kid":"c","n":"AAEC","e":"AQAB"}]}"#;
const TOKEN: &str = "eyJhbGciOiJFZERTQSIsImtpZCI6ImEifQ.eyJpc3MiOiJsb2dpbiIsImF1ZCI6InRlYSIsInN1Y\
                     iI6ImFubiIsImlhdCI6MCwiZXhwIjo2MH0.65uX0-mC82YC17UlZq-0RNYbP0kWJ8TbiaCSLToK8\
                     Hl7faojEqjuzFPY6njf337yPV5UhKAtUC29YuzcI16CAg";
const NOW: TimestampMs = TimestampMs(1000);

static RULES: LazyLock<ClaimRules> = LazyLock::new(|| ClaimRules {
    issuer: Some("login".to_owned()),
    audiences: vec!["tea".to_owned()],
    subject: "sub".to_owned(),
    scope: "scope".to_owned(),
    skew: Duration::from_secs(30),
});

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let (_, rest) = TOKEN.split_once('.').expect("it has three parts");
    let seeds = [
        format!("\0n,,\x01auth=Bearer {TOKEN}\x01\x01"),
        format!("\0n,a=ann,\x01host=a\x01auth=bearer  {TOKEN}\x01\x01"),
        // With the headers {"alg":"ES256"} and {"alg":"PS256"}.
        format!("\0n,,\x01auth=Bearer eyJhbGciOiJFUzI1NiJ9.{rest}\x01\x01"),
        format!("\0n,,\x01auth=Bearer eyJhbGciOiJQUzI1NiJ9.{rest}\x01\x01"),
        format!("\x01{KEYS}"),
    ];
    seeds.map(String::into_bytes).into()
}

/// One input.
pub(crate) fn run(data: &[u8]) {
    let [which, data @ ..] = data else { return };
    match which % 2 {
        0 => log_in(data),
        _ => drop(KeySet::parse(data).map(|keys| check(TOKEN, &keys, &RULES, NOW))),
    }
}

fn log_in(message: &[u8]) {
    let mechanism = Mechanism::OAuthBearer;
    let rules = LoginRules { mechanisms: vec![mechanism], ..LoginRules::default() };
    let mut login = Login::new(Arc::new(rules));
    login.choose(mechanism.name()).expect("it is open");
    let token = match login.take(message, &ScramUsers::new(), "") {
        Ok(Step::Check(token)) => token.0,
        Ok(step) => panic!("{step:?} without a look at a token"),
        Err(_) => return,
    };
    let keys = KeySet::parse(KEYS.as_bytes()).expect("they are keys");
    let checked = check(&token, &keys, &RULES, NOW);
    assert_eq!(checked.is_ok(), token == TOKEN, "{token}: {checked:?}");
    if let Ok(Step::Done { accepted, .. }) = login.checked(checked.ok()) {
        assert!(token == TOKEN && accepted.principal.name() == "ann", "{token}");
    }
}
