//! Stores written by other programs, in `fixtures/`. All but `chain.p12` contain the key or the
//! certificate of `localhost.pem`. Their password is `changeit`, and the password of the key in
//! `key.jks` is `opensesame`.
//!
//! OpenSSL 3.0 created `openssl3.p12` (`pkcs12 -export`) and `encrypted.pem` (`pkcs8 -topk8`).
//! keytool 17 derived the others from that store with `-importkeystore`: `java8.p12` with
//! `-J-Dkeystore.pkcs12.legacy`, and `trust.*` with `-importcert`. `two.p12` has the key twice. In
//! `chain.p12` the root comes before the certificate that it signed. Nothing in `open.p12` is
//! encrypted (`pkcs12 -export -nokeys -certpbe NONE`). `quick.p12` and `quick_old.p12` hash their
//! password once and have no MAC (`-iter 1 -nomac`, with `-legacy` and its ciphers), so that the
//! fuzz targets in `fuzz/` reach their contents.

use crate::name::subject;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::sign::CertifiedKey;

use super::*;

const PASSWORD: &str = "changeit";
const KEY_PASSWORD: &str = "opensesame";
const GUESSED: &str = "guessed";

fn store(name: &str, password: &str, key_password: &str) -> StoreSettings {
    let given = |setting: &str, text: &str| Password {
        setting: setting.to_owned(),
        text: (!text.is_empty()).then(|| text.to_owned()),
    };
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/").to_owned() + name;
    StoreSettings {
        setting: "ssl.keystore.location".to_owned(),
        place: StorePlace::File(path.into()),
        format: Some(("ssl.keystore.type".to_owned(), "PKCS12".to_owned())),
        password: given("ssl.keystore.password", password),
        key_password: given("ssl.key.password", key_password),
    }
}

fn localhost() -> CertificateDer<'static> {
    CertificateDer::from_pem_slice(include_bytes!("../../fixtures/localhost.pem")).unwrap()
}

