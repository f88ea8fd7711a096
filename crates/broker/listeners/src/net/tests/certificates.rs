//! Tests of rejected certificates and their log messages.

use gofka_node::security::trust::certificates::to_pem;
use gofka_node::transport::handshake_threads::HandshakeThreads;
use gofka_node::transport::tls::{Handshake, HandshakeError, TlsStream};
use gofka_tls::listener::TlsConfig;
use gofka_tls::settings::{ClientAuth, StorePlace, TlsSettings};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    date_time_ymd,
};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ClientConnection, RootCertStore};

use super::*;

/// A certificate, and the key that it is presented with.
type Shown = (rcgen::Certificate, KeyPair);
type Change = fn(&mut CertificateParams);

const AS_IT_IS: Change = |_| {};
const ENDED: Change = |it| it.not_after = date_time_ymd(2001, 2, 3);
const SIGNS: Change = |it| it.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);

struct Authority {
    certificate: rcgen::Certificate,
    issuer: Issuer<'static, KeyPair>,
}

fn wanted(name: &str, change: Change) -> (CertificateParams, KeyPair) {
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    change(&mut params);
    (params, KeyPair::generate().unwrap())
}

fn self_signed(change: Change) -> Shown {
    let (params, key) = wanted("ann", change);
    (params.self_signed(&key).unwrap(), key)
}

impl Authority {
    fn new(name: &str) -> Self {
        let (params, key) = wanted(name, SIGNS);
        Self { certificate: params.self_signed(&key).unwrap(), issuer: Issuer::new(params, key) }
    }

    fn sign(&self, change: Change) -> Shown {
        let (params, key) = wanted("localhost", change);
        (params.signed_by(&key, &self.issuer).unwrap(), key)
    }

    /// The handshake result of a listener that presents `own`. Both sides trust only this CA.
    async fn handshake(&self, own: &Shown, client: &Shown) -> Result<(), HandshakeError> {
        let identity =
            to_pem("PRIVATE KEY", &own.1.serialize_der()) + &to_pem("CERTIFICATE", own.0.der());
        let of = |text| TlsSettings::with_identity("", StorePlace::Setting(text));
        let trusted = of(to_pem("CERTIFICATE", self.certificate.der()));
        let listener = TlsConfig::new(&TlsSettings {
            trusted: Some(trusted.identity),
            client_auth: ClientAuth::Required,
            ..of(identity)
        });
        let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let dialled = TcpStream::connect(socket.local_addr().unwrap()).await.unwrap();
        let (accepted, listener) = (socket.accept().await.unwrap().0, listener.unwrap());
        // The client's socket stays open, or its alert could be lost.
        let kept = socket2::SockRef::from(&dialled).try_clone().unwrap();
        let client = TlsStream::agree(dialled, self.client(client).into());
        let threads = HandshakeThreads::new();
        let server =
            Handshake::accept(&accepted, &listener, &threads, threads.admit().await.unwrap());
        let (verdict, _) = tokio::join!(server, client);
        drop(kept);
        verdict.map(drop)
    }

    fn client(&self, (certificate, key): &Shown) -> ClientConnection {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let key = provider.key_provider.load_private_key(key).unwrap();
        // This does not check that the key matches the certificate.
        let shown = CertifiedKey::new(vec![certificate.der().clone()], key);
        let mut trusted = RootCertStore::empty();
        trusted.add(CertificateDer::clone(self.certificate.der())).unwrap();
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(trusted)
            .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(shown)));
        ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap()
    }
}

#[tokio::test]
async fn each_refusal_of_a_clients_certificate_has_its_cause_and_the_next_step() {
    let tea = Authority::new("tea");
    let own = tea.sign(AS_IT_IS);
    tea.handshake(&own, &tea.sign(AS_IT_IS)).await.unwrap();
    let early: Change = |it| it.not_before = date_time_ymd(4001, 2, 3);
    let of_server: Change = |it| it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let stolen = (tea.sign(AS_IT_IS).0, KeyPair::generate().unwrap());
    let store = "ssl.truststore.location";
    for (shown, cause, next) in [
        (tea.sign(ENDED), "expired at 2001-02-03T00:00:00Z", "clock is ahead"),
        (tea.sign(early), "not valid before 4001-02-03T00:00:00Z", "clock of this machine"),
        (Authority::new("coffee").sign(AS_IT_IS), "a CA that is not trusted", store),
        (Authority::new("tea").sign(AS_IT_IS), "not signed with the key of the trusted CA", store),
        (stolen, "not have the certificate's private key", store),
        (self_signed(AS_IT_IS), "self-signed", store),
        (self_signed(SIGNS), "self-signed", store),
        (tea.sign(of_server), "not meant for clients", "clientAuth"),
    ] {
        let refused = tea.handshake(&own, &shown).await.unwrap_err();
        let line = refused.to_string();
        assert!(refused.is_failed_login() && line.contains(cause) && line.contains(next), "{line}");
    }
}

#[tokio::test]
async fn a_client_that_rejects_the_brokers_certificate_is_reported() {
    let tea = Authority::new("tea");
    for (own, expected) in [
        (tea.sign(ENDED), "the client's clock is wrong"),
        (Authority::new("coffee").sign(AS_IT_IS), "must trust the CA that signed"),
    ] {
        let line = tea.handshake(&own, &tea.sign(AS_IT_IS)).await.unwrap_err().to_string();
        assert!(line.contains(expected), "{line}");
    }
}
