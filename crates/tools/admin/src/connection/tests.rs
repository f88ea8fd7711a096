//! Tests of `--command-config` files: the resulting settings, and the errors.

use std::net::TcpListener;

use gofka_client::blocking::wait;
use gofka_client::{Tls as _, dial};
use gofka_core::config::encoding;
use openssl::asn1::Asn1Time;
use openssl::ec::{EcGroup, EcKey};
use openssl::hash::MessageDigest;
use openssl::nid::Nid;
use openssl::pkcs12::Pkcs12;
use openssl::pkey::{PKey, Private};
use openssl::ssl::{SslAcceptor, SslMethod, SslVerifyMode, SslVersion};
use openssl::x509::extension::BasicConstraints;
use openssl::x509::{X509, X509NameBuilder};

use super::*;

type Pair = (PKey<Private>, X509);

/// A key and its certificate, signed by `issuer` or self-signed.
fn pair(name: &str, issuer: Option<&Pair>) -> Pair {
    let curve = EcGroup::from_curve_name(Nid::X9_62_PRIME256V1).unwrap();
    let key = PKey::from_ec_key(EcKey::generate(&curve).unwrap()).unwrap();
    let mut subject = X509NameBuilder::new().unwrap();
    subject.append_entry_by_text("CN", name).unwrap();
    let subject = subject.build();
    let mut builder = X509::builder().unwrap();
    builder.set_version(2).unwrap();
    builder.set_subject_name(&subject).unwrap();
    builder.set_issuer_name(issuer.map_or(&subject, |(_, it)| it.subject_name())).unwrap();
    builder.set_not_before(&Asn1Time::days_from_now(0).unwrap()).unwrap();
    builder.set_not_after(&Asn1Time::days_from_now(1).unwrap()).unwrap();
    builder.set_pubkey(&key).unwrap();
    builder.append_extension(BasicConstraints::new().ca().build().unwrap()).unwrap();
    builder.sign(issuer.map_or(&key, |(key, _)| key), MessageDigest::sha256()).unwrap();
    (key, builder.build())
}

/// The certificate as a single-line property value.
fn pem(certificate: &X509) -> String {
    String::from_utf8(certificate.to_pem().unwrap()).unwrap().replace('\n', " ")
}

fn access(text: &str) -> Result<ConnectionSettings, String> {
    let mut settings = Settings::of("f", text)?;
    let access = ConnectionSettings::of(None, &mut settings)?;
    settings.unused().map_or(Ok(access), Err)
}

#[test]
fn a_file_with_a_bom_and_crlf_gives_the_same_settings() {
    let text = b"\xef\xbb\xbfbootstrap.servers=a:1\r\nsecurity.protocol=PLAINTEXT\r\n";
    let access = access(&encoding::text(text));
    assert_eq!(access.map(|it| it.servers), Ok("a:1".to_owned()));
}

#[test]
fn java_and_librdkafka_names_give_the_same_settings() {
    let (key, certificate) = pair("ann", None);
    let text = |pem: Vec<u8>| String::from_utf8(pem).unwrap();
    let trusted = text(certificate.to_pem().unwrap());
    let secret = text(key.private_key_to_pem_pkcs8().unwrap());
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str, data: &[u8]| {
        let path = dir.path().join(name);
        std::fs::write(&path, data).unwrap();
        path.display().to_string()
    };
    let mut store = Pkcs12::builder();
    let store = store.name("ann").pkey(&key).cert(&certificate).build2("store").unwrap();
    let store = file("keystore.jks", &store.to_der().unwrap());
    let java = format!(
        "bootstrap.servers=a:1,b:2\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n\
         sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n  \
         serviceName=kafka username = \"ann\" password= \"a\\\\\"b; c\";\n\
         ssl.truststore.type=PEM\nssl.truststore.certificates={}\n\
         ssl.keystore.location={store}\nssl.keystore.password=store\n\
         ssl.endpoint.identification.algorithm=\n",
        trusted.replace('\n', " \\\n")
    );
    let librdkafka = format!(
        "metadata.broker.list=a:1,b:2\nsecurity.protocol=sasl_ssl\nsasl.mechanisms=SCRAM-SHA-512\n\
         sasl.username=ann\nsasl.password=a\"b; c\nssl.ca.location={}\n\
         ssl.certificate.location={}\nssl.key.location={}\n\
         ssl.endpoint.identification.algorithm=none\n",
        file("ca.pem", trusted.as_bytes()),
        file("ann.pem", trusted.as_bytes()),
        file("ann.key", secret.as_bytes()),
    );
    for text in [java, librdkafka] {
        let access = access(&text).unwrap_or_else(|why| panic!("{why}: {text}"));
        let config = access.librdkafka();
        for (name, value) in [
            ("bootstrap.servers", "a:1,b:2"),
            ("security.protocol", "SASL_SSL"),
            ("sasl.mechanisms", "SCRAM-SHA-512"),
            ("sasl.username", "ann"),
            ("sasl.password", "a\"b; c"),
            ("ssl.endpoint.identification.algorithm", "none"),
            ("ssl.ca.pem", &trusted),
            ("ssl.certificate.pem", &trusted),
            ("ssl.key.pem", &secret),
        ] {
            assert_eq!(config.get(name), Some(&value), "{name}: {text}");
        }
    }
}

