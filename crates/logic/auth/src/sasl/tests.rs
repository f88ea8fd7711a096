//! Complete SASL exchanges: the examples of the RFCs, and the errors that rejected clients get.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use gofka_core::time::TimestampMs;

use super::refusal::FOR_ANOTHER;
use super::*;

const SHA256: ScramMechanism = ScramMechanism::Sha256;
const SHA512: ScramMechanism = ScramMechanism::Sha512;
/// The server's nonce in the example of RFC 7677.
const NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
const FIRST: &str = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
const ASKED: &str = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                     s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";

/// The user of RFC 7677 (`user`, password `pencil`), and the secret for decoy credentials.
fn users() -> ScramUsers {
    let salt = BASE64_STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    let credential = |mechanism| {
        let password = ScramMechanism::salted(mechanism, "pencil", &salt, 4096);
        (mechanism, ScramCredential::new(mechanism, &password, salt.clone(), 4096))
    };
    let secret = ScramCredential::new(SHA256, b"secret", Vec::new(), 4096);
    ScramUsers::from([
        ("user".to_owned(), BTreeMap::from([SHA256, SHA512].map(credential))),
        (NOBODY.to_owned(), BTreeMap::from([(SHA256, secret)])),
    ])
}

fn login(mechanism: &str) -> Login {
    let plain_users = [("ann".to_owned(), "tea".to_owned())].into_iter().collect();
    let rules =
        LoginRules { mechanisms: Mechanism::ALL.to_vec(), plain_users, ..Default::default() };
    let mut login = Login::new(Arc::new(rules));
    login.choose(mechanism).unwrap();
    login
}

fn code(refusal: &Refusal) -> ErrorCode {
    refusal.answer.code
}

#[test]
fn the_correct_password_authenticates() {
    for (mechanism, proof, answer) in [
        (
            "SCRAM-SHA-256",
            "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
            "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
        ),
        (
            "SCRAM-SHA-512",
            "gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYP\
             JQ==",
            "ZQnYEgWQMFmmsM8aQMF0nDDCy/AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7\
             Zw==",
        ),
    ] {
        let mut login = login(mechanism);
        let asked = login.take(FIRST.as_bytes(), &users(), NONCE).unwrap();
        assert_eq!(asked, Step::Continue(ASKED.into()));
        let proves = format!("c=biws,r=rOprNGfwEbeRWgbNEkqO{NONCE},p={proof}");
        let done = login.take(proves.as_bytes(), &users(), NONCE).unwrap();
        let Step::Done { answer: heard, accepted } = done else { panic!("{done:?}") };
        let Proof::Password(password) = accepted.proof else { panic!("{accepted:?}") };
        assert_eq!(accepted.principal, Principal::user("user".to_owned()));
        assert_eq!(heard, format!("v={answer}").as_bytes());
        holds_until_it_changes(&password, mechanism);
        let again = login.take(proves.as_bytes(), &users(), NONCE).unwrap_err();
        assert_eq!(code(&again), ErrorCode::IllegalSaslState);
    }
}

fn holds_until_it_changes(password: &UsedPassword, used: &str) {
    assert!(password.holds(&users()) && !password.holds(&ScramUsers::new()));
    for mechanism in [SHA256, SHA512] {
        let mut users = users();
        let other = ScramCredential::new(mechanism, b"pen", b"salt".to_vec(), 4096);
        users.get_mut("user").unwrap().insert(mechanism, other);
        assert_eq!(password.holds(&users), mechanism.name() != used);
    }
}

