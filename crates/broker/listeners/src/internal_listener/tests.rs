//! Tests the internal listener with members and with other callers.

use std::net::TcpListener as StdListener;
use std::time::Duration;

use futures_util::FutureExt;
use gofka_assembly::Served;
use gofka_cluster::internal::{Calls, ClusterSecret, Destination, frame};
use gofka_core::ids::Uuid;
use gofka_core::time::TimestampMs;
use gofka_node::clock::Clock;
use gofka_node::quorum_runtime::QuorumRuntime;
use gofka_node::security::trust::certificates::PrivateKey;
use gofka_node::security::trust::keyring::{Credentials, Keyring};
use gofka_raft::image::trust::{Encryption, TrustPolicy};
use gofka_raft::{Handshake, PeerApi, PeerError, RpcServer};
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::InternalServer;

const LIMIT: Duration = Duration::from_secs(60);

fn serve(directory: u128) -> (InternalServer, String) {
    serve_with(ClusterSecret::default(), directory)
}

fn serve_with(secret: ClusterSecret, directory: u128) -> (InternalServer, String) {
    let listener = StdListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let rpc_server = RpcServer::new(Uuid::from_u128(directory));
    let served = Served::new(rpc_server, Keyring::default());
    (
        InternalServer::start(listener, secret, served, Clock::start(), &QuorumRuntime::current())
            .unwrap(),
        address,
    )
}

async fn greet(calls: &Calls, address: &str) -> Result<Handshake, PeerError> {
    let message = gofka_raft::message(Uuid::nil(), &());
    let answer = calls.call(address, (PeerApi::Greet as i16, 0), &message, LIMIT).await?;
    gofka_raft::read_answer(&answer)
}

#[tokio::test]
async fn a_node_is_known_by_its_directory_before_it_is_a_member() {
    let (server, address) = serve(7);
    let calls = Calls::default();
    for _ in 0..3 {
        let handshake = greet(&calls, &address).await.unwrap();
        assert_eq!((handshake.directory, handshake.place), (Uuid::from_u128(7), None));
    }
    server.stop().await;
    assert_eq!(greet(&calls, &address).await, Err(PeerError::Gone));
}

#[tokio::test]
async fn a_request_for_a_member_is_not_sent_to_another_node_at_its_address() {
    let (server, address) = serve(7);
    let calls = Calls::default();
    for directory in [8, 7, 8, 7] {
        let destination = Destination { address: &address, directory: Uuid::from_u128(directory) };
        let response = calls.call_member(destination, (PeerApi::Time as i16, 0), &[], LIMIT).await;
        assert_eq!(response.is_ok(), directory == 7, "{response:?}");
    }
    server.stop().await;
}

#[test]
fn the_quorum_is_served_while_the_runtime_of_requests_stands_still() {
    let runtime = |mut builder: tokio::runtime::Builder| builder.enable_all().build().unwrap();
    // Nothing drives this one.
    let requests = runtime(tokio::runtime::Builder::new_current_thread());
    let quorum = runtime(tokio::runtime::Builder::new_multi_thread());
    let listener = StdListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let served = Served::new(RpcServer::new(Uuid::from_u128(7)), Keyring::default());
    let (secret, own) =
        (ClusterSecret::default(), QuorumRuntime::new(quorum.handle(), requests.handle()));
    let entered = requests.enter();
    let _server = InternalServer::start(listener, secret, served, Clock::start(), &own).unwrap();
    drop(entered);
    let handshake = quorum.block_on(greet(&Calls::default(), &address)).unwrap();
    assert_eq!(handshake.directory, Uuid::from_u128(7));
}

#[tokio::test]
async fn a_call_reaches_a_restarted_node() {
    let (server, address) = serve(7);
    let calls = Calls::default();
    greet(&calls, &address).await.unwrap();
    server.stop().await;
    let listener = StdListener::bind(&address).unwrap();
    listener.set_nonblocking(true).unwrap();
    let served = Served::new(RpcServer::new(Uuid::from_u128(8)), Keyring::default());
    let server = InternalServer::start(
        listener,
        ClusterSecret::default(),
        served,
        Clock::start(),
        &QuorumRuntime::current(),
    )
    .unwrap();
    assert_eq!(greet(&calls, &address).await.unwrap().directory, Uuid::from_u128(8));
    server.stop().await;
}

