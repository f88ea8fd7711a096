//! The benchmark `search`: how fast the console searches a topic, compared with how fast
//! `gofka consume` reads it.

use std::io::{self, Write as _};
use std::process::Stdio;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::{shell, wire};
use serde_json::{Value, json};

use super::load::Load;
use super::process::{self, monotonic_seconds};
use super::run::Run;

const TOPIC: &str = "searched";
/// The number of records that do not match. Each has 1,000 hexadecimal digits.
const RECORDS: u64 = 500_000;
/// The search text. It begins with characters that are frequent in the records.
const TEXT: &str = "cafe-4711";
/// The number of records that contain the text.
const MATCHES: usize = 3;
/// The number of matches that the page asks for.
const PAGE_SIZE: usize = 50;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn measure(run: &mut Run<'_>) -> Result<(), String> {
    if run.kind == Kind::Kafka {
        return Ok(());
    }
    let mut broker = run.prepare(&[("num.partitions", "6")]);
    broker.resume();
    fill(&broker)?;
    // Neither of the measured reads is the first one.
    consume(&broker)?;
    let (consumed, searched) = (rate(consume, &broker)?, rate(search, &broker)?);
    run.add("search", searched);
    run.add("consume", consumed);
    run.add("ratio", searched / consumed);
    Ok(())
}

fn fill(broker: &Broker) -> Result<(), String> {
    let (bootstrap, count) = (broker.bootstrap(), RECORDS.to_string());
    Load::spawn("produce", &bootstrap, &["--topic", TOPIC, "--count", &count])?.seen()?;
    let matching = format!("order {TEXT} has failed\n").repeat(MATCHES);
    let done = shell::run(&format!("produce {TOPIC} -b {bootstrap}"), &matching);
    if !done.status.success() {
        return Err(format!("gofka produce has failed: {}", done.complaint));
    }
    process::write_dirty_pages();
    Ok(())
}

/// The MB/s at which `read` goes through the topic.
fn rate(read: fn(&Broker) -> Result<(), String>, broker: &Broker) -> Result<f64, String> {
    let begin = monotonic_seconds();
    read(broker)?;
    Ok(RECORDS as f64 / 1e3 / (monotonic_seconds() - begin))
}

fn consume(broker: &Broker) -> Result<(), String> {
    let mut command = gofka_command();
    command.args(["consume", TOPIC, "--to", "end", "-b", &broker.bootstrap()]);
    let output = command.stdin(Stdio::null()).stdout(Stdio::null()).output();
    let output = output.map_err(|cause| format!("cannot start gofka consume: {cause}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("gofka consume has failed: {}", String::from_utf8_lossy(&output.stderr)))
}

/// Requests one step after another, as the page does, until the search is complete.
fn search(broker: &Broker) -> Result<(), String> {
    let filter = json!({"text": TEXT, "field": "any", "match_case": false});
    let mut step = json!({"topic": TOPIC, "filter": filter});
    let (mut matches, mut scanned) = (0, 0);
    loop {
        step["count"] = PAGE_SIZE.saturating_sub(matches).into();
        let mut response =
            post(broker, &step).map_err(|cause| format!("the search has failed: {cause}"))?;
        matches += response["records"].as_array().map_or(0, Vec::len);
        scanned += response["scanned"].as_u64().unwrap_or(0);
        step["cursor"] = response["cursor"].take();
        if step["cursor"].is_null() {
            break;
        }
    }
    if matches == MATCHES && scanned == RECORDS + MATCHES as u64 {
        return Ok(());
    }
    Err(format!("the search is wrong: it found {matches} matches in {scanned} records"))
}

/// Sends one step of a search, with the headers of the console's page.
fn post(broker: &Broker, step: &Value) -> io::Result<Value> {
    let body = step.to_string();
    let request = format!(
        "POST /console/api/records/search HTTP/1.1\r\nHost: localhost\r\n\
         Origin: http://localhost\r\nX-Gofka-Console: 1\r\nContent-Length: {}\r\n\
         Connection: close\r\n\r\n{body}",
        body.len()
    );
    let mut stream = wire::connect(broker.http_address(), REQUEST_TIMEOUT)?;
    stream.write_all(request.as_bytes())?;
    let response = io::read_to_string(stream)?;
    match response.split_once("\r\n\r\n") {
        Some((head, json)) if head.starts_with("HTTP/1.1 200") => Ok(serde_json::from_str(json)?),
        _ => Err(io::Error::other(response)),
    }
}
