//! Tests of accepted and rejected tokens, and of keys that are published later.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::{KeyPair as RsaKeyPair, KeySize};
use aws_lc_rs::signature::{self, EcdsaKeyPair, Ed25519KeyPair, KeyPair};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use gofka_config::{ClaimRules, KeyServerTls, KeySource, OAuthSettings};
use gofka_core::time::TimestampMs;
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::*;
use crate::clock::Clock;

const NOW: TimestampMs = TimestampMs(1_000_000);

fn text(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

fn rules() -> ClaimRules {
    ClaimRules {
        issuer: Some("login".to_owned()),
        audiences: vec!["tea".to_owned(), "coffee".to_owned()],
        subject: "sub".to_owned(),
        scope: "scope".to_owned(),
        skew: Duration::from_secs(30),
    }
}

/// Good claims, with these `changes`.
fn claims(changes: &Value) -> Value {
    let mut all = json!({ "iss": "login", "aud": "tea", "sub": "ann", "iat": 900, "exp": 1060 });
    all.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    all
}

fn token(header: &Value, claims: &Value, sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let signed = format!("{}.{}", text(header.to_string()), text(claims.to_string()));
    format!("{signed}.{}", text(sign(signed.as_bytes())))
}

fn set(keys: &[Value]) -> KeySet {
    KeySet::parse(json!({ "keys": keys }).to_string().as_bytes()).unwrap()
}

/// The key with this number, which is its id, too.
fn pair(number: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[number; 32]).unwrap()
}

fn public(number: u8) -> Value {
    let x = text(pair(number).public_key());
    json!({ "kty": "OKP", "crv": "Ed25519", "kid": number.to_string(), "x": x })
}

fn signed_as(header: &Value, number: u8, claims: &Value) -> String {
    token(header, claims, |bytes| pair(number).sign(bytes).as_ref().to_vec())
}

fn signed(number: u8, changes: &Value) -> String {
    signed_as(&json!({ "alg": "EdDSA", "kid": number.to_string() }), number, &claims(changes))
}

#[test]
fn a_token_holds_as_long_as_it_says() {
    for (changes, seconds) in [
        (json!({}), 60.0),
        (json!({ "exp": 1000.5, "nbf": 1030 }), 0.5),
        (json!({ "exp": 990 }), 20.0),
        (json!({ "aud": ["water", "coffee"], "scope": ["a", "b"] }), 60.0),
    ] {
        let bearer = check(&signed(1, &changes), &set(&[public(1)]), &rules(), NOW).unwrap();
        assert_eq!(bearer.principal.name(), "ann");
        assert_eq!(bearer.left, Duration::from_secs_f64(seconds), "{changes}");
    }
    let others =
        ClaimRules { issuer: None, audiences: Vec::new(), subject: "azp".to_owned(), ..rules() };
    let token = signed(1, &json!({ "iss": null, "aud": "water", "azp": "till" }));
    assert_eq!(check(&token, &set(&[public(1)]), &others, NOW).unwrap().principal.name(), "till");
}

