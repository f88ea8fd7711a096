//! Reads the document with the signing keys (JWKS) from a file, or from a server.
//!
//! Called by `provider.rs`, which limits the time. The client follows redirects that stay on HTTPS,
//! and uses the proxy in `HTTPS_PROXY`, `HTTP_PROXY` or `ALL_PROXY`, except for `NO_PROXY`
//! and loopback addresses.

use std::error::Error;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use gofka_config::{Address, KeyServerTls};
use gofka_core::user_messages::plain;
use gofka_tls::certificate_choice::CertificateChoice;
use gofka_tls::{ServerVerifier, TrustStore, stores};
use reqwest::header::ACCEPT;
use reqwest::redirect::Policy;
use reqwest::{Client, StatusCode, Url};
use rustls::ClientConfig;
use rustls::crypto::aws_lc_rs;
use rustls::sign::SingleCertAndKey;

const BYTES_MAX: usize = 1 << 20;
const TOO_LARGE: &str = "the key set is larger than 1 MiB";
const REDIRECTS_MAX: usize = 10;

pub(super) fn file(path: &Path) -> Result<Vec<u8>, String> {
    let mut data = Vec::new();
    let read = File::open(path).and_then(|it| it.take(BYTES_MAX as u64 + 1).read_to_end(&mut data));
    if read.map_err(|error| plain(&error))? > BYTES_MAX {
        return Err(TOO_LARGE.to_owned());
    }
    Ok(data)
}

/// The HTTP client for `url`. It reads the key store and the trust store now.
pub(super) fn client(url: &Url, settings: &KeyServerTls) -> Result<Client, String> {
    let is_https = url.scheme() == "https";
    let host = url.host_str().map(|host| host.trim_matches(['[', ']']).to_owned());
    let is_local = Address { host, port: 0 }.is_loopback();
    let builder = if is_local { Client::builder().no_proxy() } else { Client::builder() };
    builder
        .tls_backend_preconfigured(tls(settings, is_https)?)
        .https_only(is_https)
        .redirect(Policy::limited(REDIRECTS_MAX))
        .referer(false)
        .user_agent("gofka")
        .pool_max_idle_per_host(0)
        .build()
        .map_err(explain)
}

fn tls(settings: &KeyServerTls, is_https: bool) -> Result<ClientConfig, String> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let trusted = match &settings.trusted {
        Some(store) => stores::trust_store(store, provider.clone())?,
        None => TrustStore::new(rustls_native_certs::load_native_certs().certs, provider.clone()).0,
    };
    if is_https && trusted.is_empty() {
        let why = "this machine has no CA certificates to verify the server of \
                   sasl.oauthbearer.jwks.endpoint.url. Set ssl.truststore.location in \
                   listener.name.NAME.oauthbearer.sasl.jaas.config";
        return Err(why.to_owned());
    }
    let config = ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(ServerVerifier(trusted)));
    let Some(store) = &settings.identity else { return Ok(config.with_no_client_auth()) };
    let own = CertificateChoice::new(stores::identities(store)?, &provider, store)?.first();
    Ok(config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))))
}

/// The body of the response to a GET request.
pub(super) async fn get(client: &Client, url: &Url) -> Result<Vec<u8>, String> {
    let request = client.get(url.clone()).header(ACCEPT, "application/json");
    let mut response = request.send().await.map_err(explain)?;
    if response.status() != StatusCode::OK {
        return Err(format!("the server responded with status {}", response.status().as_u16()));
    }
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(explain)? {
        if body.len() + chunk.len() > BYTES_MAX {
            return Err(TOO_LARGE.to_owned());
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

/// The innermost cause, without the URL, whose query may hold a secret.
fn explain(error: reqwest::Error) -> String {
    if error.is_redirect() || (error.is_builder() && error.url().is_some()) {
        return format!(
            "the server redirected from HTTPS to HTTP, or more than {REDIRECTS_MAX} times"
        );
    }
    let error = error.without_url();
    let causes = std::iter::successors(Some(&error as &dyn Error), |&cause| cause.source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}