#[test]
fn an_unknown_user_gets_the_error_of_a_wrong_password() {
    let mut heard = Vec::new();
    for user in ["user", "stranger", "stranger", "other"] {
        let mut login = login("SCRAM-SHA-256");
        let first = format!("n,,n={user},r=abc");
        let Step::Continue(asked) = login.take(first.as_bytes(), &users(), "def").unwrap() else {
            panic!("it is asked");
        };
        let proves = format!("c=biws,r=abcdef,p={}", BASE64_STANDARD.encode([7; 32]));
        let refused = login.take(proves.as_bytes(), &users(), "").unwrap_err();
        let knows = refused.cause.starts_with("wrong password for user \"user\"");
        assert_eq!(knows, user == "user", "{}", refused.cause);
        heard.push((String::from_utf8(asked).unwrap(), refused.answer));
    }
    let [known, stranger, again, other] = &heard[..] else { panic!("four were asked") };
    assert_eq!(known.1, stranger.1);
    assert_eq!(stranger, again, "the salt stays");
    assert_ne!(stranger.0, other.0, "each has another salt");
    assert!(stranger.0.ends_with(",i=4096") && stranger.0.starts_with("r=abcdef,s="));
}

#[test]
fn an_unknown_user_has_a_salt_like_those_of_kafkas_tools() {
    let salt_of = |user: &str| {
        let first = format!("n,,n={user},r=a");
        let asked = login("SCRAM-SHA-256").take(first.as_bytes(), &ScramUsers::new(), "b");
        let Step::Continue(asked) = asked.unwrap() else { panic!("it is asked") };
        let asked = String::from_utf8(asked).unwrap();
        let salt = asked.strip_prefix("r=ab,s=").unwrap().strip_suffix(",i=4096").unwrap();
        String::from_utf8(BASE64_STANDARD.decode(salt).unwrap()).unwrap()
    };
    let salts: Vec<String> = (0..200).map(|user| salt_of(&user.to_string())).collect();
    for salt in &salts {
        assert!(!salt.starts_with('0') && (23..=26).contains(&salt.len()), "{salt}");
    }
    let long = salts.iter().filter(|salt| salt.len() == 26).count();
    assert!((50..110).contains(&long), "two of five: {long}");
    assert!(salts.iter().all(|salt| salt.len() < 26 || salt.starts_with('1')));
}

#[test]
fn messages_that_are_none_are_refused() {
    let long = format!("n,,n=user,r={}", "a".repeat(4 << 10));
    for message in ["", "n,,", "y,,n=user,r=a", "n,,n=,r=a", "n,,n=a=b,r=a", "n,,n=user,r=", &long]
    {
        let refused = login("SCRAM-SHA-512").take(message.as_bytes(), &users(), "x").unwrap_err();
        assert_eq!(code(&refused), ErrorCode::SaslAuthenticationFailed, "{message}");
    }
    for message in ["", "c=biws", "c=biws,r=ax", "c=biws,r=ax,p=?", "c=biws,r=bx,p=AAAA"] {
        let mut login = login("SCRAM-SHA-512");
        login.take(b"n,,n=user,r=a", &users(), "x").unwrap();
        let refused = login.take(message.as_bytes(), &users(), "x").unwrap_err();
        assert_eq!(code(&refused), ErrorCode::SaslAuthenticationFailed, "{message}");
    }
}

#[test]
fn names_may_have_commas_and_another_authorization_id_is_refused() {
    let mut users = users();
    let own = users["user"].clone();
    users.insert("a,b=c".to_owned(), own);
    let asks = |first: &str| login("SCRAM-SHA-256").take(first.as_bytes(), &users, "x");
    let Step::Continue(asked) = asks("n,a=a=2Cb=3Dc,n=a=2Cb=3Dc,r=a").unwrap() else {
        panic!("it is asked");
    };
    assert!(asked.starts_with(b"r=ax,s=W22ZaJ0SNY7soEsUEjb6gQ=="));
    let refused = asks("n,a=root,n=user,r=a").unwrap_err();
    assert_eq!(refused.answer.message.as_deref(), Some(FOR_ANOTHER));
}

