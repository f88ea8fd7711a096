//! Finds the HTTP API of a fault injector, and calls it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use gofka_admin::{ConnectionSettings, Result, fail};
use gofka_client::blocking::{Client, wait};
use gofka_core::tagged_fields::FAULTS_ADDRESS;
use gofka_core::user_messages::short_list;
use gofka_faults::DEV_CLIENT_ID;
use kafka_protocol::messages::DescribeClusterRequest;
use reqwest::Method;
use rustls::crypto::aws_lc_rs;
use rustls::{ClientConfig, RootCertStore};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::registry_connection::host_of;
use crate::{ClusterFlags, dev_directory, say};

/// `gofka dev` sets this for its command.
pub(crate) const URL_VARIABLE: &str = "GOFKA_FAULTS_URL";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Api {
    url: String,
    client: reqwest::Client,
}

impl Api {
    pub(super) fn find(url: Option<String>, cluster: &ClusterFlags) -> Result<Self> {
        let url = url.map_or_else(|| locate(cluster), Ok)?;
        let url = url.trim().trim_end_matches('/');
        let url = if url.contains("://") { url.to_owned() } else { format!("http://{url}") };
        // The API has no TLS, but the library requires a configuration.
        let tls = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_root_certificates(RootCertStore::empty())
            .with_no_client_auth();
        let builder = reqwest::Client::builder().tls_backend_preconfigured(tls).no_proxy();
        let client = builder.connect_timeout(CONNECT_TIMEOUT).build();
        Ok(Self { url, client: client.map_err(|error| error.to_string())? })
    }

    pub(super) fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<T> {
        let Self { url, client } = self;
        let body = body.map(|it| it.to_string()).unwrap_or_default();
        let exchange = wait(async {
            let response = client.request(method, format!("{url}{path}")).body(body).send().await?;
            Ok::<_, reqwest::Error>((response.status(), response.bytes().await?))
        });
        let (status, body) = exchange.map_err(|error| {
            let cause =
                std::iter::successors(Some(&error as &dyn std::error::Error), |it| it.source());
            let cause = cause.last().map(ToString::to_string).unwrap_or_default();
            format!(
                "cannot reach the fault API at {url} ({cause}); check that gofka dev is running"
            )
        })?;
        let foreign =
            || format!("{url} is not Gofka's fault API (HTTP status {status}); check --url");
        if status.is_success() {
            return Ok(serde_json::from_slice(&body).map_err(|_| foreign())?);
        }
        let failure: Value = serde_json::from_slice(&body).unwrap_or_default();
        Err(failure["error"].as_str().map_or_else(foreign, str::to_owned).into())
    }
}

/// The URL for the cluster that the flags name. Without flags, a `gofka dev` comes first.
fn locate(cluster: &ClusterFlags) -> Result<String> {
    if !cluster.is_given() {
        if let Some(url) = std::env::var(URL_VARIABLE).ok().filter(|it| !it.trim().is_empty()) {
            return Ok(url);
        }
        match &dev_directory::running()[..] {
            [] => {}
            [only] => {
                say(&format!("gofka: using gofka dev at {}", only.servers.join(",")));
                return Ok(only.faults.clone());
            }
            several => {
                let firsts = short_list(several.iter().filter_map(|it| it.servers.first()), 5);
                return fail!("gofka dev is running at {firsts}; choose one with -b HOST:PORT");
            }
        }
    }
    let access = cluster.access()?;
    match dev_directory::running_at(&access.servers) {
        Some(dev) => Ok(dev.faults),
        None => of_broker(&access),
    }
}

/// The URL that the bootstrap broker reports.
fn of_broker(access: &ConnectionSettings) -> Result<String> {
    let config = gofka_client::Config { client_id: DEV_CLIENT_ID, ..access.config() };
    let mut client = Client::connect(config)?;
    let broker = client.any();
    let mut address: Option<SocketAddr> = None;
    if broker.supports::<DescribeClusterRequest>(0) {
        let request = DescribeClusterRequest::default();
        let request = request.with_unknown_tagged_field(FAULTS_ADDRESS, bytes::Bytes::new());
        let field = broker.call(0, &request)?.unknown_tagged_fields.remove(&FAULTS_ADDRESS);
        address = field.and_then(|json| serde_json::from_slice(&json).ok());
    }
    match address {
        // Only the port is taken from the broker, so no request goes to another machine.
        Some(address) => Ok(format!("http://{}:{}", host_of(broker.address()), address.port())),
        None => fail!(
            "the broker at {} has no fault injection; use gofka dev, or start the broker with \
             --faults.addr=127.0.0.1:0",
            broker.address()
        ),
    }
}
