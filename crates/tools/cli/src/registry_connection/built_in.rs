//! Asks a Gofka broker where its own schema registry listens, and a registry whose it is.

use std::net::{IpAddr, SocketAddr};

use gofka_admin::connection::owner_socket::is_local_address;
use gofka_admin::registry::{Registry, RegistryError};
use gofka_admin::{Result, fail};
use gofka_client::Connection;
use gofka_core::tagged_fields::REGISTRY_ADDRESS;
use kafka_protocol::messages::DescribeClusterRequest;
use serde_json::Value;

use super::endpoint::{Endpoint, is_local_host};

/// The schema registry of a Gofka broker.
pub(crate) struct BuiltIn {
    /// The cluster's id.
    pub(crate) cluster: String,
    /// The address that the broker's HTTP server is bound to.
    pub(crate) address: SocketAddr,
    /// The path of the registry on that server.
    pub(crate) path: String,
}

impl BuiltIn {
    /// `None` if the broker serves no registry, like Apache Kafka. This needs no permission.
    pub(crate) fn query(broker: &mut Connection) -> Result<Option<Self>> {
        if !broker.supports::<DescribeClusterRequest>(0) {
            return Ok(None);
        }
        let request = DescribeClusterRequest::default();
        let request = request.with_unknown_tagged_field(REGISTRY_ADDRESS, bytes::Bytes::new());
        let response = broker.call(0, &request)?;
        let field = response.unknown_tagged_fields.get(&REGISTRY_ADDRESS);
        let location = field.and_then(|json| serde_json::from_slice(json).ok());
        // Any other text could change the host of the URL.
        let location = location.filter(|(_, path): &(SocketAddr, String)| {
            path.is_empty() || (path.starts_with('/') && !path.contains(char::is_control))
        });
        let cluster = response.cluster_id.to_string();
        Ok(location.map(|(address, path)| Self { cluster, address, path }))
    }

    /// The registry's URL on the machine of `broker`, which is the address that the user named.
    pub(crate) fn endpoint(
        &self,
        broker: &str,
        has_tls: bool,
        has_credentials: bool,
    ) -> Result<Endpoint> {
        let (host, bound) = (host_of(broker), self.address.ip());
        let is_local = is_local_host(host);
        if bound.is_loopback() && !is_local {
            return fail!(
                "the schema registry of the broker at {broker} listens on {}, which only that \
                 machine can reach; set registry.addr on the broker, or pass --registry URL",
                self.address
            );
        }
        let scheme = if has_tls || (has_credentials && !is_local) { "https" } else { "http" };
        // The HTTP server may listen on another address of this machine than the Kafka listener.
        let is_redirected = is_local && !bound.is_unspecified() && is_local_address(bound);
        let is_name = host.trim_matches(['[', ']']).parse::<IpAddr>().is_err();
        let authority = if is_redirected && !is_name {
            self.address.to_string()
        } else {
            format!("{host}:{}", self.address.port())
        };
        let mut endpoint = Endpoint::parse(&format!("{scheme}://{authority}{}", self.path))?;
        // The URL keeps a host name, because the certificate may have no other.
        endpoint.resolved = (is_redirected && is_name).then_some(self.address);
        Ok(endpoint)
    }
}

/// The host of `HOST:PORT`. An IPv6 address keeps its brackets.
pub(crate) fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// The id of the Gofka cluster that serves `registry`, or `None` if another program does.
pub(crate) fn cluster_of(registry: &Registry) -> Result<Option<String>> {
    let response: Value = match registry.get("/v1/metadata/id") {
        Ok(response) => response,
        Err(RegistryError::Refused { status: ..500, .. }) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let clusters = &response["scope"]["clusters"];
    let is_gofka = clusters["schema-registry-cluster"] == "gofka";
    Ok(clusters["kafka-cluster"].as_str().filter(|_| is_gofka).map(str::to_owned))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_names_the_machine_of_the_broker_and_protects_the_password() {
        // 192.0.2.1 is reserved for documentation. Nothing connects to it here.
        for (broker, bound, has_credentials, expected) in [
            ("127.0.0.1:1", "127.0.0.2:8", true, "http://127.0.0.2:8/registry"),
            ("127.0.0.1:1", "[::]:8", false, "http://127.0.0.1:8/registry"),
            ("localhost:1", "127.0.0.1:8", true, "http://localhost:8/registry"),
            ("127.0.0.1:1", "192.0.2.1:8", true, "http://127.0.0.1:8/registry"),
            ("192.0.2.1:1", "[::]:8", false, "http://192.0.2.1:8/registry"),
            ("192.0.2.1:1", "192.0.2.2:8", true, "https://192.0.2.1:8/registry"),
            ("192.0.2.1:1", "127.0.0.1:8", true, "set registry.addr on the broker"),
        ] {
            let (address, path) = (bound.parse().unwrap(), "/registry".to_owned());
            let own = BuiltIn { cluster: String::new(), address, path };
            let found = own.endpoint(broker, false, has_credentials);
            let found = found.map_or_else(|why| why.message, |endpoint| endpoint.url.to_string());
            assert!(found.contains(expected), "{broker}, {bound}: {found}");
        }
    }
}