#[tokio::test]
async fn a_caller_that_is_not_a_member_is_refused() {
    let (server, address) = serve(7);
    let metadata = b"\0\0\0\x0c\0\x03\0\0\0\0\0\x01\0\x02ab";
    for bytes in [&metadata[..], b"GET / HTTP/1.1\r\n\r\n", b"\0\0\0\x02ab", &[0xff; 40]] {
        let mut client = TcpStream::connect(&address).await.unwrap();
        client.write_all(bytes).await.unwrap();
        let mut answer = Vec::new();
        // A reset is as good as an end.
        let _ = client.read_to_end(&mut answer).await;
        assert!(answer.is_empty(), "{bytes:?}");
    }
    server.stop().await;
}

#[tokio::test]
async fn members_know_each_other_by_the_secret() {
    let (server, address) = serve_with(ClusterSecret::new("heron"), 7);
    assert!(greet(&Calls::new(ClusterSecret::new("heron")), &address).await.is_ok());
    for other in ["", "Heron", "heron "] {
        let calls = Calls::new(ClusterSecret::new(other));
        assert_eq!(greet(&calls, &address).await, Err(PeerError::Stranger), "{other:?}");
    }
    server.stop().await;
}

#[tokio::test]
async fn two_secrets_count_while_one_changes() {
    let changing = |previous| ClusterSecret::new("egret").with_previous(previous);
    let knows = async |callers: ClusterSecret, own: ClusterSecret| {
        let (server, address) = serve_with(own, 7);
        let greeted = greet(&Calls::new(callers), &address).await;
        server.stop().await;
        assert!(matches!(greeted, Ok(_) | Err(PeerError::Stranger)), "{greeted:?}");
        greeted.is_ok()
    };
    for (other, previous, expected) in [
        (ClusterSecret::new("heron"), "heron", true),
        (ClusterSecret::new("egret"), "heron", true),
        (changing("heron"), "heron", true),
        (ClusterSecret::default(), "none", true),
        (ClusterSecret::default(), "heron", false),
        (ClusterSecret::default(), "", false),
        (ClusterSecret::new("stork"), "heron", false),
        (ClusterSecret::new("heron").with_previous("egret"), "", true),
    ] {
        let own = || changing(previous);
        assert_eq!(knows(other.clone(), own()).await, expected, "{previous} is called");
        assert_eq!(knows(own(), other).await, expected, "{previous} calls");
    }
}

/// Releases up to commit 9071e25 read one proof.
#[tokio::test]
async fn an_earlier_release_is_proven_the_secret_that_it_has() {
    let (server, address) = serve_with(ClusterSecret::new("egret").with_previous("heron"), 7);
    let mut client = TcpStream::connect(&address).await.unwrap();
    client.write_all(&frame::request(21_000, 0, 0, &[1; 16])).await.unwrap();
    let answer = frame::read_reply(&client, 0).await.unwrap();
    let (number, proof) = answer.split_at(16);
    let mut hash = Hmac::<Sha256>::new_from_slice(b"heron").unwrap();
    hash.update(&[b"answers", &[1; 16][..], number].concat());
    assert!(hash.verify_slice(proof).is_ok());
    server.stop().await;
}

#[tokio::test]
async fn a_caller_without_the_secret_is_refused() {
    let (server, address) = serve(7);
    let mut client = TcpStream::connect(&address).await.unwrap();
    let mut said = frame::request(21_000, 0, 0, &[1; 16]);
    said.extend(frame::request(21_001, 0, 0, &[0; 32]));
    said.extend(frame::request(
        PeerApi::Greet as i16,
        0,
        1,
        &gofka_raft::message(Uuid::nil(), &()),
    ));
    client.write_all(&said).await.unwrap();
    let mut answer = Vec::new();
    // A reset is as good as an end.
    let _ = client.read_to_end(&mut answer).await;
    assert_eq!(answer.len(), 8 + 16 + 32, "a number and a proof, and no greeting");
    server.stop().await;
}