fn names(certificates: &[CertificateDer<'_>]) -> Vec<String> {
    certificates.iter().map(|certificate| subject(certificate).unwrap()).collect()
}

#[test]
fn a_key_is_found_in_what_java_and_openssl_write() {
    for (name, password, key_password) in [
        ("localhost.pem", "", ""),
        ("encrypted.pem", "", PASSWORD),
        ("openssl3.p12", PASSWORD, ""),
        ("java17.p12", PASSWORD, ""),
        ("java8.p12", PASSWORD, PASSWORD),
        ("quick.p12", PASSWORD, ""),
        ("quick_old.p12", PASSWORD, ""),
        ("key.jks", PASSWORD, KEY_PASSWORD),
    ] {
        let (mut keys, certificates) = identities(&store(name, password, key_password)).unwrap();
        assert_eq!(certificates, [localhost()], "{name}");
        let key = keys.pop().unwrap();
        let both = CertifiedKey::from_der(certificates, key, &aws_lc_rs::default_provider());
        assert_eq!(both.and_then(|both| both.keys_match()), Ok(()), "{name}");
    }
}

#[test]
fn all_keys_of_a_store_are_found() {
    let (keys, certificates) = identities(&store("two.p12", PASSWORD, "")).unwrap();
    assert!(keys.len() == 2 && certificates.contains(&localhost()));
}

#[test]
fn a_chain_is_returned_in_signing_order() {
    let (_, certificates) = identities(&store("chain.p12", PASSWORD, "")).unwrap();
    assert_eq!(names(&certificates), ["CN=localhost", "CN=signer", "CN=root"]);
}

#[test]
fn a_trust_store_has_certificates_alone_or_beside_keys() {
    for (name, password) in [
        ("localhost.pem", ""),
        ("trust.p12", PASSWORD),
        ("open.p12", PASSWORD),
        ("open.p12", ""),
        ("trust.jks", PASSWORD),
        ("trust.jks", ""),
        ("java8.p12", PASSWORD),
        ("key.jks", PASSWORD),
    ] {
        assert_eq!(trusted(&store(name, password, "")).unwrap(), [localhost()], "{name}");
    }
    // The issuers are not marked as trusted, so they may not sign client certificates.
    let own = trusted(&store("chain.p12", PASSWORD, "")).unwrap();
    assert_eq!(names(&own), ["CN=localhost"]);
}

#[test]
fn errors_of_unusable_stores_contain_no_passwords() {
    let closed = "has a private key that is password-protected, but ssl.key.password is not set";
    for (name, password, key_password, expected) in [
        ("gone.p12", PASSWORD, "", "gone.p12: No such file or directory"),
        ("../Cargo.toml", PASSWORD, "", "which is not in PKCS12, JKS or PEM format"),
        ("java17.p12", GUESSED, "", "which cannot be opened with ssl.keystore.password."),
        ("open.p12", GUESSED, "", "which cannot be opened with ssl.keystore.password."),
        (
            "java8.p12",
            "",
            "",
            "is password-protected, but ssl.keystore.password is not set (PKCS12)",
        ),
        ("key.jks", GUESSED, "", "is damaged (JKS, but ssl.keystore.type is PKCS12)"),
        ("key.jks", PASSWORD, "", closed),
        ("encrypted.pem", "", "", closed),
        (
            "encrypted.pem",
            "",
            GUESSED,
            "has a private key that cannot be opened with ssl.key.password",
        ),
        ("trust.p12", PASSWORD, "", "which has no private key"),
    ] {
        let said = identities(&store(name, password, key_password)).unwrap_err();
        assert!(said.starts_with("ssl.keystore.location refers to /"), "{said}");
        assert!(said.contains(expected), "{name}: {said}");
        assert!(![PASSWORD, GUESSED].iter().any(|secret| said.contains(secret)), "{said}");
    }
}

#[test]
fn a_store_without_lengths_is_not_taken_for_a_damaged_one() {
    let store = [der::SEQUENCE, der::INDEFINITE_LENGTH, der::INTEGER, 1, 3, 0, 0];
    assert_eq!(pkcs12::read(&store, Some(PASSWORD)).err(), Some(Problem::Unknown));
}

#[test]
fn a_store_that_is_cut_is_damaged() {
    let [p12, jks]: [&[u8]; 2] =
        [include_bytes!("../../fixtures/java17.p12"), include_bytes!("../../fixtures/key.jks")];
    let password = Some(PASSWORD);
    for end in 0..p12.len() {
        assert_eq!(pkcs12::read(&p12[..end], password).err(), Some(Problem::Damaged), "{end}");
    }
    for end in 0..jks.len() {
        assert_eq!(jks::read(&jks[..end], None).err(), Some(Problem::Damaged), "{end}");
    }
}

#[test]
fn a_store_that_asks_for_hours_of_hashing_is_refused_at_once() {
    let mut store = include_bytes!("../../fixtures/openssl3.p12").to_vec();
    // The store ends with an eight-byte salt and the iteration count.
    let end = store.len() - 14;
    assert_eq!(store[end..end + 2], [der::OCTETS, 8]);
    store.truncate(end);
    store.extend([der::OCTETS, 5, 1, 2, 3, 4, 5, der::INTEGER, 5, 0, 0x80, 0, 0, 0]);
    assert_eq!(pkcs12::read(&store, Some(PASSWORD)).err(), Some(Problem::Unknown));
}

#[test]
fn the_parts_of_a_store_share_a_limit_of_hashing() {
    let million = [der::INTEGER, 3, 0x0f, 0x42, 0x40];
    let mut left = encrypted::ROUNDS_MAX;
    for is_allowed in [true, true, false] {
        let rounds = encrypted::rounds(&mut &million[..], &mut left);
        assert_eq!(rounds.is_ok(), is_allowed, "{left} are left");
    }
}

#[test]
fn a_file_is_read_up_to_a_limit() {
    let place = StorePlace::File("/dev/zero".into());
    let said = identities(&StoreSettings { place, ..store("", "", "") }).unwrap_err();
    assert!(said.ends_with("which is larger than 16 MiB"), "{said}");
}

#[test]
fn certificates_are_not_kept_once_more_for_each_of_many_keys() {
    let part = |kind: &str| format!("-----BEGIN {kind}-----\nAAAA\n-----END {kind}-----\n");
    let text = (part("PRIVATE KEY") + &part("CERTIFICATE")).repeat(10_000);
    let place = StorePlace::Setting(text);
    let said = identities(&StoreSettings { place, ..store("", "", "") }).unwrap_err();
    assert!(said.contains("has 10000 private keys"), "{said}");
}
