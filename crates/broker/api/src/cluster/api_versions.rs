//! ApiVersions (18), versions 0-5: the APIs and features that this broker supports.
//!
//! Behaviour: built from the API table, so it always agrees with dispatch. If the request's version
//! is too high, its body cannot be parsed, so the connection responds in version 0 (KIP-511). The
//! response header is always version 0.
//!
//! Version notes: 3 adds the client's software name and version (KIP-511) and features (KIP-584); 4
//! may carry features whose minimum level is 0 (KAFKA-17492: older clients break); in 5 a client
//! may name the node and cluster that it expects, and must rebootstrap if they differ (KIP-1242).

use std::collections::BTreeMap;

use gofka_assembly::SUPPORTED_FEATURES;
use gofka_core::error::ErrorCode;
use gofka_core::ids::NodeId;
use gofka_node::telemetry::is_subscribed;
use gofka_raft::{FeatureRange, OWN_FEATURES};
use gofka_requests::{Api, Outcome, Reply, RequestContext};
use gofka_wire::ApiKey;
use gofka_wire::messages::api_versions::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use kafka_protocol::protocol::StrBytes;

use crate::{TABLE, old_versions};

/// This API's entry in the API table.
pub const API: Api = Api::new::<ApiVersionsRequest>(0, 5);

/// Responds immediately.
pub async fn handle(context: &RequestContext, request: ApiVersionsRequest) -> Outcome {
    let (version, image) = (context.api_version, context.broker.controller.image());
    let cluster_id = image.advertised_cluster_id();
    if let Err(code) = check(&request, version, cluster_id, context.broker.node) {
        let throttle_time_ms = context.throttle_time_ms();
        let response = ApiVersionsResponse { throttle_time_ms, ..refusal(code) };
        return Outcome::Now(context.reply(&response).with_error(code));
    }
    if version >= 3 {
        let (name, version) = (request.client_software_name, request.client_software_version);
        // A client may repeat the request; the first software name and version are kept.
        let _ = context.connection.software.set((name.to_string(), version.to_string()));
    }
    // A client that sees these two APIs starts to use them, and librdkafka then logs a line.
    let telemetry = [ApiKey::GetTelemetrySubscriptions as i16, ApiKey::PushTelemetry as i16];
    let has_telemetry = context.broker.telemetry.is_always_announced || is_subscribed(&image);
    let apis = TABLE.iter().map(|entry| advertised(entry.api));
    context.now(&ApiVersionsResponse {
        error_code: 0,
        api_keys: apis.filter(|api| has_telemetry || !telemetry.contains(&api.api_key)).collect(),
        throttle_time_ms: context.throttle_time_ms(),
        supported_features: supported(version),
        finalized_features_epoch: image.offset.0,
        finalized_features: finalized(&image.features),
    })
}

fn check(
    request: &ApiVersionsRequest,
    version: i16,
    cluster_id: &str,
    node: NodeId,
) -> Result<(), ErrorCode> {
    let software = [&request.client_software_name, &request.client_software_version];
    if version >= 3 && !software.iter().all(|name| is_software_name(name)) {
        return Err(ErrorCode::InvalidRequest);
    }
    match (&request.cluster_id, request.node_id.0) {
        (None, -1) => Ok(()),
        (None, _) | (_, -1) => Err(ErrorCode::InvalidRequest),
        (Some(cluster), id) if id == node.0 && cluster.as_str() == cluster_id => Ok(()),
        _ => Err(ErrorCode::RebootstrapRequired),
    }
}

fn refusal(code: ErrorCode) -> ApiVersionsResponse {
    ApiVersionsResponse { error_code: code.code(), ..ApiVersionsResponse::default() }
}