#[test]
fn what_is_wrong_with_a_token_is_named() {
    let good = claims(&json!({}));
    let with = |changes: Value| signed(1, &changes);
    let with_header = |header: Value, key| signed_as(&header, key, &good);
    for (token, expected) in [
        (with(json!({ "exp": 970 })), "has expired"),
        (with(json!({ "exp": -1e300 })), "has expired"),
        (with(json!({ "exp": "1060" })), "no exp claim"),
        (with(json!({ "iat": null })), "no iat claim"),
        (with(json!({ "nbf": 1031 })), "is not valid yet"),
        (with(json!({ "iss": "other" })), "the token's iss claim is \"other\""),
        (with(json!({ "iss": null })), "no iss claim"),
        (with(json!({ "aud": ["water"] })), "not match sasl.oauthbearer.expected.audience"),
        (with(json!({ "aud": null })), "no aud claim"),
        (with(json!({ "sub": " " })), "no sub claim"),
        (with(json!({ "sub": 7 })), "no sub claim"),
        (with(json!({ "scope": "" })), "scope claim is empty"),
        (signed(2, &json!({})), "(\"2\") is not in the key set"),
        (with_header(json!({ "alg": "EdDSA" }), 2), "signing key is not in the key set"),
        (with_header(json!({ "alg": "EdDSA", "kid": "1" }), 2), "signature does not match"),
        (with_header(json!({ "alg": "HS256", "kid": "1" }), 1), "is for EdDSA"),
        (with_header(json!({ "alg": "EdDSA", "crit": ["b64"] }), 1), "unsupported extension"),
        (token(&json!({ "alg": "none" }), &good, |_| Vec::new()), "not a signed JWT"),
        (signed_as(&json!({ "alg": "EdDSA" }), 1, &json!([])), "not a signed JWT"),
        ("opaque".to_owned(), "not a signed JWT"),
    ] {
        let invalid = check(&token, &set(&[public(1)]), &rules(), NOW).unwrap_err();
        assert!(invalid.why.contains(expected), "{expected}: {invalid:?}");
        assert_eq!(invalid.lacks_key, expected.contains("not in the key set"), "{invalid:?}");
    }
}

