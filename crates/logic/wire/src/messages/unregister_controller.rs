//! UnregisterController (94), version 0.

use kafka_protocol::protocol::StrBytes;

super::messages! {
    api UnregisterController, versions 0..=0, flexible from 0;
    request UnregisterControllerRequest { controller_id: i32 }
    response UnregisterControllerResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
    }
}
