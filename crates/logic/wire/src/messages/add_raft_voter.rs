//! AddRaftVoter (80), versions 0-1.

use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

super::messages! {
    api AddRaftVoter, versions 0..=1, flexible from 0, older in the codec;
    request AddRaftVoterRequest {
        cluster_id: Option<StrBytes>,
        timeout_ms: i32,
        voter_id: i32,
        voter_directory_id: Uuid,
        listeners: Vec<Listener>,
        ack_when_committed: bool [1..] = true,
    }
    response AddRaftVoterResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
    }
    struct Listener { name: StrBytes, host: StrBytes, port: u16 }
}
