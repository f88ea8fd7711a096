//! Phases between which the broker is restarted; topics and groups go from one to the next.

use std::collections::HashSet;

use krafka::Result;
use krafka::admin::OffsetSpec::Latest;
use serde_json::{Value, json};

use crate::client::{Client, read};
use crate::groups::commit_as;
use crate::tools::{in_order, pause_for, until, values, wait};

const READY_AFTER: usize = 300;

/// Reads `count` records in the group from where it was, which should be `start`, and commits.
pub fn resume(client: &Client, start: u8, count: u8) -> Result<Value> {
    if start == 0 {
        client.arrange(1, &[])?;
        client.produce(client.records(100, 1))?;
    }
    let committed_before = client.committed(0)?;
    let member = client.member(client.insider()?)?;
    let mut found = read(&member, count.into())?;
    found.truncate(count.into());
    commit_as(&member, client, (start + count).into())?;
    wait(member.close())?;
    Ok(json!({
        "committed_before": committed_before,
        "first_offset": found[0].offset,
        "consumed": found.len(),
        "ordered": in_order(&found),
        "committed": client.committed(0)?,
        "log_end": client.offset(0, Latest)?,
    }))
}

pub fn idempotent_produce(client: &Client) -> Result<Value> {
    client.arrange(1, &[])?;
    let producer = wait(client.kafka.producer().idempotent(true).build())?;
    let mut sent = Vec::new();
    for record in client.records(1000, 1) {
        if sent.len() == READY_AFTER {
            eprintln!("PHASE ready");
        }
        // Slowly after that: the broker must go while there is something left to send.
        pause_for(if sent.len() < READY_AFTER { 1 } else { 20 });
        sent.push(wait(producer.enqueue(record))?);
    }
    Ok(json!({"acked": sent.into_iter().map(wait).collect::<Result<Vec<_>>>()?.len()}))
}

pub fn idempotent_read(client: &Client) -> Result<Value> {
    until("the log has its end", || Ok(client.offset(0, Latest).is_ok_and(|end| end >= 1000)))?;
    let found = client.read_all(1, 1000)?;
    let values = values(&found);
    Ok(json!({
        "count": found.len(),
        "in_order": values == (0..1000).map(|i| format!("value-{i}")).collect::<Vec<_>>(),
        "distinct": values.iter().collect::<HashSet<_>>().len(),
    }))
}
