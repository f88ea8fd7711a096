//! Whether a group protocol is enabled: its feature is on, and the broker's settings list it.
//!
//! Called by the handlers of consumer and streams groups.

use gofka_coordinators::coordinator::View;
use gofka_core::config::broker_setting;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_raft::{GROUP_FEATURE, STREAMS_FEATURE};
use gofka_requests::RequestContext;

/// A value of a client's `group.protocol`.
pub(crate) struct GroupProtocol {
    name: &'static str,
    feature: &'static str,
}

pub(crate) const CONSUMER: GroupProtocol =
    GroupProtocol { name: "consumer", feature: GROUP_FEATURE };
pub(crate) const STREAMS: GroupProtocol =
    GroupProtocol { name: "streams", feature: STREAMS_FEATURE };

impl GroupProtocol {
    /// Refuses a member if the protocol is disabled, and logs that, because some clients silently
    /// fall back to classic groups.
    pub(crate) fn check_served(
        &self,
        context: &RequestContext,
        view: &View,
    ) -> Result<(), ApiError> {
        let Some(refusal) = self.not_served(context, view) else { return Ok(()) };
        let (client, why) =
            (context.client_shown(), refusal.message.as_deref().unwrap_or_default());
        let problem = format_args!(
            "client {client:?} uses group.protocol={}, which is not enabled: {why}",
            self.name
        );
        context.broker.hints.warn(context.now.monotonic, context.peer(), problem);
        Err(refusal)
    }

    /// Why the protocol is disabled, or `None` if it is enabled.
    pub(crate) fn not_served(&self, context: &RequestContext, view: &View) -> Option<ApiError> {
        let Self { name, feature } = *self;
        let listed = context
            .broker
            .config
            .fixed
            .0
            .get(broker_setting::GROUP_COORDINATOR_REBALANCE_PROTOCOLS.name());
        let why = if view.image().features.get(feature).is_none_or(|level| *level < 1) {
            format!(
                "the feature {feature} is at level 0 until all brokers run a release that \
                 supports it, or until you upgrade the feature"
            )
        } else if listed.is_some_and(|all| all.split(',').all(|it| it.trim() != name)) {
            format!("group.coordinator.rebalance.protocols does not list {name}")
        } else {
            return None;
        };
        Some(ApiError::new(ErrorCode::UnsupportedVersion, why))
    }
}
