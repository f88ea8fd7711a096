//! The console's list of a share group's jobs and dead letters, and the changes that send dead
//! letters back.

use std::collections::HashMap;

use gofka_admin::Result;
use gofka_admin::queue::unsent::{Letter, Unsent};
use gofka_admin::queue::{jobs, redrive, redrive_one};
use gofka_admin::record_json::Data;
use gofka_client::blocking::Client;
use gofka_core::record::Record;
use serde::Deserialize;
use serde_json::{Value, json};

use super::decoding::{Decoders, Decoding, Part, Schemas};
use super::request::{Change, ClientSettings, invalid};

/// The jobs that are listed of each state, and the dead letters.
const JOBS_MAX: usize = 100;
/// A longer key, value or reason of a dead letter is cut.
const SHOWN_BYTES_MAX: usize = 2_000;

/// The rows of `gofka queue jobs`, and the oldest dead letters that were not sent back.
pub(crate) fn list(settings: &ClientSettings, schemas: &Schemas, group: &str) -> Result<Value> {
    let mut client = settings.connect()?;
    let jobs = jobs::first(&mut client, group, JOBS_MAX)?;

    // A user may be allowed to see the jobs, but not the dead letter topic.
    let letters = dead_letters(&mut client, schemas, group);
    let letters = letters.unwrap_or_else(|why| {
        let needs = format!(
            ". This list needs DescribeConfigs on group {group}, Read on its dead letter topic, \
             and Read on group {group}.redrive"
        );
        json!({ "error": format!("{}{}", why.message, if why.is_denial() { &needs } else { "" }) })
    });
    Ok(json!({"jobs": jobs.to_json(), "limit": JOBS_MAX, "dead_letters": letters}))
}

/// Null if the group has no dead letter topic.
fn dead_letters(client: &mut Client, schemas: &Schemas, group: &str) -> Result<Value> {
    let Some(mut unsent) = Unsent::new(client, group)? else { return Ok(Value::Null) };
    let mut decodings = HashMap::new();
    let mut rows = Vec::new();

    let is_complete = unsent.read(JOBS_MAX, &mut |letter| {
        let Letter { source: (topic, partition), offset, place, time, reason, deliveries, job } =
            letter;
        let decoding = decodings
            .entry(topic.clone())
            .or_insert_with(|| Decoding::new(schemas.clone(), &topic, Decoders::default()));
        let job = job.map(|job| {
            let [key, value] = Part::BOTH.map(|part| readable(decoding, part, &job));
            json!({"key": key, "value": value})
        });

        rows.push(json!({
            "topic": topic,
            "partition": partition,
            "offset": offset,
            "place": place,
            "timestamp": time.0,
            "reason": reason.map(|reason| cut(reason.as_bytes())),
            "deliveries": deliveries,
            "job": job,
        }));
    })?;
    Ok(json!({"topic": unsent.topic, "letters": rows, "complete": is_complete}))
}

/// The start of a job's key or value, as JSON text if it has a schema.
fn readable(decoding: &mut Decoding, part: Part, job: &Record) -> Option<Value> {
    let data = if part == Part::Key { job.key.as_deref() } else { job.value.as_deref() }?;
    let headers = job.headers.iter().map(|(name, value)| (&name[..], value.as_deref()));

    Some(match decoding.decode_data(part, data, headers) {
        Some(Ok((decoded, _))) => cut(decoded.text().as_bytes()),
        _ => cut(data),
    })
}

fn cut(data: &[u8]) -> Value {
    match str::from_utf8(data) {
        Ok(text) if text.len() > SHOWN_BYTES_MAX => {
            let end = (0..=SHOWN_BYTES_MAX).rfind(|end| text.is_char_boundary(*end));
            format!("{}…", &text[..end.unwrap_or(0)]).into()
        }
        _ => json!(Data::of(&data[..data.len().min(SHOWN_BYTES_MAX)])),
    }
}

/// Does what `gofka queue redrive --job` does. The response has a `warning` if the job may run
/// twice.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Retry {
    group: String,
    /// Such as `mails-0:17`.
    job: String,
    #[serde(default)]
    dry_run: bool,
}

impl Change for Retry {
    fn describe(&self) -> String {
        format!("send the dead letter of job {} of group {} back", self.job, self.group)
    }

    fn is_preview(&self) -> bool {
        self.dry_run
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let id = self.job.parse().map_err(|why| invalid(format!("job: {why}")))?;
        let redrive = redrive::Redrive { group: self.group, ..Default::default() };
        let mut client = settings.connect()?;

        let plan = redrive_one::Plan::new(&redrive, &mut client, id)?;
        let warning = plan.warning();
        if !self.dry_run {
            plan.send(&mut client)?;
        }
        Ok(json!({ "warning": warning }))
    }
}

/// Does what `gofka queue redrive` does, and returns its rows.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Redrive {
    group: String,
    #[serde(default)]
    dry_run: bool,
    #[serde(default)]
    skip_missing: bool,
}

impl Change for Redrive {
    fn describe(&self) -> String {
        format!("send the dead letters of group {} back", self.group)
    }

    fn is_preview(&self) -> bool {
        self.dry_run
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let (Self { group, dry_run, skip_missing }, mut client) = (self, settings.connect()?);
        let redrive = redrive::Redrive { group, dry_run, skip_missing, ..Default::default() };
        let plan = redrive.plan(&mut client)?;
        Ok(match plan.question {
            Some(_) => redrive.send(&mut client, &plan, &|| false)?.to_json(),
            None => plan.list.to_json(),
        })
    }
}
