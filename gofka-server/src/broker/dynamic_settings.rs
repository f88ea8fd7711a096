//! Applies dynamic settings: connection limits, quotas, the TLS listener, and access to plaintext
//! listeners.
//!
//! One task follows the metadata. It is started and joined by `start.rs`.

use std::sync::Arc;

use gofka_assembly::Broker;
use gofka_listeners::net::{ConnectionLimits, ListenerControl};
use gofka_node::tasks::blocking;
use gofka_raft::MetadataImage;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::options::ConnectionTexts;
use super::tls_listener;

/// The limits of connections in force, and the settings that they were made from.
#[derive(Debug)]
pub(super) struct KnownLimits {
    texts: ConnectionTexts,
    pub(super) limits: ConnectionLimits,
}

impl KnownLimits {
    /// The limits that the settings of `broker` say now.
    pub(super) async fn of(broker: &Broker) -> Self {
        let texts = texts(broker, &broker.controller.image());
        Self { limits: look_up(texts.clone()).await, texts }
    }
}

fn texts(broker: &Broker, image: &MetadataImage) -> ConnectionTexts {
    ConnectionTexts::of(&image.broker_layers(broker.node, &broker.config.fixed))
}

async fn look_up(texts: ConnectionTexts) -> ConnectionLimits {
    blocking(move || texts.limits()).await
}

/// The task that follows the settings.
pub(super) struct DynamicSettings(JoinHandle<()>);

impl DynamicSettings {
    /// Keeps `listeners` as the metadata says. `known` are the limits that they have now.
    pub(super) fn follow(
        broker: Arc<Broker>,
        listeners: ListenerControl,
        known: KnownLimits,
    ) -> Self {
        let images = broker.controller.subscribe();
        let for_users = tls_listener::run(broker.clone(), listeners.clone());
        Self(tokio::spawn(async {
            tokio::join!(run(broker, images, listeners, known.texts), for_users);
        }))
    }

    pub(super) async fn stop(self) {
        self.0.abort();
        // The error says that the task was aborted.
        let _ = self.0.await;
    }
}

async fn run(
    broker: Arc<Broker>,
    mut images: watch::Receiver<Arc<MetadataImage>>,
    listeners: ListenerControl,
    mut known: ConnectionTexts,
) {
    let mut quotas = Arc::default();
    loop {
        let image = images.borrow_and_update().clone();
        if !Arc::ptr_eq(&quotas, &image.quotas) {
            broker.client_quotas.set(&image.quotas);
            quotas = image.quotas.clone();
        }
        listeners.set_plain_access(&image);
        // The metadata changes far more often than these settings.
        let texts = texts(&broker, &image);
        if known != texts {
            listeners.quota().set(look_up(texts.clone()).await);
            known = texts;
        }
        if images.changed().await.is_err() {
            return;
        }
    }
}
