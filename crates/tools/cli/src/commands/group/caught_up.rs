//! `gofka group lag --wait`: waits until groups have committed all records.

use std::time::Duration;

use gofka_admin::groups::lag::{self, Query};
use gofka_admin::{List, Result, clock, fail};
use gofka_client::blocking::Client;
use serde_json::Value;

const INTERVAL: Duration = Duration::from_millis(20);

/// The lag of `groups`, once it is zero.
pub(super) fn wait(
    client: &mut Client,
    groups: &[String],
    query: Query,
    timeout: Duration,
) -> Result<List> {
    let since = clock::timer_now();
    loop {
        let obstacle = match attempt(client, groups, query) {
            Ok((list, None)) => return Ok(list),
            Ok((_, Some(why))) => why,
            Err(error) if error.is_denial() => return Err(error),
            Err(error) => {
                // The group may not exist yet, or a node may be restarting.
                let _ = gofka_client::blocking::wait(client.reconnect());
                error.message
            }
        };
        if since.elapsed() >= timeout {
            return fail!("after {}, {obstacle}", humantime::format_duration(timeout));
        }
        std::thread::park_timeout(INTERVAL.max(since.elapsed() / 10).min(Duration::from_secs(1)));
    }
}

/// The lag of `groups`, and why one of them has not caught up.
fn attempt(client: &mut Client, groups: &[String], query: Query) -> Result<(List, Option<String>)> {
    let (list, warnings) = lag::lag(client, groups, query)?;
    let mut obstacle = warnings.into_iter().next();
    obstacle = obstacle.or_else(|| groups.iter().find_map(|group| behind(&list, group)));

    for group in groups {
        if obstacle.is_none() {
            obstacle = lag::missing_from(client, group, &list)?;
        }
    }
    Ok((list, obstacle))
}

/// Why `group` has not caught up, by its rows in `list`.
fn behind(list: &List, group: &str) -> Option<String> {
    let rows = list.rows.iter().map(|row| list.object(row)).filter(|row| row["group"] == group);
    let rows: Vec<Value> = rows.collect();
    if rows.iter().all(|row| row["committed"].is_null()) {
        return Some(format!("group {group} has not committed any offset"));
    }
    let row = rows.iter().find(|row| row["lag"] != 0 && row["end"] != 0)?;
    let partition = format!("{}-{}", row["topic"].as_str().unwrap_or_default(), row["partition"]);
    Some(match row["lag"].as_i64() {
        Some(lag) => format!("group {group} still has a lag of {lag} in {partition}"),
        None => format!("group {group} has no known position in {partition}"),
    })
}
