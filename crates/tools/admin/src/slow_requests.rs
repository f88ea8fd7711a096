//! Lists slow requests, and where their time went.

use std::cmp::Reverse;

use gofka_core::trace::{SlowRequest, Stage};
use serde_json::Value;

use crate::{List, list};

/// A column for each of [`Stage::ALL`].
pub const STAGES: [&str; Stage::ALL.len()] = [
    "request_queue_ms",
    "local_ms",
    "sync_ms",
    "replicas_ms",
    "remote_ms",
    "response_queue_ms",
    "response_send_ms",
];
const BEFORE_STAGES: [&str; 13] = [
    "time",
    "node",
    "api",
    "version",
    "total_ms",
    "spent_in",
    "client_id",
    "principal",
    "peer",
    "request_bytes",
    "response_bytes",
    "error",
    "long_poll_ms",
];

/// A row for each request, with the node that handled it.
pub fn list(requests: &[(i32, SlowRequest)]) -> List {
    let mut list = List::new(&[&BEFORE_STAGES[..], &STAGES].concat());
    for (node, request) in requests {
        let mut row: Vec<Value> = vec![
            list::time_with_ms(request.time_ms),
            (*node).into(),
            request.api.as_str().into(),
            request.version.into(),
            ms(request.total_us),
            spent_in(request).into(),
            request.client_id.clone().into(),
            request.principal.as_str().into(),
            request.peer.as_str().into(),
            request.request_bytes.into(),
            request.response_bytes.into(),
            request.error.clone().into(),
            ms(request.long_poll_us),
        ];
        let of_stage = |stage: Stage| request.stages_us.get(stage.name()).copied().map(ms);
        row.extend(Stage::ALL.map(|stage| Value::from(of_stage(stage))));
        list.push_all(row);
    }
    list
}

fn ms(micros: u32) -> Value {
    (f64::from(micros) / 1_000.0).into()
}

/// The stages that took at least 5% of the time, such as `sync 91 %, local 8 %`.
fn spent_in(request: &SlowRequest) -> String {
    let total = u64::from(request.total_us.max(1));
    let percent = |micros: u32| (u64::from(micros) * 100 + total / 2) / total;
    let mut stages: Vec<_> = request.stages_us.iter().map(|(it, us)| (it, percent(*us))).collect();
    stages.retain(|(_, percent)| *percent >= 5);
    stages.sort_by_key(|(_, percent)| Reverse(*percent));
    let parts = stages.iter().map(|(stage, percent)| format!("{stage} {percent} %"));
    parts.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_stage_has_its_column() {
        assert_eq!(STAGES.map(str::to_owned), Stage::ALL.map(|it| format!("{}_ms", it.name())));
    }

    #[test]
    fn a_row_says_where_the_time_went() {
        let stages = [("local", 800), ("sync", 9_100), ("response_send", 100)];
        let request = SlowRequest {
            time_ms: 1_769_860_800_123,
            client_id: Some("\u{1b}[2J\n".to_owned()),
            total_us: 10_000,
            stages_us: stages.map(|(stage, micros)| (stage.to_owned(), micros)).into(),
            ..SlowRequest::default()
        };
        let list = list(&[(2, request)]);
        let row = &list.to_json()[0];
        assert_eq!(row["time"], "2026-01-31T12:00:00.123Z");
        assert_eq!(row["spent_in"], "sync 91 %, local 8 %");
        assert_eq!((&row["sync_ms"], &row["replicas_ms"]), (&9.1.into(), &Value::Null));
    }
}
