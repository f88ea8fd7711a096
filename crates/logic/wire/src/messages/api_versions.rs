//! ApiVersions (18), versions 0-5.

use kafka_protocol::messages::BrokerId;
use kafka_protocol::protocol::StrBytes;

super::messages! {
    api ApiVersions, versions 0..=5, flexible from 3, older in the codec;
    request ApiVersionsRequest {
        client_software_name: StrBytes [3..],
        client_software_version: StrBytes [3..],
        /// With `node_id`: whom the client takes this broker for.
        cluster_id: Option<StrBytes> [5..],
        node_id: BrokerId [5..] = BrokerId(-1),
    }
    response ApiVersionsResponse {
        error_code: i16,
        api_keys: Vec<ApiVersion>,
        throttle_time_ms: i32 [1..],
        supported_features: Vec<SupportedFeatureKey> [3..] as tag 0,
        finalized_features_epoch: i64 [3..] as tag 1 = -1,
        finalized_features: Vec<FinalizedFeatureKey> [3..] as tag 2,
    }
    struct ApiVersion { api_key: i16, min_version: i16, max_version: i16 }
    struct SupportedFeatureKey { name: StrBytes, min_version: i16, max_version: i16 }
    struct FinalizedFeatureKey { name: StrBytes, max_version_level: i16, min_version_level: i16 }
}
