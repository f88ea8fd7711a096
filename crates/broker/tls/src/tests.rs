//! Which certificates a trust store accepts. `compat-tests/tests/security/certificate_kinds.rs`
//! adds the kinds that only OpenSSL can create, and compares with Apache Kafka.

use std::sync::Arc;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, CustomExtension, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose, NameConstraints, date_time_ymd,
};
use rustls::CertificateError as Error;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;

use super::certificate::{is_for_host, names_issuer, validity};
use super::*;

type Change = fn(&mut CertificateParams);

const NOW: UnixTime = UnixTime::since_unix_epoch(Duration::from_secs(1_800_000_000));
const HOST: &str = "login.example.org";

const NO_EXTENSIONS: Change = |_| {};
const NO_CA: Change = |it| it.is_ca = IsCa::ExplicitNoCa;
const CA: Change = |it| it.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
const LAST_CA: Change = |it| it.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
const CANNOT_SIGN: Change = |it| it.key_usages = vec![KeyUsagePurpose::DigitalSignature];
const EXPIRED: Change = |it| it.not_after = date_time_ymd(2001, 2, 3);
const ANY_USAGE: Change = |it| it.extended_key_usages = vec![ExtendedKeyUsagePurpose::Any];
const CODE_SIGNING: Change =
    |it| it.extended_key_usages = vec![ExtendedKeyUsagePurpose::CodeSigning];
/// The policy 1.2.3.
const POLICY: Change = |it| critical(it, &[2, 5, 29, 32], &[0x30, 6, 0x30, 4, 6, 2, 0x2a, 3]);
const EXPLICIT_POLICY: Change = |it| critical(it, &[2, 5, 29, 36], &[0x30, 3, 0x80, 1, 0]);
const UNKNOWN: Change = |it| critical(it, &[1, 2, 3], &[5, 0]);
const ONLY_EXAMPLE_COM: Change = |it| {
    let permitted_subtrees = vec![GeneralSubtree::DnsName("example.com".to_owned())];
    it.name_constraints = Some(NameConstraints { permitted_subtrees, excluded_subtrees: vec![] });
};
const NO_DNS_NAME: Change = |it| it.subject_alt_names.clear();

fn critical(params: &mut CertificateParams, id: &[u64], content: &[u8]) {
    let mut extension = CustomExtension::from_oid_content(id, content.to_vec());
    extension.set_criticality(true);
    params.custom_extensions.push(extension);
}

struct TestCertificate {
    der: CertificateDer<'static>,
    issuer: Issuer<'static, KeyPair>,
}

fn make(name: &str, changes: &[Change], by: Option<&TestCertificate>) -> TestCertificate {
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    for change in changes {
        change(&mut params);
    }
    let key = KeyPair::generate().unwrap();
    let signed = match by {
        Some(by) => params.signed_by(&key, &by.issuer),
        None => params.self_signed(&key),
    };
    TestCertificate { der: signed.unwrap().der().clone(), issuer: Issuer::new(params, key) }
}

fn store(trusted: &TestCertificate) -> TrustStore {
    TrustStore::new(vec![trusted.der.clone()], Arc::new(aws_lc_rs::default_provider())).0
}

/// The error for `chain` as a client, which must be the same for it as a server.
fn error(trusted: &TestCertificate, chain: &[&TestCertificate]) -> Option<String> {
    let rest: Vec<_> = chain[1..].iter().map(|it| it.der.clone()).collect();
    let (own, host) = (&chain[0].der, HOST.try_into().unwrap());
    let client = ClientVerifier::new(store(trusted), true).verify_client_cert(own, &rest, NOW);
    let server = ServerVerifier(store(trusted)).verify_server_cert(own, &rest, &host, &[], NOW);
    let [client, server] = [client.err(), server.err()].map(|it| it.map(|it| format!("{it:?}")));
    assert_eq!(client, server);
    client
}

fn assert_rejected(trusted: &TestCertificate, chain: &[&TestCertificate], expected: &str) {
    let error = error(trusted, chain).unwrap_or_default();
    assert!(error.contains(expected), "{expected}: {error}");
}

#[test]
fn a_pinned_certificate_is_trusted_as_itself_and_not_as_a_ca() {
    let ca = make("ca", &[CA], None);
    for changes in [&[NO_EXTENSIONS][..], &[NO_CA], &[CA, CANNOT_SIGN]] {
        for issuer in [None, Some(&ca)] {
            let pinned = make(HOST, changes, issuer);
            assert_eq!(error(&pinned, &[&pinned]), None);
            let forged = make(HOST, &[], Some(&pinned));
            assert_rejected(&pinned, &[&forged], "IssuerIsNoCa");
            assert_rejected(&pinned, &[&forged, &pinned], "IssuerIsNoCa");
            assert!(error(&pinned, &[&make(HOST, changes, issuer)]).is_some());
        }
    }
    let expired = make(HOST, &[EXPIRED], None);
    assert_rejected(&expired, &[&expired], "Expired");
}