#[test]
fn plain_clients_send_their_password() {
    let failed = "Authentication failed: ";
    let cases = [
        ("\0ann\0tea", Ok("ann")),
        ("ann\0ann\0tea", Ok("ann")),
        ("bob\0ann\0tea", Err("Client requested an authorization id")),
        ("\0ann\0coffee", Err("Invalid username or password")),
        ("\0bob\0tea", Err("Invalid username or password")),
        ("\0\0tea", Err("username not specified")),
        ("\0ann\0", Err("password not specified")),
        ("ann\0tea", Err("Invalid SASL/PLAIN response: expected 3 tokens, got 2")),
        ("\0ann\0t\0a", Err("Invalid SASL/PLAIN response: expected 3 tokens, got 4")),
    ];
    for (message, expected) in cases {
        let found = login("PLAIN").take(message.as_bytes(), &ScramUsers::new(), "");
        match (found, expected) {
            (Ok(Step::Done { accepted, .. }), Ok(name)) => {
                assert_eq!(accepted.principal.name(), name);
            }
            (Err(refusal), Err(text)) => {
                let heard = refusal.answer.message.unwrap();
                assert!(heard.trim_start_matches(failed).starts_with(text), "{message:?}: {heard}");
            }
            (found, _) => panic!("{message:?}: {found:?}"),
        }
    }
}

#[test]
fn a_mechanism_has_to_be_open_and_chosen_first() {
    let rules = LoginRules { mechanisms: vec![Mechanism::Plain], ..LoginRules::default() };
    let rules = Arc::new(rules);
    for name in ["GSSAPI", "SCRAM-SHA-256", "plain", ""] {
        let mut login = Login::new(rules.clone());
        assert_eq!(code(&login.choose(name).unwrap_err()), ErrorCode::UnsupportedSaslMechanism);
        let after = login.choose("PLAIN").unwrap_err();
        assert_eq!(code(&after), ErrorCode::IllegalSaslState);
    }
    let early = Login::new(rules).take(b"\0ann\0tea", &ScramUsers::new(), "").unwrap_err();
    assert_eq!(code(&early), ErrorCode::IllegalSaslState);
}

#[test]
fn a_failed_reauthentication_has_its_own_error() {
    let (mechanism, principal) = (Mechanism::Scram(SHA256), Principal::user("user".to_owned()));
    let mut login = Login::again(login("PLAIN").rules, mechanism, principal);
    login.choose(mechanism.name()).unwrap();
    let heard = login.take(b"", &users(), "").unwrap_err().answer.message.unwrap();
    assert!(heard.starts_with("Authentication failed during re-authentication due to"), "{heard}");
}

fn with_token(speaks_for: &str) -> Login {
    let mut login = login("OAUTHBEARER");
    let message = format!("n,{speaks_for},\x01a=b\x01auth=bearer  x.y.z\x01\x01");
    let step = login.take(message.as_bytes(), &ScramUsers::new(), "");
    assert_eq!(step, Ok(Step::Check(BearerToken("x.y.z".to_owned()))));
    login
}

#[test]
fn a_login_with_a_token_lasts_no_longer_than_that() {
    let left = Duration::from_secs(60);
    let ann = || Some(Bearer { principal: Principal::user("ann".to_owned()), left });
    let Ok(Step::Done { accepted, .. }) = with_token("a=ann").checked(ann()) else {
        panic!("she is in");
    };
    for (limit, expected) in [(None, left), (Some(left * 2), left), (Some(left / 2), left / 2)] {
        let lifetimes = limit.map(|limit| (Mechanism::OAuthBearer, limit)).into_iter().collect();
        let rules = LoginRules { lifetimes, ..LoginRules::default() };
        assert_eq!(rules.lifetime(&accepted), Some(expected));
    }
    let refused = with_token("a=root").checked(ann()).unwrap_err();
    assert_eq!(code(&refused), ErrorCode::SaslAuthenticationFailed);
    let mut renewal = with_token("");
    renewal.earlier = Some((Mechanism::OAuthBearer, Principal::user("bob".to_owned())));
    assert!(renewal.checked(ann()).is_err());
}

#[test]
fn a_bad_token_is_reported_twice_and_gets_no_retry() {
    let mut login = with_token("");
    assert_eq!(login.checked(None), Ok(Step::Continue(bearer::INVALID.into())));
    let refused = login.take(b"n,,\x01auth=Bearer x\x01\x01", &ScramUsers::new(), "").unwrap_err();
    assert_eq!(refused.answer.message.as_deref(), Some(bearer::INVALID));
}

