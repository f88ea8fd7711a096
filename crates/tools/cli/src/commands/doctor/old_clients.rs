//! Names the clients that send request versions which Kafka 4 has removed.

use super::findings::Findings;

const CLIENTS_SHOWN: usize = 5;

pub(super) fn check(id: i32, clients: &[String], findings: &mut Findings) {
    if clients.is_empty() {
        return;
    }

    // The node lists stuck clients and those with refused requests first.
    let (shown, others) = clients.split_at(clients.len().min(CLIENTS_SHOWN));
    let more = match others.len() {
        0 => String::new(),
        count => format!(", and {count} more that the metric gofka_old_requests_total names"),
    };

    let detail = format!(
        "these clients have sent request versions that Kafka 4 has removed: {}{more}. The node \
         serves those that it has not refused, but Fetch below version 4 has no headers, \
         transactions or zstd. Upgrade the clients, or raise their Kafka version setting",
        shown.join("; ")
    );
    findings.warn(format!("node {id}: old clients"), detail);
}