#[test]
fn chains_that_java_accepts_are_accepted() {
    for quirk in [NO_EXTENSIONS, ANY_USAGE, POLICY, CA] {
        let root = make("root", &[CA, quirk], None);
        let middle = make("middle", &[CA, quirk], Some(&root));
        let own = make(HOST, &[quirk], Some(&middle));
        assert_eq!(error(&root, &[&own, &middle]), None);
        assert_eq!(error(&root, &[&own, &root, &middle]), None);
        assert_eq!(error(&middle, &[&own]), None);
        assert_rejected(&root, &[&own], "UnknownIssuer");
    }
    let self_signed = make(HOST, &[CA], None);
    assert_eq!(error(&self_signed, &[&self_signed]), None);
}

#[test]
fn a_tolerated_extension_does_not_excuse_another_defect() {
    let root = make("root", &[CA], None);
    for quirk in [NO_EXTENSIONS, ANY_USAGE, POLICY, CA] {
        for (of_middle, of_own, expected) in [
            (&[NO_CA][..], NO_EXTENSIONS, "IssuerIsNoCa"),
            (&[], NO_EXTENSIONS, "IssuerIsNoCa"),
            (&[CA, EXPIRED], NO_EXTENSIONS, "Expired"),
            (&[CA], EXPIRED, "Expired"),
            (&[CA], CODE_SIGNING, "InvalidPurpose"),
            (&[CA, CODE_SIGNING], NO_EXTENSIONS, "InvalidPurpose"),
            (&[CA], UNKNOWN, "1.2.3"),
            (&[CA, EXPLICIT_POLICY], NO_EXTENSIONS, "2.5.29.36"),
            (&[CA, ONLY_EXAMPLE_COM], NO_EXTENSIONS, "NameConstraints"),
        ] {
            let middle = make("middle", of_middle, Some(&root));
            let own = make(HOST, &[quirk, of_own], Some(&middle));
            assert_rejected(&root, &[&own, &middle], expected);
        }
        let last = make("last", &[LAST_CA], Some(&root));
        let below = make("below", &[CA], Some(&last));
        let own = make(HOST, &[quirk], Some(&below));
        assert_rejected(&root, &[&own, &below, &last], "ChainTooLong");
        let impostor = make("root", &[CA], None);
        assert_rejected(
            &root,
            &[&make(HOST, &[quirk], Some(&impostor)), &impostor],
            "BadSignature",
        );
    }
}

#[test]
fn cas_that_sign_each_other_end_the_search() {
    let first = make("loop", &[CA], None);
    let mut chain = vec![make("loop", &[CA], Some(&first))];
    for _ in 0..8 {
        chain.push(make("loop", &[CA], Some(&first)));
    }
    let own = make(HOST, &[], Some(&first));
    let chain: Vec<&TestCertificate> = [&own, &first].into_iter().chain(&chain).collect();
    assert!(error(&make("root", &[CA], None), &chain).is_some());
}

#[test]
fn a_common_name_does_not_escape_name_constraints() {
    let verify = |ca: &TestCertificate, host: &'static str| {
        let (own, host) = (make(HOST, &[NO_DNS_NAME], Some(ca)), host.try_into().unwrap());
        ServerVerifier(store(ca)).verify_server_cert(&own.der, &[], &host, &[], NOW).err()
    };
    assert_eq!(verify(&make("ca", &[CA], None), HOST), None);
    assert_eq!(verify(&make("ca", &[CA], None), "other"), Some(Error::NotValidForName.into()));
    assert!(verify(&make("ca", &[CA, ONLY_EXAMPLE_COM], None), HOST).is_some());
}

#[test]
fn hosts_match_by_name_wildcard_or_address() {
    for (name, host, expected) in [
        ("a.example.org", "A.Example.org.", true),
        ("*.example.org", "a.example.org", true),
        ("*.example.org", "a.b.example.org", false),
        ("*.example.org", "example.org", false),
        ("*.org", "example.org", false),
        ("::1", "0::1", true),
        ("10.0.0.1", "10.0.0.2", false),
    ] {
        assert_eq!(is_for_host(&make(name, &[], None).der, host), expected, "{name} {host}");
    }
}

#[test]
fn fields_are_read_only_from_a_whole_certificate() {
    let ca = make("ca", &[CA], None);
    let own = make("ann", &[], Some(&ca)).der;
    assert_eq!(validity(&own).unwrap(), ["1975-01-01T00:00:00Z", "4096-01-01T00:00:00Z"]);
    assert!(names_issuer(&own, &ca.der) && !names_issuer(&ca.der, &own));
    assert_eq!(name::subject(&own).as_deref(), Some("CN=ann"));
    for end in 0..own.len() {
        assert_eq!(name::subject(&own[..end]), None, "cut at {end}");
    }
}
