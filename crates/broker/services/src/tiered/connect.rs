//! Prepares the client of the object store, with the TLS library and the CA certificates that the
//! rest of the node uses. No request is made.

use std::sync::Arc;

use gofka_config::{Address, ServerConfig};
use gofka_core::config::broker_setting;
use gofka_core::user_messages::plain;
use gofka_node::clock::Clock;
use gofka_replicas::partition::RemoteStore;
use gofka_tiered::store::{Client, StoreSettings};
use gofka_tiered::{Bucket, Reader};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};

use super::connection::Connection;

/// Idle connections that are kept for later requests.
const IDLE_CONNECTIONS_MAX: usize = 16;

/// The store that `settings` describe.
pub fn open_bucket(settings: &StoreSettings) -> Result<Bucket, String> {
    Ok(Bucket::new(open_client(settings)?))
}

pub(super) fn open_client(settings: &StoreSettings) -> Result<Arc<Client>, String> {
    Client::open(settings, || http_client(settings)).map(Arc::new)
}

/// The store of a broker, and the client behind it. Without `remote.storage.url`, its requests
/// fail until the metadata names a store.
pub fn open_store(
    config: &ServerConfig,
    clock: Clock,
) -> Result<(RemoteStore, Arc<Connection>), String> {
    let connection = Arc::new(Connection::open(config.object_store.as_ref())?);
    // Uploads take half of the memory. An eighth is left for indexes and idle connections.
    let memory_bytes = config.integer(broker_setting::REMOTE_STORAGE_MEMORY_BYTES) as usize / 8 * 3;
    let reader = Reader::new(memory_bytes, Arc::new(move || clock.monotonic()));
    Ok((RemoteStore { bucket: Bucket::new(connection.clone()), reader }, connection))
}

/// The client uses the proxy in `HTTPS_PROXY`, `HTTP_PROXY` or `ALL_PROXY`, except for `NO_PROXY`
/// and a loopback endpoint.
fn http_client(settings: &StoreSettings) -> Result<reqwest::Client, String> {
    let host = settings.endpoint.as_ref().and_then(|endpoint| endpoint.host_str());
    let host = host.map(|host| host.trim_matches(['[', ']']).to_owned());
    let mut builder = reqwest::Client::builder();
    if host.is_some() && (Address { host, port: 0 }).is_loopback() {
        builder = builder.no_proxy();
    }
    let tls = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(trusted(settings)?)
        .with_no_client_auth();
    builder
        .tls_backend_preconfigured(tls)
        .http1_only()
        .redirect(reqwest::redirect::Policy::none())
        .user_agent("gofka")
        .pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
        .build()
        .map_err(|error| format!("cannot create the client of the object store: {error}"))
}

fn trusted(settings: &StoreSettings) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    if let Some(path) = &settings.ca_file {
        let unusable = |why: &str| {
            format!(
                "remote.storage.ca.file {} cannot be used: {why}",
                gofka_core::secrets::shown_path(path)
            )
        };
        let text = std::fs::read(path).map_err(|error| unusable(&plain(&error)))?;
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&text).flatten());
        if roots.is_empty() {
            return Err(unusable("it has no certificate in the PEM format"));
        }
    } else if settings.uses_tls() {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        if roots.is_empty() {
            let why = "this machine has no CA certificates to verify the object store. Install \
                       them, or set remote.storage.ca.file";
            return Err(why.to_owned());
        }
    }
    Ok(roots)
}