#[test]
fn an_rsa_key_signs_with_the_algorithm_that_it_names_or_else_with_any() {
    let pair = RsaKeyPair::generate(KeySize::Rsa2048).unwrap();
    let numbers = signature::RsaPublicKeyComponents::<Vec<u8>>::from(pair.public_key());
    // Java writes a leading zero.
    let (n, e) = (text([&[0], &numbers.n[..]].concat()), text(numbers.e));
    let all: [(&str, &'static dyn signature::RsaEncoding); 6] = [
        ("RS256", &signature::RSA_PKCS1_SHA256),
        ("RS384", &signature::RSA_PKCS1_SHA384),
        ("RS512", &signature::RSA_PKCS1_SHA512),
        ("PS256", &signature::RSA_PSS_SHA256),
        ("PS384", &signature::RSA_PSS_SHA384),
        ("PS512", &signature::RSA_PSS_SHA512),
    ];
    for (name, encoding) in all {
        let token = token(&json!({ "alg": name }), &claims(&json!({})), |bytes| {
            let mut signature = vec![0; pair.public_modulus_len()];
            pair.sign(encoding, &SystemRandom::new(), bytes, &mut signature).unwrap();
            signature
        });
        for of_key in all.map(|(name, _)| Some(name)).into_iter().chain([None]) {
            let keys = set(&[json!({ "kty": "RSA", "alg": of_key, "n": n, "e": e })]);
            let is_taken = check(&token, &keys, &rules(), NOW).is_ok();
            assert_eq!(is_taken, of_key.is_none_or(|it| it == name), "{name} {of_key:?}");
        }
    }
}

#[test]
fn a_curve_has_one_algorithm() {
    for (name, curve, algorithm) in [
        ("ES256", "P-256", &signature::ECDSA_P256_SHA256_FIXED_SIGNING),
        ("ES384", "P-384", &signature::ECDSA_P384_SHA384_FIXED_SIGNING),
        ("ES512", "P-521", &signature::ECDSA_P521_SHA512_FIXED_SIGNING),
    ] {
        let pair = EcdsaKeyPair::generate(algorithm).unwrap();
        let point = &pair.public_key().as_ref()[1..];
        let (x, y) = point.split_at(point.len() / 2);
        let keys = set(&[json!({ "kty": "EC", "crv": curve, "x": text(x), "y": text(y) })]);
        let sign = |bytes: &[u8]| pair.sign(&SystemRandom::new(), bytes).unwrap().as_ref().to_vec();
        let token = token(&json!({ "alg": name }), &claims(&json!({})), sign);
        assert!(check(&token, &keys, &rules(), NOW).is_ok(), "{name}");
    }
}

#[test]
fn keys_that_are_not_for_signatures_are_left_out() {
    let mut for_encryption = public(2);
    for_encryption["use"] = "enc".into();
    let secret = json!({ "kty": "oct", "kid": "3", "k": "dGVh" });
    assert_eq!(set(&[public(1), for_encryption, secret, json!(4)]).ids(), ["1"]);
    let many = json!({ "keys": vec![public(1); 101] }).to_string();
    for json in ["", "[]", "{\"issuer\":\"a\"}", &many] {
        assert!(KeySet::parse(json.as_bytes()).is_err(), "{json}");
    }
}

fn provider(keys: KeySource) -> Result<Provider, String> {
    let hour = Duration::from_secs(3600);
    Provider::new(OAuthSettings {
        keys,
        tls: KeyServerTls::default(),
        refresh: hour,
        backoff: [hour; 2],
        claims: rules(),
    })
}

/// Whether a token signed by the key with this number is accepted.
async fn judged(provider: &Provider, number: u8) -> Result<(), String> {
    provider.judge(&signed(number, &json!({ "exp": 1e11 })), Clock::start()).await.map(drop)
}

#[tokio::test]
async fn unknown_keys_are_fetched_once_for_all_who_wait_and_known_ones_outlast_the_server() {
    let (served, fetches) =
        (Arc::new(Mutex::new(json!([public(1)]))), Arc::new(AtomicUsize::new(0)));
    let (keys, count) = (served.clone(), fetches.clone());
    let page = axum::routing::get(move || {
        count.fetch_add(1, SeqCst);
        std::future::ready(json!({ "keys": *keys.lock() }).to_string())
    });
    let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let uri = format!("http://{}/keys", socket.local_addr().unwrap()).parse().unwrap();
    let provider = provider(KeySource::Web(uri)).unwrap();
    let test = async {
        assert_eq!(judged(&provider, 1).await, Ok(()));
        *served.lock() = json!([public(2)]);
        let all = futures_util::future::join_all((2..50).map(|key| judged(&provider, key))).await;
        assert!(all[0].is_ok() && all[1..].iter().all(Result::is_err));
        assert!(fetches.load(SeqCst) <= 3, "{fetches:?}");
        *served.lock() = Value::Null;
        let why = judged(&provider, 1).await.unwrap_err();
        assert!(why.ends_with("cannot be fetched: the key set has no array named keys"), "{why}");
        assert_eq!(judged(&provider, 2).await, Ok(()));
    };
    tokio::select! {
        () = test => {}
        () = provider.follow() => unreachable!("it goes on"),
        _ = axum::serve(socket, axum::Router::new().route("/keys", page)).into_future() => {}
    }
}

#[tokio::test]
async fn redirects_are_followed_and_responses_have_a_limit() {
    use axum::response::Redirect;
    use axum::routing::get;
    let keys = json!({ "keys": [public(1)] }).to_string();
    let pages = axum::Router::new()
        .route("/keys", get(move || std::future::ready(keys.clone())))
        .route("/moved", get(async || Redirect::permanent("/keys")))
        .route("/loop", get(async || Redirect::temporary("/loop")))
        .route("/large", get(async || " ".repeat(2 << 20)));
    let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    let test = async {
        for (path, expected) in [
            ("moved", "Ed25519"),
            ("loop", "more than 10 times"),
            ("large", "larger than 1 MiB"),
            ("gone?key=s3cret", "status 404"),
        ] {
            let url = format!("http://{address}/{path}").parse().unwrap();
            let client = fetch::client(&url, &KeyServerTls::default()).unwrap();
            let body = fetch::get(&client, &url).await.map(|it| String::from_utf8(it).unwrap());
            let text = body.unwrap_or_else(|why| why);
            assert!(text.contains(expected) && !text.contains("s3cret"), "{path}: {text}");
        }
    };
    tokio::select! {
        () = test => {}
        _ = axum::serve(socket, pages).into_future() => unreachable!("it serves until the end"),
    }
}

#[tokio::test]
async fn a_file_has_to_be_there_at_the_start() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("keys.json");
    assert!(provider(KeySource::File(path.clone())).unwrap_err().contains("keys.json"));
    std::fs::write(&path, json!({ "keys": [public(1)] }).to_string()).unwrap();
    assert_eq!(judged(&provider(KeySource::File(path)).unwrap(), 1).await, Ok(()));
}
