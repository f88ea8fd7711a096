//! Tests of session expiry and re-authentication.

use gofka_auth::sasl::{LoginRules, Mechanism};

use super::login::{ask, authenticate, handshake, sized, with_rules};
use super::*;

const ANN: &[u8] = b"\0ann\0tea";
const HOUR: Duration = Duration::from_secs(3600);

fn rules(lifetime: Duration) -> LoginRules {
    let users = ["ann", "bob"].map(|name| (name.to_owned(), "tea".to_owned()));
    LoginRules {
        mechanisms: Mechanism::ALL.to_vec(),
        plain_users: users.into_iter().collect(),
        lifetimes: [(Mechanism::Plain, lifetime)].into(),
    }
}

/// Authenticates with PLAIN and returns the session lifetime in milliseconds.
async fn log_in(stream: &mut TcpStream) -> i64 {
    assert!(ask(stream, &handshake(1, "PLAIN")).await.starts_with(&[0, 0]));
    let answer = ask(stream, &frame(36, 1, 2, "c", &sized(ANN))).await;
    assert!(answer.starts_with(&[0, 0]), "{answer:?}");
    i64::from_be_bytes(*answer.last_chunk().unwrap())
}

async fn logged_in(address: std::net::SocketAddr) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    log_in(&mut stream).await;
    stream
}

#[test]
fn a_login_is_renewed_in_the_order_of_the_requests() {
    with_rules(rules(HOUR), |address, broker| async move {
        let mut stream = TcpStream::connect(address).await.unwrap();
        assert_eq!(log_in(&mut stream).await, 3_600_000);
        let renewal = [handshake(1, "PLAIN"), authenticate(ANN)].concat();
        let all = [heartbeat(7, "yield"), renewal, handshake(1, "PLAIN"), heartbeat(8, "who")];
        stream.write_all(&all.concat()).await.unwrap();
        assert_eq!(reply(&mut stream).await, (7, b"yield".to_vec()));
        for id in [1, 2] {
            let (answered, body) = reply(&mut stream).await;
            assert!(answered == id && body.starts_with(&[0, 0]), "{answered}: {body:?}");
        }
        assert!(reply(&mut stream).await.1.starts_with(&[0, 34]), "not twice in a second");
        assert_eq!(reply(&mut stream).await, (8, b"User:ann".to_vec()));
        let counted = "logins_total{result=\"renewed\",mechanism=\"PLAIN\"} 1\n";
        assert!(broker.metrics.prometheus_text().contains(counted));
    });
}

#[test]
fn an_expired_session_allows_only_reauthentication() {
    with_rules(rules(Duration::from_millis(1)), |address, _| async move {
        let mut idle = logged_in(address).await;
        let mut busy = logged_in(address).await;
        let mut answer = [0; 8 + b"User:ann".len()];
        let who = heartbeat(3, "who");
        while busy.write_all(&who).await.is_ok() && busy.read_exact(&mut answer).await.is_ok() {}
        assert_eq!(log_in(&mut idle).await, 1, "its login has ended even earlier");
    });
}

#[test]
fn reauthentication_cannot_change_the_principal() {
    with_rules(rules(HOUR), |address, _| async move {
        for (mechanism, says, heard) in [
            ("PLAIN", &b"\0bob\0tea"[..], "Cannot change principals"),
            ("PLAIN", b"\0ann\0coffee", "Invalid username or password"),
            ("SCRAM-SHA-256", b"n,,n=ann,r=a", "for re-authentication of mechanism 'PLAIN'"),
        ] {
            let mut stream = logged_in(address).await;
            ask(&mut stream, &handshake(1, mechanism)).await;
            let refused = ask(&mut stream, &authenticate(says)).await;
            assert!(refused.starts_with(&[0, 58]), "SASL_AUTHENTICATION_FAILED");
            assert!(String::from_utf8_lossy(&refused).contains(heard), "{heard}");
            assert!(is_closed(&mut stream).await);
        }
        let mut stream = logged_in(address).await;
        ask(&mut stream, &handshake(1, "PLAIN")).await;
        stream.write_all(&heartbeat(3, "who")).await.unwrap();
        assert!(is_closed(&mut stream).await, "nothing is served in the midst of a login");
    });
}
