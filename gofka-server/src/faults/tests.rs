//! The tables of `gofka-faults` against the APIs of this broker.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use gofka_api::TABLE;
use gofka_faults::{KafkaRelease, errors_of};
use gofka_node::transport::MemoryBudget;
use gofka_requests::{ConnectionInfo, ListenerInfo, ListenerKind, RequestContext};
use gofka_wire::grammar::sample_body;

use super::inspected::Failure;
use super::intercept::inspect;

#[test]
fn the_current_release_has_the_versions_of_the_api_table() {
    for api in TABLE.iter().map(|entry| entry.api) {
        assert_eq!(
            KafkaRelease::CURRENT.highest_version(api.api_key()),
            Some(api.highest()),
            "{api:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_can_be_encoded_in_every_version_of_every_api_that_has_errors() {
    let directory = tempfile::tempdir().unwrap();
    let broker = gofka_assembly::broker_for_tests(directory.path()).await;
    let address = SocketAddr::from(([127, 0, 0, 1], 1));
    let listener = ListenerInfo { name: "PLAINTEXT".to_owned(), kind: ListenerKind::Client };
    let connection = Arc::new(ConnectionInfo::new(1, address, address, Arc::new(listener)));
    for api in TABLE.iter().map(|entry| entry.api) {
        let Some(&code) = errors_of(api.api_key()).first() else { continue };
        for (version, seed) in (api.lowest()..=api.highest()).flat_map(|it| [(it, 1), (it, 2)]) {
            let body = Bytes::from(sample_body(api.key(), version, seed));
            let request = inspect(api.api_key(), version, body).unwrap().expect("it has errors");
            let mut items: BTreeSet<_> = request.items().into_iter().collect();
            items.pop_last();
            if let Some(rest) = request.without(&items, version) {
                let rest = inspect(api.api_key(), version, rest).unwrap().unwrap().items();
                assert!(rest.iter().all(|item| !items.contains(item)), "{api:?} {version}");
            }
            let context = RequestContext {
                broker: broker.clone(),
                connection: connection.clone(),
                api_key: api.api_key(),
                api_version: version,
                client_id: None,
                now: broker.clock.now(),
                reply_memory: MemoryBudget::new(1 << 20),
                cost: None,
            };
            let reply = request.fail(&context, &Failure { code, items, handled: None });
            assert!(!reply.closes(), "{api:?} {version}");
        }
    }
    broker.stop_coordinating().await;
    broker.close().await.unwrap();
}