/// Older clients fail on a range that begins with 0.
fn supported(version: i16) -> Vec<SupportedFeatureKey> {
    let shown = |range: &FeatureRange| version >= 4 || range.min > 0;
    let key = |(name, range): &(&'static str, FeatureRange)| SupportedFeatureKey {
        name: StrBytes::from_static_str(name),
        min_version: range.min,
        max_version: range.max,
    };
    SUPPORTED_FEATURES.iter().filter(|(_, range)| shown(range)).map(key).collect()
}

/// A feature at level 0 is equivalent to an absent feature, and is omitted.
fn finalized(levels: &BTreeMap<String, i16>) -> Vec<FinalizedFeatureKey> {
    let key = |(name, level): (&String, &i16)| FinalizedFeatureKey {
        name: name.clone().into(),
        max_version_level: *level,
        min_version_level: *level,
    };
    let is_shown = |(name, level): &(&String, &i16)| **level > 0 && !name.starts_with(OWN_FEATURES);
    levels.iter().filter(is_shown).map(key).collect()
}

/// The response to an unsupported version: encoded in version 0, with the supported range.
pub fn unsupported_version() -> Reply {
    let code = ErrorCode::UnsupportedVersion;
    let response = ApiVersionsResponse { api_keys: vec![advertised(&API)], ..refusal(code) };
    Reply::encode(ApiKey::ApiVersions, 0, &response).with_error(code)
}

fn advertised(api: &Api) -> ApiVersion {
    let (min_version, max_version) = (old_versions::oldest(api), api.highest());
    ApiVersion { api_key: api.key(), min_version, max_version }
}

/// Letters, digits, `-` and `.`, beginning and ending with a letter or digit.
fn is_software_name(name: &str) -> bool {
    let bytes = name.as_bytes();
    let inner = |b: &u8| b.is_ascii_alphanumeric() || *b == b'-' || *b == b'.';
    bytes.iter().all(inner)
        && bytes.first().is_some_and(u8::is_ascii_alphanumeric)
        && bytes.last().is_some_and(u8::is_ascii_alphanumeric)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn software_names_follow_kip_511() {
        for good in ["a", "apache-kafka-java", "4.3.1", "librdkafka", "v1.0-rc1"] {
            assert!(is_software_name(good), "{good}");
        }
        for bad in ["", "-", "a-", ".a", "a b", "a_b", "näme", "a\n"] {
            assert!(!is_software_name(bad), "{bad}");
        }
    }

    #[test]
    fn a_mismatch_is_reported_only_if_both_cluster_and_node_are_named() {
        let ours = "ours".to_owned();
        let told = |cluster: Option<&str>, node: i32| {
            let request = ApiVersionsRequest {
                client_software_name: "a".into(),
                client_software_version: "1".into(),
                cluster_id: cluster.map(|id| id.to_owned().into()),
                node_id: node.into(),
            };
            check(&request, 5, &ours, NodeId(3)).err()
        };
        assert_eq!([told(None, -1), told(Some(&ours), 3)], [None; 2]);
        let wrong = [told(Some(&ours), 4), told(Some("other"), 3)];
        assert_eq!(wrong, [Some(ErrorCode::RebootstrapRequired); 2]);
        assert_eq!([told(None, 3), told(Some(&ours), -1)], [Some(ErrorCode::InvalidRequest); 2]);
    }

    #[test]
    fn a_feature_at_level_0_is_not_told_as_finalized() {
        let levels = [("metadata.version", 30), ("group.version", 0)];
        assert_eq!(finalized(&levels.map(|(name, level)| (name.into(), level)).into()).len(), 1);
    }

    #[test]
    fn features_that_begin_at_0_are_kept_from_older_clients() {
        assert!(supported(3).iter().all(|feature| feature.min_version > 0));
        assert_eq!(supported(4).len(), SUPPORTED_FEATURES.len());
    }

    #[test]
    fn the_answer_to_an_unknown_version_names_only_this_api() {
        let (parts, _) = unsupported_version().into_parts();
        assert_eq!(parts[0].in_memory()[..], [0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 5]);
    }
}