#[test]
fn a_message_without_one_token_is_refused() {
    for pairs in [
        "",
        "a=b|",
        "auth=Bearer x",
        "auth=Basic x|",
        "auth=Bearer |",
        "auth=Bearer x|auth=Bearer y|",
    ] {
        let message = format!("n,,|{pairs}|").replace('|', "\x01");
        let refused = login("OAUTHBEARER").take(message.as_bytes(), &ScramUsers::new(), "");
        assert_eq!(code(&refused.unwrap_err()), ErrorCode::SaslAuthenticationFailed, "{pairs}");
    }
}

/// A token that ann owns and that is valid until `expiry`.
fn tokens(expiry: i64) -> DelegationTokens {
    let [id, owner, requester] = ["id", "ann", "root"].map(str::to_owned);
    let [issued, expiry, max] = [0, expiry, 900].map(TimestampMs);
    let token = DelegationToken { id, owner, requester, renewers: Vec::new(), issued, expiry, max };
    [(token.id.clone(), Arc::new(token))].into()
}

/// Starts to authenticate at time 40 with the message `first`, and finishes at time 50 with the
/// token password derived from `secret`.
fn delegated(first: &str, secret: &str, expiry: i64) -> Result<Step, Refusal> {
    use sha2::{Digest, Sha256};
    let mut login = login("SCRAM-SHA-256");
    let key = Arc::new(TokenKey::new("key"));
    let known = KnownTokens { key, tokens: Arc::new(tokens(expiry)), now: TimestampMs(40) };
    login.offer(known.clone());
    let Step::Continue(asked) = login.take(format!("n,,{first}").as_bytes(), &users(), "b")? else {
        panic!("it is asked");
    };
    let asked = String::from_utf8(asked).unwrap();
    let salt = asked.strip_prefix("r=ab,s=").unwrap().strip_suffix(",i=4096").unwrap();
    let password = BASE64_STANDARD.encode(TokenKey::new(secret).hmac("id"));
    let salted = SHA256.salted(&password, &BASE64_STANDARD.decode(salt).unwrap(), 4096);
    let key = SHA256.keyed_hash(&salted, b"Client Key");
    let said = format!("{first},{asked},c=biws,r=ab");
    let signature = SHA256.keyed_hash(&Sha256::digest(&key), said.as_bytes());
    let proof: Vec<u8> = key.iter().zip(signature).map(|(key, byte)| key ^ byte).collect();
    login.offer(KnownTokens { now: TimestampMs(50), ..known });
    login.take(format!("c=biws,r=ab,p={}", BASE64_STANDARD.encode(proof)).as_bytes(), &users(), "")
}

#[test]
fn a_delegation_token_authenticates_as_its_owner_while_it_is_valid() {
    let first = "n=id,r=a,tokenauth=true";
    let Ok(Step::Done { accepted, .. }) = delegated(first, "key", 100) else { panic!("it is in") };
    assert_eq!(accepted.principal, Principal::delegated("ann".to_owned()));
    assert_eq!(LoginRules::default().lifetime(&accepted), Some(Duration::from_millis(50)));
    let holds = |tokens| accepted.proof.holds(&users(), &tokens);
    let later = [tokens(100), tokens(200), tokens(99), DelegationTokens::new()];
    assert_eq!(later.map(holds), [true, true, false, false]);
    for (first, secret, expiry, cause) in [
        (first, "other", 100, "wrong password"),
        (first, "key", 40, "does not exist or has expired"),
        (first, "key", 50, "expired during authentication"),
        ("n=user,r=a,tokenauth=true", "key", 100, "does not exist or has expired"),
        ("n=id,r=a", "key", 100, "does not exist or has no password"),
    ] {
        let refused = delegated(first, secret, expiry).unwrap_err();
        assert!(refused.cause.contains(cause), "{refused:?}");
    }
}

#[test]
fn the_settings_know_every_mechanism() {
    assert_eq!(Mechanism::ALL.map(Mechanism::name), gofka_core::config::SASL_MECHANISMS);
}
