//! The parameters `delay`, `lock` and `reason`. None of them is ever ignored silently.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::config::group_setting;
use gofka_core::share_job::{DUE_HEADER, JobOptions};
use gofka_rest_format::{Error, Result};
use gofka_wire::messages::Raw;

use crate::client::Client;

const HEADER_SETTING: &str = group_setting::SHARE_DELIVERY_TIME_HEADER.name();

/// The tagged field that takes `options` to the leaders of `group`.
pub(super) fn encode(client: &Client, group: &str, options: &JobOptions) -> Result<Raw> {
    if *options == JobOptions::default() {
        return Ok(Raw(None));
    }

    if let Some(node) = client.image().broker_before_0_6() {
        let why = format!(
            "broker {node} runs a release without delay, lock and reason. Upgrade all nodes first"
        );
        return Err(Error::new(503, why));
    }
    if let Some(lock) = options.lock {
        let settings = client.gateway.broker.shares.settings(&group.into());
        if !settings.may_renew && lock > settings.lock_duration {
            let why = "the group has share.renew.acknowledge.enable=false, so no lock may be \
                       longer than its share.record.lock.duration.ms";
            return Err(Error::new(40301, why));
        }
    }

    Ok(Raw(Some(serde_json::to_vec(options).expect("all keys are strings").into())))
}

/// The record headers with which the queues of `topic` wait for `delay`.
pub(crate) async fn due_headers(
    client: &Client,
    topic: &str,
    delay: Duration,
) -> Result<Vec<(Bytes, Option<Bytes>)>> {
    // The queue may just have been created on another broker.
    let names = if let Ok(names) = header_names(client, topic) {
        names
    } else {
        client.refresh().await?;
        header_names(client, topic)?
    };

    let due = client.gateway.broker.clock.now().wall.0 + delay.as_millis() as i64;
    let due = Bytes::from(due.to_string());
    Ok(names.iter().map(|name| (name.to_string().into(), Some(due.clone()))).collect())
}

/// Only the topic's `retention.wait.for.queues` tells which groups read it.
fn header_names(client: &Client, topic: &str) -> Result<BTreeSet<Arc<str>>> {
    let queues = client.topic_config(topic).queues;
    if queues.is_empty() {
        let why = format!(
            "topic {topic} names no queue that would wait for the delay, so nothing was written. \
             Run gofka queue create GROUP {topic} --keep-jobs"
        );
        return Err(Error::new(409, why));
    }

    let header = |group: &String| {
        let settings = client.gateway.broker.shares.settings(&group.as_str().into());
        settings.delays.header.ok_or_else(|| {
            let why = format!(
                "the queue {group} would ignore the delay, so nothing was written. Run gofka \
                 config set --group {group} {HEADER_SETTING}={DUE_HEADER}"
            );
            Error::new(409, why)
        })
    };
    queues.iter().map(header).collect()
}