/// The stores of `gofka-tls`. Those that are used here have the key of `localhost.pem`.
const STORES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../broker/tls/fixtures");

#[test]
fn jks_and_pem_stores_give_the_same_settings() {
    let jks = access(&format!(
        "security.protocol=SSL\nssl.truststore.location={STORES}/trust.jks\n\
         ssl.keystore.location={STORES}/key.jks\nssl.keystore.password=changeit\n\
         ssl.key.password=opensesame"
    ));
    let pem = access(&format!(
        "security.protocol=SSL\nssl.truststore.location={STORES}/localhost.pem\n\
         ssl.keystore.location={STORES}/localhost.pem"
    ));
    let jks = jks.unwrap().tls.unwrap();
    let pem = pem.unwrap().tls.unwrap();
    assert_eq!(jks.property("ssl.ca.pem"), pem.property("ssl.ca.pem"));
    assert_eq!(jks.property("ssl.certificate.pem"), pem.property("ssl.certificate.pem"));
    assert!(jks.property("ssl.key.pem").is_some());
}

#[test]
fn a_jks_store_that_cannot_be_opened_names_the_password() {
    for (kind, file, password, expected) in [
        ("trust", "trust", "ssl.truststore.password=secret", "with ssl.truststore.password"),
        ("key", "key", "ssl.keystore.password=secret", "with ssl.keystore.password"),
        ("key", "key", "ssl.key.password=secret", "with ssl.key.password"),
        ("key", "key", "ssl.keystore.password=changeit", "ssl.key.password is not set"),
        ("key", "trust", "", "has no private key"),
    ] {
        let text = format!("ssl.{kind}store.location={STORES}/{file}.jks\n{password}");
        assert_refused("SSL", &text, expected);
    }
}

/// Asserts that the file is refused in one line that contains `expected` and no secret.
fn assert_refused(protocol: &str, text: &str, expected: &str) {
    let why = access(&format!("security.protocol={protocol}\n{text}")).err();
    let why = why.unwrap_or_else(|| panic!("{text}"));
    assert!(why.contains(expected) && why.lines().count() == 1, "{text}: {why}");
    assert!(!why.contains("secret"), "{why}");
}