/// A node whose certificate of `signer` has ended long ago.
fn certified(dir: &tempfile::TempDir, name: &str, signer: &(PrivateKey, TrustPolicy)) -> Keyring {
    let (key, policy) = signer;
    let keyring = Keyring::open(&dir.path().join(name), false).unwrap();
    let subject = keyring.make_key().unwrap().subject(Uuid::nil(), Vec::new());
    let authority = &policy.signer.as_ref().unwrap().fingerprint;
    let certificate = key.certify(authority, &subject, 0, TimestampMs(0)).unwrap();
    keyring.install(Credentials::new(certificate, policy)).unwrap();
    Keyring::open(&dir.path().join(name), true).unwrap()
}

fn authority() -> (PrivateKey, TrustPolicy) {
    let key = PrivateKey::generate();
    let (signer, encryption) = (Some(key.authority(TimestampMs(0))), Encryption::Required);
    (key, TrustPolicy { signer, encryption, ..TrustPolicy::default() })
}

#[tokio::test]
async fn with_tls_a_member_needs_an_unrevoked_certificate() {
    let (dir, own) = (tempfile::tempdir().unwrap(), authority());
    let [called, caller] = ["called", "caller"].map(|name| certified(&dir, name, &own));
    let listener = StdListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let served = Served::new(RpcServer::new(Uuid::from_u128(7)), called.clone());
    let server = InternalServer::start(
        listener,
        ClusterSecret::default(),
        served,
        Clock::start(),
        &QuorumRuntime::current(),
    );
    let member = Calls::default().with_keyring(caller.clone());
    for _ in 0..2 {
        assert_eq!(greet(&member, &address).await.unwrap().directory, Uuid::from_u128(7));
    }
    let signer = &own.1.signer.as_ref().unwrap().fingerprint;
    called.keep_authority_key(signer.clone(), PrivateKey::generate()).unwrap();
    assert!(member.authority_key(&address, signer).await.is_err(), "it is no voter");
    assert_eq!(greet(&Calls::default(), &address).await, Err(PeerError::Encrypted));

    // It trusts this cluster, and has the certificate of another one.
    let mut other = authority();
    other.1.next.clone_from(&own.1.signer);
    let foreign = Calls::default().with_keyring(certified(&dir, "foreign", &other));
    assert!(matches!(greet(&foreign, &address).await, Err(PeerError::Unreachable(_))));

    let mut credentials = called.tls().unwrap().credentials.clone();
    credentials.revoked.insert(caller.key().unwrap().fingerprint());
    called.install(credentials).unwrap();
    let refused = greet(&member, &address).await.unwrap_err().to_string();
    assert!(refused.contains("has been unregistered"), "also on an open connection: {refused}");
    server.unwrap().stop().await;
}

#[tokio::test]
async fn only_a_caller_with_the_secret_can_report_a_missing_member() {
    for (secret, is_reported) in [("heron", true), ("egret", false)] {
        let listener = StdListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let rpc_server = RpcServer::new(Uuid::from_u128(7));
        let dir = tempfile::tempdir().unwrap();
        // Its certificate is of its own new cluster, which still accepts plain text.
        let mut own = authority();
        own.1.encryption = Encryption::Accepted;
        let served = Served::new(rpc_server.clone(), certified(&dir, "called", &own));
        let server = InternalServer::start(
            listener,
            ClusterSecret::new("heron"),
            served,
            Clock::start(),
            &QuorumRuntime::current(),
        );
        let keyring = certified(&dir, "caller", &authority());
        let member = Calls::new(ClusterSecret::new(secret)).with_keyring(keyring);
        assert!(greet(&member, &address).await.is_err());
        if is_reported {
            tokio::time::timeout(LIMIT, rpc_server.sought()).await.unwrap();
        }
        server.unwrap().stop().await;
        assert_eq!(rpc_server.sought().now_or_never(), None);
    }
}
