//! Tests that connections close when their password is changed or deleted.

use gofka_auth::sasl::{LoginRules, Mechanism, ScramCredential, ScramMechanism};
use gofka_raft::UserChange;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};

use super::login::{ask, authenticate, handshake, with_rules};
use super::*;

const SHA256: ScramMechanism = ScramMechanism::Sha256;

fn rules() -> LoginRules {
    LoginRules { mechanisms: vec![Mechanism::Scram(SHA256)], ..LoginRules::default() }
}

/// Sets an already hashed password for `user`, or deletes it.
async fn set(broker: &Broker, user: &str, mechanism: ScramMechanism, salted: Option<&str>) {
    let keep = |text: &str| ScramCredential::new(mechanism, text.as_bytes(), b"s".to_vec(), 4096);
    let change = UserChange { user: user.to_owned(), mechanism, credential: salted.map(keep) };
    assert_eq!(broker.controller.alter_users(vec![change]).await, [Ok(())]);
}

fn keyed(key: &[u8], bytes: &[u8]) -> Vec<u8> {
    let hash = Hmac::<Sha256>::new_from_slice(key).unwrap();
    hash.chain_update(bytes).finalize().into_bytes().to_vec()
}

/// A connection in the middle of authentication, and the request that completes it.
async fn begin(address: std::net::SocketAddr, user: &str, salted: &str) -> (TcpStream, Vec<u8>) {
    use base64::prelude::{BASE64_STANDARD, Engine};
    let mut stream = TcpStream::connect(address).await.unwrap();
    ask(&mut stream, &handshake(1, SHA256.name())).await;
    let first = format!("n={user},r=a");
    let asked = ask(&mut stream, &authenticate(format!("n,,{first}").as_bytes())).await;
    let asked = String::from_utf8(asked[8..].to_vec()).unwrap();
    let last = format!("c=biws,{}", asked.split(',').next().unwrap());
    let key = keyed(salted.as_bytes(), b"Client Key");
    let signature = keyed(&Sha256::digest(&key), format!("{first},{asked},{last}").as_bytes());
    let proof: Vec<u8> = key.iter().zip(signature).map(|(key, byte)| key ^ byte).collect();
    (stream, authenticate(format!("{last},p={}", BASE64_STANDARD.encode(proof)).as_bytes()))
}

async fn log_in(address: std::net::SocketAddr, user: &str, salted: &str) -> TcpStream {
    let (mut stream, last) = begin(address, user, salted).await;
    assert!(ask(&mut stream, &last).await.starts_with(&[0, 0]));
    assert!(is_served(&mut stream).await);
    stream
}

async fn is_served(stream: &mut TcpStream) -> bool {
    ask(stream, &heartbeat(3, "who")).await.starts_with(b"User:")
}

#[test]
fn a_connection_ends_with_its_password_and_with_no_other() {
    with_rules(rules(), |address, broker| async move {
        set(&broker, "ann", SHA256, Some("tea")).await;
        set(&broker, "bob", SHA256, Some("tea")).await;
        let mut idle = log_in(address, "ann", "tea").await;
        let mut waiting = log_in(address, "ann", "tea").await;
        waiting.write_all(&heartbeat(4, "wait")).await.unwrap();
        let mut bob = log_in(address, "bob", "tea").await;

        set(&broker, "bob", ScramMechanism::Sha512, Some("coffee")).await;
        set(&broker, "ann", SHA256, Some("coffee")).await;
        assert!(is_closed(&mut idle).await && is_closed(&mut waiting).await);
        assert!(is_served(&mut bob).await);

        let mut ann = log_in(address, "ann", "coffee").await;
        set(&broker, "bob", SHA256, None).await;
        assert!(is_closed(&mut bob).await);
        assert!(is_served(&mut ann).await);
    });
}

#[test]
fn a_login_that_began_before_the_change_is_of_no_use() {
    with_rules(rules(), |address, broker| async move {
        set(&broker, "ann", SHA256, Some("tea")).await;
        let (mut stream, last) = begin(address, "ann", "tea").await;
        set(&broker, "ann", SHA256, None).await;
        ask(&mut stream, &last).await;
        assert!(is_closed(&mut stream).await);
    });
}
