//! Any bytes as a key store, and as a trust store: they are used, or refused without a password in
//! the reason.
//!
//! The first byte tells which passwords are given. With one, a store that has a sum of the whole is
//! refused after any change, before more of it is read; so most seeds have none, or no password.

use std::path::Path;

use gofka_auth::principal_mapping::PrincipalMapping;
use gofka_tls::listener::TlsConfig;
use gofka_tls::settings::{ClientAuth, Password, StorePlace, StoreSettings, TlsSettings};

/// The passwords of stores and of keys, and the bits that give them.
const OF_STORE: (u8, &str) = (1, "changeit");
const OF_KEY: (u8, &str) = (2, "opensesame");

pub(crate) fn seeds() -> impl Iterator<Item = Vec<u8>> {
    let stores: [(u8, &[u8]); 8] = [
        (1, include_bytes!("../../crates/broker/tls/fixtures/quick.p12")),
        (1, include_bytes!("../../crates/broker/tls/fixtures/quick_old.p12")),
        (1, include_bytes!("../../crates/broker/tls/fixtures/openssl3.p12")),
        (0, include_bytes!("../../crates/broker/tls/fixtures/open.p12")),
        (2, include_bytes!("../../crates/broker/tls/fixtures/key.jks")),
        (0, include_bytes!("../../crates/broker/tls/fixtures/trust.jks")),
        (1, include_bytes!("../../crates/broker/tls/fixtures/encrypted.pem")),
        (0, include_bytes!("../../crates/broker/tls/fixtures/localhost.pem")),
    ];
    stores.into_iter().map(|(passwords, store)| [&[passwords], store].concat())
}

/// One input.
pub(crate) fn run(dir: &Path, data: &[u8]) {
    let [passwords, store @ ..] = data else { return };
    let file = dir.join("store");
    std::fs::write(&file, store).expect("the folder takes files");
    let password = |(bit, text): (u8, &str)| Password {
        setting: "a.setting".to_owned(),
        text: (*passwords & bit != 0).then(|| text.to_owned()),
    };
    let store = StoreSettings {
        setting: "ssl.keystore.location".to_owned(),
        place: StorePlace::File(file),
        format: None,
        password: password(OF_STORE),
        key_password: password(OF_KEY),
    };
    // A trust store is read first, and may be refused where the key would not be.
    for trusted in [None, Some(store.clone())] {
        let settings = TlsSettings {
            identity: store.clone(),
            trusted,
            client_auth: ClientAuth::Required,
            principal_mapping: PrincipalMapping::default(),
            versions: Vec::new(),
            suites: Vec::new(),
        };
        if let Err(why) = TlsConfig::new(&settings) {
            assert!(![OF_STORE, OF_KEY].iter().any(|(_, secret)| why.contains(secret)), "{why}");
        }
    }
}
