//! Tests of SASL over loopback: the responses, and that no client is served before it
//! authenticates.

use gofka_auth::sasl::{LoginRules, Mechanism};

use super::*;

const HANDSHAKE: i16 = 17;
const AUTHENTICATE: i16 = 36;

/// Runs `test` against a server that knows `ann` by the password `tea`.
fn with_login<F: Future<Output = ()>>(test: impl FnOnce(std::net::SocketAddr, Arc<Broker>) -> F) {
    with_rules(only_ann(), test);
}

fn only_ann() -> LoginRules {
    let plain_users = [("ann".to_owned(), "tea".to_owned())].into_iter().collect();
    LoginRules { mechanisms: vec![Mechanism::Plain], plain_users, ..Default::default() }
}

/// Runs `test` against a server with these rules.
pub(super) fn with_rules<F: Future<Output = ()>>(
    rules: LoginRules,
    test: impl FnOnce(std::net::SocketAddr, Arc<Broker>) -> F,
) {
    with_options(rules, NetOptions::default(), test);
}

fn with_options<F: Future<Output = ()>>(
    rules: LoginRules,
    options: NetOptions,
    test: impl FnOnce(std::net::SocketAddr, Arc<Broker>) -> F,
) {
    let protection = Protection { login: Some(Arc::new(rules)), ..Protection::default() };
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(async {
        let server = protected_server(protection, options, find).await;
        let limit = Duration::from_secs(60);
        let test = test(server.address, server.broker.clone());
        tokio::time::timeout(limit, test).await.expect("the test ends by itself");
        server.listeners.stop(Duration::ZERO).await;
    });
}

/// Whether `count` PLAIN authentications with this result were counted.
fn has_counted(broker: &Broker, result: &str, count: u32) -> bool {
    let line = format!("logins_total{{result=\"{result}\",mechanism=\"PLAIN\"}} {count}\n");
    broker.metrics.prometheus_text().contains(&line)
}

pub(super) fn handshake(version: i16, mechanism: &str) -> Vec<u8> {
    let length = (mechanism.len() as i16).to_be_bytes();
    frame(HANDSHAKE, version, 1, "c", &[&length[..], mechanism.as_bytes()].concat())
}

pub(super) fn authenticate(says: &[u8]) -> Vec<u8> {
    frame(AUTHENTICATE, 0, 2, "c", &sized(says))
}

pub(super) fn sized(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as i32).to_be_bytes()[..], bytes].concat()
}

pub(super) async fn ask(stream: &mut TcpStream, request: &[u8]) -> Vec<u8> {
    stream.write_all(request).await.unwrap();
    reply(stream).await.1
}

#[test]
fn a_client_is_known_after_its_login() {
    with_login(|address, broker| async move {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let versions = ask(&mut stream, &frame(18, 0, 0, "c", &[])).await;
        assert!(versions.starts_with(&[0, 0]), "it may ask for that first");
        let chosen = ask(&mut stream, &handshake(1, "PLAIN")).await;
        assert_eq!(chosen, b"\0\0\0\0\0\x01\0\x05PLAIN");
        let done = ask(&mut stream, &authenticate(b"\0ann\0tea")).await;
        assert_eq!(done, [0; 8]);
        assert!(has_counted(&broker, "accepted", 1) && has_counted(&broker, "refused", 0));
        assert_eq!(ask(&mut stream, &heartbeat(3, "who")).await, b"User:ann");
        let again = ask(&mut stream, &handshake(1, "PLAIN")).await;
        assert!(again.starts_with(&[0, 34]), "ILLEGAL_SASL_STATE");
    });
}

#[test]
fn older_clients_log_in_without_headers() {
    with_login(|address, _| async move {
        let mut stream = TcpStream::connect(address).await.unwrap();
        ask(&mut stream, &handshake(0, "PLAIN")).await;
        stream.write_all(&sized(b"\0ann\0tea")).await.unwrap();
        assert_eq!(stream.read_i32().await.unwrap(), 0, "PLAIN has nothing to answer");
        assert_eq!(ask(&mut stream, &heartbeat(3, "who")).await, b"User:ann");
    });
}

#[test]
fn a_failed_authentication_gets_a_reason_and_is_closed() {
    with_login(|address, broker| async move {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let refused = ask(&mut stream, &handshake(1, "GSSAPI")).await;
        assert_eq!(refused, b"\0\x21\0\0\0\x01\0\x05PLAIN", "UNSUPPORTED_SASL_MECHANISM");
        assert!(is_closed(&mut stream).await);

        // The second one is larger than what is received at once.
        for password in ["coffee".to_owned(), "a".repeat(100_000)] {
            let mut stream = TcpStream::connect(address).await.unwrap();
            ask(&mut stream, &handshake(1, "PLAIN")).await;
            let says = format!("\0ann\0{password}");
            let refused = ask(&mut stream, &authenticate(says.as_bytes())).await;
            assert!(refused.starts_with(&[0, 58]), "SASL_AUTHENTICATION_FAILED");
            let text = b"Authentication failed: Invalid username or password";
            assert!(refused.windows(text.len()).any(|part| part == text));
            assert!(is_closed(&mut stream).await);
        }

        assert!(has_counted(&broker, "accepted", 0) && has_counted(&broker, "refused", 2));

        let early = [heartbeat(1, "who"), authenticate(b"\0ann\0tea"), sized(&[]), sized(&[0; 9])];
        for request in early.into_iter().chain([(1i32 << 20).to_be_bytes().to_vec()]) {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(&request).await.unwrap();
            let mut heard = Vec::new();
            let _ = stream.read_to_end(&mut heard).await;
            assert!(!heard.windows(4).any(|part| part == b"User"), "{request:?}: {heard:?}");
        }
    });
}

#[test]
fn connections_that_stall_keep_no_other_machine_out() {
    // Four connections may be authenticating at once, two per address.
    let limits = ConnectionLimits { total_max: 16, ..ConnectionLimits::default() };
    with_options(only_ann(), NetOptions { limits, ..NetOptions::default() }, async |address, _| {
        let begin_from = async |host: u8| {
            let socket = tokio::net::TcpSocket::new_v4().unwrap();
            socket.bind(([127, 0, 0, host], 0).into()).unwrap();
            let mut stream = socket.connect(address).await.unwrap();
            ask(&mut stream, &handshake(1, "PLAIN")).await;
            stream
        };
        let mut stalled = Vec::new();
        for host in [2, 2, 3, 4] {
            stalled.push(begin_from(host).await);
        }
        let mut users = Vec::new();
        for _ in 0..5 {
            let mut stream = begin_from(5).await;
            assert_eq!(ask(&mut stream, &authenticate(b"\0ann\0tea")).await, [0; 8]);
            assert_eq!(ask(&mut stream, &heartbeat(3, "who")).await, b"User:ann");
            users.push(stream);
        }
        assert!(is_closed(&mut stalled[0]).await, "the oldest of the address with most");
        for stream in &mut stalled[1..] {
            assert_eq!(ask(stream, &authenticate(b"\0ann\0tea")).await, [0; 8]);
        }
    });
}