#[test]
fn what_is_wrong_is_named_with_its_line_and_no_secret() {
    let sasl = "sasl.mechanism=PLAIN\nsasl.jaas.config";
    for (protocol, text, expected) in [
        ("TLS", "", "f, line 1: security.protocol must be PLAINTEXT, SSL"),
        (
            "PLAINTEXT",
            "sasl.pasword=secret",
            "f: these settings are ignored: sasl.pasword (line 2)",
        ),
        ("PLAINTEXT", "acks=1\nssl.ca.location=ca", "acks (line 2), ssl.ca.location (line 3)"),
        ("PLAINTEXT", "MIIEsecret\nsecret+/", "f: these settings are ignored: line 2, line 3"),
        (
            "PLAINTEXT",
            "-----BEGIN PRIVATE KEY-----\nsecret",
            "f, line 2: expected a setting but found PEM data",
        ),
        ("SASL_PLAINTEXT", "", "f: sasl.mechanism is missing"),
        ("SASL_PLAINTEXT", "sasl.mechanism=GSSAPI", "f, line 2: sasl.mechanism must be PLAIN"),
        ("SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "f: sasl.username is missing"),
        (
            "SASL_PLAINTEXT",
            &format!("{sasl}=secret"),
            "f, line 3: sasl.jaas.config must have the form",
        ),
        (
            "SASL_PLAINTEXT",
            &format!("{sasl}=PlainLoginModule required username=u password=secret=;"),
            "f, line 3: sasl.jaas.config must have the form",
        ),
        ("SASL_PLAINTEXT", &format!("{sasl}=Other required a=secret;"), "must use PlainLogin"),
        (
            "SASL_PLAINTEXT",
            &format!(
                "{sasl}=a.ScramLoginModule required username=u password=secret tokenauth=true;"
            ),
            "f, line 3: sasl.jaas.config uses tokenauth",
        ),
    ] {
        assert_refused(protocol, text, expected);
    }
}

#[test]
fn a_wrong_tls_setting_is_named_with_its_line_and_no_secret() {
    let dir = tempfile::tempdir().unwrap();
    let jks = dir.path().join("trust.jks");
    std::fs::write(&jks, [0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2]).unwrap();
    let jks = format!("ssl.truststore.location={}", jks.display());
    let ((_, certificate), (key, _)) = (pair("ann", None), pair("ann", None));
    let key = String::from_utf8(key.private_key_to_pem_pkcs8().unwrap()).unwrap();
    let not_mine = format!(
        "ssl.certificate.pem={}\nssl.key.pem={}",
        pem(&certificate),
        key.replace('\n', " ")
    );
    for (text, expected) in [
        (
            "ssl.ca.location=/nowhere",
            "f, line 2: ssl.ca.location refers to /nowhere, which cannot be read: No such",
        ),
        (
            "ssl.key.location=-----BEGIN A-----secret",
            "f, line 2: ssl.key.location must be a file path",
        ),
        ("ssl.ca.pem=secret", "f, line 2: ssl.ca.pem is not in PKCS12, JKS or PEM format"),
        (&jks, "trust.jks, which is damaged"),
        (
            &not_mine,
            "f, line 2: ssl.certificate.pem (together with the related key and certificate \
             settings) contains a private key that does not match",
        ),
        ("ssl.key.pem=-----BEGIN A-----secret-----END A-----", "contains no readable certificate"),
    ] {
        assert_refused("SSL", text, expected);
    }
}

/// The handshake result for a client with these settings and a localhost broker presenting `pair`.
fn handshake((key, certificate): &Pair, requires_certificate: bool, text: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let mut broker = SslAcceptor::mozilla_intermediate_v5(SslMethod::tls()).unwrap();
    broker.set_private_key(key).unwrap();
    broker.set_certificate(certificate).unwrap();
    if requires_certificate {
        broker.set_verify(SslVerifyMode::PEER | SslVerifyMode::FAIL_IF_NO_PEER_CERT);
        // Later TLS versions report the failure only after the handshake.
        broker.set_max_proto_version(Some(SslVersion::TLS1_2)).unwrap();
    }
    let broker = broker.build();
    let served = std::thread::spawn(move || drop(broker.accept(listener.accept().unwrap().0)));
    let tls = access(&format!("security.protocol=SSL\n{text}")).map(|access| access.tls.unwrap());
    let stream = wait(dial(&address.to_string())).unwrap();
    let address = format!("localhost:{}", address.port());
    let done = tls.and_then(|tls| wait(tls.connect(stream, &address)).map_err(|it| it.to_string()));
    served.join().unwrap();
    done.err().unwrap_or_else(|| "trusted".to_owned())
}

#[test]
fn a_certificate_needs_the_host_name_and_a_chain_to_the_root_ca() {
    let root = pair("root", None);
    let issuer = pair("issuer", Some(&root));
    let [here, elsewhere] = ["localhost", "elsewhere"].map(|name| pair(name, Some(&issuer)));
    let ca_file = format!("ssl.ca.pem={} {}", pem(&issuer.1), pem(&root.1));
    let damaged = "-----BEGIN CERTIFICATE----- AAAA -----END CERTIFICATE-----";
    let damaged = ca_file.replacen('=', &format!("={damaged} "), 1);
    let any_host = format!("{ca_file}\nssl.endpoint.identification.algorithm=");
    let anybody = "enable.ssl.certificate.verification=false";
    for (pair, requires_certificate, text, expected) in [
        (&here, false, &*ca_file, "trusted"),
        (&here, false, &damaged, "trusted"),
        (&here, false, &format!("ssl.ca.pem={}", pem(&issuer.1)), "up to the root"),
        (&elsewhere, false, &ca_file, "is for another host"),
        (&elsewhere, false, &any_host, "trusted"),
        (&elsewhere, false, anybody, "trusted"),
        (&here, true, &ca_file, "require a client certificate"),
        (&elsewhere, true, anybody, "require a client certificate"),
    ] {
        let setting = handshake(pair, requires_certificate, text);
        assert!(
            setting == expected || expected != "trusted" && setting.contains(expected),
            "{setting}"
        );
    }
}
