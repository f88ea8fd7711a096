//! Which new connections end with a reset when the broker stops.
//!
//! franz-go interprets an orderly close before its first response as wrong TLS or SASL settings,
//! and fails its buffered records; after a reset it retries. Sarama's admin client retries only
//! after an orderly close. Called by `connection.rs`.

use gofka_requests::ConnectionInfo;
use tokio::net::TcpStream;

use super::connection_context::ConnectionContext;

/// What franz-go calls itself in ApiVersions.
const FRANZ_GO: &str = "kgo";

/// Arranges for a new connection to close with a reset, if the broker is stopping and the client
/// may be franz-go. Returns whether it did.
pub(crate) fn if_due(
    socket: &TcpStream,
    shared: &ConnectionContext,
    info: &ConnectionInfo,
) -> bool {
    shared.stopping.is_cancelled()
        && info.software.get().is_none_or(|(name, _)| name == FRANZ_GO)
        && socket.set_zero_linger().is_ok()
}
