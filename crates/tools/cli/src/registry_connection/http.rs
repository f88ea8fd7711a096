//! Sends a command's requests to a schema registry over HTTP or HTTPS.
//!
//! Redirects are not followed. The proxy in `HTTPS_PROXY`, `HTTP_PROXY` or `ALL_PROXY` applies,
//! except for `NO_PROXY` and this machine.

use std::error::Error;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use gofka_admin::connection::Credentials;
use gofka_admin::registry::{Registry, Transport, check_target};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::redirect::Policy;
use reqwest::{Client, Method, RequestBuilder, Response, StatusCode, Url};
use serde_json::Value;
use tokio::runtime::Runtime;

use super::endpoint::Endpoint;
use super::tls::TlsSources;
use crate::settings_file::is_test_helper;
use crate::{http_error, progress};

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// The connections to one registry.
pub(crate) struct Http {
    /// The URLs of the registry, each with its client.
    servers: Vec<(Url, Client)>,
    /// The index of the server that responded last.
    current: AtomicUsize,
    credentials: OnceLock<Credentials>,
    /// The flag that takes a file with settings for this registry.
    flag: String,
    runtime: Runtime,
}

impl Http {
    pub(crate) fn new(
        endpoints: Vec<Endpoint>,
        tls: &TlsSources<'_>,
        flag: &str,
    ) -> Result<Arc<Self>, String> {
        let failed = |why: &dyn Error| format!("cannot set up the schema registry's client: {why}");
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).enable_all().build().map_err(|it| failed(&it))?;
        let tls = tls.config(endpoints.iter().any(Endpoint::has_tls)).map_err(|it| failed(&it))?;
        let mut servers = Vec::new();
        for endpoint in endpoints {
            let mut builder = Client::builder()
                .tls_backend_preconfigured(tls.clone())
                .redirect(Policy::none())
                .user_agent(if is_test_helper() { gofka_faults::DEV_CLIENT_ID } else { "gofka" })
                .connect_timeout(CONNECT_TIMEOUT)
                .timeout(REQUEST_TIMEOUT);
            if endpoint.is_local() {
                builder = builder.no_proxy();
            }
            if let Some((host, address)) = endpoint.url.host_str().zip(endpoint.resolved) {
                builder = builder.resolve(host, address);
            }
            servers.push((endpoint.url, builder.build().map_err(|it| failed(&it))?));
        }
        let (current, credentials) = (AtomicUsize::new(0), OnceLock::new());
        Ok(Arc::new(Self { servers, current, credentials, flag: flag.to_owned(), runtime }))
    }

    pub(crate) fn registry(self: &Arc<Self>) -> Registry {
        let _context = self.runtime.enter();
        Registry::new(self.clone())
    }

    /// Adds `credentials` to all later requests.
    pub(crate) fn authenticate_with(&self, credentials: Credentials) {
        self.credentials.get_or_init(|| credentials);
    }

    /// Tries the next server only if no connection was made, so a change is never sent twice.
    async fn exchange(
        &self,
        method: &str,
        target: &str,
        body: Bytes,
    ) -> Result<(u16, Bytes), String> {
        check_target(target)?;
        let method = Method::from_bytes(method.as_bytes()).map_err(|error| error.to_string())?;
        let (first, mut problems) = (self.current.load(Ordering::Relaxed), Vec::new());
        for index in (first..self.servers.len()).chain(0..first) {
            let (url, client) = &self.servers[index];
            let base = url.as_str().trim_end_matches('/');
            progress::waits_for(base);
            let request = client.request(method.clone(), format!("{base}{target}"));
            match self.with_headers(request, body.clone()).send().await {
                Ok(response) => {
                    self.current.store(index, Ordering::Relaxed);
                    return self.read(base, response).await;
                }
                Err(error) if error.is_connect() => problems.push(self.explain(base, error)),
                Err(error) => return Err(self.explain(base, error)),
            }
        }
        Err(problems.join("; "))
    }

    fn with_headers(&self, request: RequestBuilder, body: Bytes) -> RequestBuilder {
        // Without the last two headers, Confluent's registry leaves out GUIDs.
        let mut request = request
            .header(ACCEPT, MEDIA_TYPE)
            .header("Confluent-Accept-Unknown-Properties", "true")
            .header("Confluent-Accept-Version", "8.0");
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, MEDIA_TYPE).body(body);
        }
        match self.credentials.get() {
            Some(Credentials::Basic { user, password }) => request.basic_auth(user, Some(password)),
            Some(Credentials::Bearer(token)) => request.bearer_auth(token),
            None => request,
        }
    }

    async fn read(&self, base: &str, mut response: Response) -> Result<(u16, Bytes), String> {
        if response.status() == StatusCode::UNAUTHORIZED {
            let why = match self.credentials.get() {
                Some(Credentials::Basic { user, .. }) => {
                    format!("rejected user {user}; check the name and the password")
                }
                Some(Credentials::Bearer(_)) => "rejected bearer.auth.token".to_owned(),
                None => format!(
                    "requires authentication; pass {} with the directory of a Gofka user, or with \
                     a file that sets basic.auth.user.info for this URL",
                    self.flag
                ),
            };
            return Err(format!("the schema registry at {base} {why}"));
        }
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(|error| self.explain(base, error))? {
            if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
                let limit = RESPONSE_BYTES_MAX >> 20;
                return Err(format!("the response from {base} is larger than {limit} MiB"));
            }
            body.extend_from_slice(&chunk);
        }
        // The owner of a node needs no password for other commands, and may expect the same here.
        if response.status() == StatusCode::FORBIDDEN
            && self.credentials.get().is_none()
            && let Ok(mut error) = serde_json::from_slice::<Value>(&body)
            && let Some(Value::String(message)) = error.get_mut("message")
        {
            message.extend([
                "; the request was anonymous, so pass ",
                &self.flag,
                " to act as a user",
            ]);
            body = error.to_string().into_bytes();
        }
        Ok((response.status().as_u16(), body.into()))
    }

    fn explain(&self, base: &str, error: reqwest::Error) -> String {
        let error = error.without_url();
        let cause = http_error::root_cause(&error);
        let failed = format!("no response from the schema registry at {base} ({cause})");
        match http_error::tls_cause(&error) {
            Some(rustls::Error::InvalidCertificate(_)) => format!(
                "{failed}; use a host name that is in the certificate, and set \
                 schema.registry.ssl.ca.location to its CA in {}",
                self.flag
            ),
            Some(rustls::Error::InvalidMessage(_)) => {
                format!("{failed}; that port may not use HTTPS")
            }
            _ => failed,
        }
    }
}

impl Transport for Http {
    fn send(
        &self,
        method: &'static str,
        target: String,
        body: Vec<u8>,
    ) -> Pin<Box<dyn Future<Output = Result<(u16, Bytes), String>> + Send + '_>> {
        Box::pin(async move { self.exchange(method, &target, body.into()).await })
    }
}
