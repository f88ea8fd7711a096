//! Tests of TLS over loopback: clients get the same responses as over plaintext, and are identified
//! by their certificates.

use std::io::{Read, Write};
use std::net::SocketAddr;

use gofka_config::{Inputs, Role, ServerConfig};
use gofka_tls::listener::TlsConfig;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use super::*;

/// A key with a self-signed certificate for localhost, which expires in 2120.
const PEM: &[u8] = include_bytes!("../../../../tls/fixtures/localhost.pem");
const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tls/fixtures/localhost.pem");

fn protection(client_auth: &str, mapping: &str) -> Protection {
    let flags = [
        ("listeners", "SSL://localhost:1"),
        ("ssl.keystore.location", FILE),
        ("ssl.truststore.location", FILE),
        ("ssl.client.auth", client_auth),
        ("ssl.principal.mapping.rules", mapping),
    ];
    let flags = flags.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
    let config = ServerConfig::load(&inputs).unwrap();
    let tls = Some(TlsConfig::new(&config.tls["SSL"]).unwrap());
    Protection { tls, ..Protection::default() }
}

/// Runs `client` against a server that speaks TLS, and stops the server.
fn with_tls(client_auth: &str, client: impl FnOnce(SocketAddr) + Send + 'static) {
    with_protection(protection(client_auth, "DEFAULT"), client);
}

fn with_protection(protection: Protection, client: impl FnOnce(SocketAddr) + Send + 'static) {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(async {
        let server = protected_server(protection, NetOptions::default(), find).await;
        let address = server.address;
        let client = tokio::task::spawn_blocking(move || client(address));
        let ended = tokio::time::timeout(Duration::from_secs(60), client).await;
        ended.expect("the test ends by itself").expect("the client is content");
        server.listeners.stop(Duration::ZERO).await;
        assert_eq!(server.broker.metrics.active_connections.get(), 0);
    });
}

type Client = StreamOwned<ClientConnection, std::net::TcpStream>;

/// A client that trusts the server, and presents the same certificate if it `has_one`.
fn connect(address: SocketAddr, has_one: bool) -> Client {
    let certificate = CertificateDer::from_pem_slice(PEM).unwrap();
    let mut trusted = RootCertStore::empty();
    trusted.add(certificate.clone()).unwrap();
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(trusted);
    let config = if has_one {
        let key = PrivateKeyDer::from_pem_slice(PEM).unwrap();
        config.with_client_auth_cert(vec![certificate], key).unwrap()
    } else {
        config.with_no_client_auth()
    };
    let name = "localhost".try_into().unwrap();
    let client = ClientConnection::new(Arc::new(config), name).unwrap();
    StreamOwned::new(client, std::net::TcpStream::connect(address).unwrap())
}

fn answer(stream: &mut impl Read) -> (i32, Vec<u8>) {
    let mut size = [0; 4];
    stream.read_exact(&mut size).unwrap();
    let mut bytes = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut bytes).unwrap();
    let body = bytes.split_off(4);
    (i32::from_be_bytes(bytes.try_into().unwrap()), body)
}

#[test]
fn requests_and_answers_of_any_size_pass() {
    with_tls("none", |address| {
        let mut client = connect(address, false);
        for size in [0, 5_000, 16_384, 70_000, 3 << 20] {
            client.write_all(&produce(size)).unwrap();
            assert_eq!(answer(&mut client).1, (27 + size as u32).to_be_bytes());
        }
        let asked: Vec<u8> =
            (0..60).flat_map(|id| heartbeat(id, ["now", "file"][id as usize % 2])).collect();
        client.write_all(&asked).unwrap();
        for id in 0..60 {
            let expected = if id % 2 == 0 { b"now".to_vec() } else { file_content() };
            assert!(answer(&mut client) == (id, expected), "{id}");
        }
    });
}

#[test]
fn a_large_request_is_answered_wherever_its_sender_has_paused() {
    const SIZE: usize = 900 << 10;
    with_tls("none", |address| {
        let [mut client, mut other] = [(); 2].map(|()| connect(address, false));
        let request = produce(SIZE);
        for left in [1, 16, 33, 34, 35, 96, 112, 113, 114, 400].map(|kib| kib << 10) {
            let (first, last) = request.split_at(request.len() - left);
            for part in [first, &last[..left - 1], &last[left - 1..]] {
                client.write_all(part).unwrap();
                // The server has time to read that.
                other.write_all(&produce(SIZE)).unwrap();
                answer(&mut other);
            }
            assert_eq!(answer(&mut client).1, (27 + SIZE as u32).to_be_bytes(), "{left}");
        }
    });
}

#[test]
fn the_principal_is_the_name_in_the_client_certificate() {
    with_tls("requested", |address| {
        for (has_one, name) in [(true, "User:CN=localhost"), (false, "User:ANONYMOUS")] {
            let mut client = connect(address, has_one);
            client.write_all(&heartbeat(1, "who")).unwrap();
            assert_eq!(answer(&mut client), (1, name.as_bytes().to_vec()));
        }
    });
}

#[test]
fn rules_give_a_certificate_another_name_or_none() {
    for (mapping, name) in
        [("RULE:^CN=(.*)$/$1/U", Some("User:LOCALHOST")), ("RULE:^O=(.*)$/$1/", None)]
    {
        with_protection(protection("required", mapping), move |address| {
            let mut client = connect(address, true);
            // A rejected client may get the error only when it reads.
            let _ = client.write_all(&heartbeat(1, "who"));
            match name {
                Some(name) => assert_eq!(answer(&mut client), (1, name.as_bytes().to_vec())),
                None => assert!(client.read_exact(&mut [0]).is_err()),
            }
        });
    }
}

#[test]
fn a_client_without_certificate_or_tls_gets_no_response() {
    with_tls("required", |address| {
        let mut client = connect(address, false);
        // The client may get the error only when it reads.
        let _ = client.write_all(&heartbeat(1, "who"));
        assert!(client.read_exact(&mut [0]).is_err());
        let mut plain = std::net::TcpStream::connect(address).unwrap();
        plain.write_all(&heartbeat(1, "who")).unwrap();
        let mut heard = Vec::new();
        // Closed with an alert (21), which may be lost where the server had more to read.
        let _ = plain.read_to_end(&mut heard);
        assert!(heard.first().is_none_or(|first| *first == 21), "{heard:?}");
    });
}
