//! Makes the node offer only the API versions of an earlier Kafka release.

use gofka_core::error::ErrorCode;
use gofka_faults::KafkaRelease;
use gofka_requests::{Outcome, Reply, RequestContext};
use gofka_wire::ApiKey;
use gofka_wire::messages::api_versions::{ApiVersion, ApiVersionsResponse};

/// What that release does with a request whose version it lacks; `None` if it has the version.
pub(super) fn refusal(context: &RequestContext, release: KafkaRelease) -> Option<Outcome> {
    let (api, version) = (context.api_key, context.api_version);
    let highest = release.highest_version(api);
    if highest.is_some_and(|highest| version <= highest) || context.is_from_http() {
        return None;
    }
    let Some(max_version) = highest.filter(|_| api == ApiKey::ApiVersions) else {
        let problem = format_args!(
            "connection closed: Kafka {release} does not support version {version} of {api:?}"
        );
        context.broker.hints.warn(context.now.monotonic, context.peer(), problem);
        return Some(Outcome::Close);
    };
    let response = ApiVersionsResponse {
        error_code: ErrorCode::UnsupportedVersion.code(),
        api_keys: vec![ApiVersion { api_key: api as i16, min_version: 0, max_version }],
        ..ApiVersionsResponse::default()
    };
    Some(Outcome::Now(Reply::encode(api, 0, &response)))
}

/// Removes from `response` what that release lacks.
pub(super) fn limit(response: &mut ApiVersionsResponse, release: KafkaRelease) {
    response.api_keys.retain_mut(|api| {
        let highest = ApiKey::of(api.api_key).and_then(|key| release.highest_version(key));
        api.max_version = api.max_version.min(highest.unwrap_or(-1));

        // Kafka 4 still advertises Produce 0, without which older librdkafka does not compress.
        if !release.has_old_versions()
            && api.api_key != ApiKey::Produce as i16
            && let Some(entry) = gofka_api::find(api.api_key)
        {
            api.min_version = entry.api.lowest();
        }
        api.min_version <= api.max_version
    });
    if release < KafkaRelease::WITH_FEATURES {
        response.supported_features.clear();
        response.finalized_features.clear();
    }
}
