//! Tells a Kafka client that has connected to the internal listener that it is at the wrong port.
//!
//! Kafka's tools come here with `--bootstrap-controller` (KIP-919), which Gofka does not support.
//! If the connection were only closed, they would try again until their timeout. Called by
//! `server.rs`.

use std::io::{self, ErrorKind};

use gofka_cluster::internal::frame;
use gofka_core::error::ErrorCode;
use gofka_wire::ApiKey;
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::{ApiVersionsResponse, DescribeClusterResponse};
use kafka_protocol::protocol::{Encodable, StrBytes};
use tokio::net::TcpStream;

const API_VERSIONS: i16 = ApiKey::ApiVersions as i16;
const DESCRIBE_CLUSTER: i16 = ApiKey::DescribeCluster as i16;
/// The first version that can ask for controllers.
const DESCRIBE_CLUSTER_VERSION: i16 = 1;
const REQUEST_BYTES_MAX: usize = 1 << 10;
const WRONG_PORT: &str = "Gofka does not support --bootstrap-controller: this port is only for \
                          other nodes. Use --bootstrap-server with the address of a broker.";

/// Whether the first bytes of a connection are those of an ApiVersions request.
pub(super) fn is_kafka_client(first_bytes: &[u8]) -> bool {
    first_bytes.get(4..6) == Some(&API_VERSIONS.to_be_bytes())
}

/// Announces only DescribeCluster, and refuses that with the reason. The error is for the log.
pub(super) async fn refuse(socket: &TcpStream) -> io::Error {
    while let Ok(Some(frame)) = frame::read_bytes(socket, REQUEST_BYTES_MAX).await {
        let Some(&[k0, k1, v0, v1, id @ ..]) = frame.first_chunk::<8>() else { break };
        let key = i16::from_be_bytes([k0, k1]);
        let Some(body) = response(key, i16::from_be_bytes([v0, v1])) else { break };
        let sent = frame::reply(socket, i32::from_be_bytes(id), &body).await;
        if sent.is_err() || key != API_VERSIONS {
            break;
        }
    }
    io::Error::new(
        ErrorKind::InvalidData,
        "a Kafka client connected to this port, which is only for other nodes",
    )
}

fn response(key: i16, version: i16) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    let encoded = match (key, version) {
        (API_VERSIONS, _) => {
            let api = |(key, version)| {
                let api = ApiVersion::default().with_api_key(key);
                api.with_min_version(version).with_max_version(version)
            };
            let apis = [(API_VERSIONS, 0), (DESCRIBE_CLUSTER, DESCRIBE_CLUSTER_VERSION)].map(api);
            // This error makes the client ask again in version 0.
            let code = if version == 0 { ErrorCode::None } else { ErrorCode::UnsupportedVersion };
            let response = ApiVersionsResponse::default().with_error_code(code.code());
            response.with_api_keys(apis.into()).encode(&mut body, 0)
        }
        (DESCRIBE_CLUSTER, DESCRIBE_CLUSTER_VERSION) => {
            // The response header ends with its empty tagged fields.
            body.push(0);
            DescribeClusterResponse::default()
                .with_error_code(ErrorCode::UnsupportedEndpointType.code())
                .with_error_message(Some(StrBytes::from_static_str(WRONG_PORT)))
                .encode(&mut body, version)
        }
        _ => return None,
    };
    encoded.ok().map(|()| body)
}
