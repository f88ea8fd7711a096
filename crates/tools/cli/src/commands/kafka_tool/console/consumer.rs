//! `kafka-console-consumer`.

use std::time::Duration;

use gofka_admin::{OffsetSpec, Result, fail, offsets};
use gofka_client::blocking::Client;
use gofka_client::{Offsets, random_text, text};
use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;

use super::formatter::Formatter;
use super::{Properties, client_settings};
use crate::commands::consume::Reader;
use crate::commands::consume::pattern::PatternSubscription;
use crate::commands::kafka_tool::connection::wait_for_broker;
use crate::commands::kafka_tool::flags::{Flags, Tool, number};
use crate::record_format::RecordFormat;
use crate::{Stop, librdkafka, say};

pub(in crate::commands::kafka_tool) const TOOL: Tool = Tool {
    name: "kafka-console-consumer",
    instead: "gofka consume",
    flags: "topic= include|whitelist= group= from-beginning partition= offset= max-messages= \
            timeout-ms= isolation-level= formatter= formatter-property|property= formatter-config= \
            key-deserializer= value-deserializer= command-property|consumer-property= \
            command-config|consumer.config= new-consumer",
    run,
};

const PROPERTIES: &str = "allow.auto.create.topics auto.commit.interval.ms auto.offset.reset \
    client.id client.rack enable.auto.commit fetch.max.bytes fetch.max.wait.ms=fetch.wait.max.ms \
    fetch.min.bytes group.id group.instance.id group.protocol group.remote.assignor \
    heartbeat.interval.ms isolation.level max.partition.fetch.bytes max.poll.interval.ms \
    session.timeout.ms";

/// What makes librdkafka behave like the Java client.
const DEFAULTS: [(&str, &str); 4] = [
    ("isolation.level", "read_uncommitted"),
    ("allow.auto.create.topics", "true"),
    ("enable.auto.offset.store", "false"),
    // A topic that is created later would be noticed only after five minutes.
    ("topic.metadata.refresh.interval.ms", "2000"),
];

fn run(mut flags: Flags) -> Result<(), Stop> {
    let (source, topic) = flags.required(&["topic", "include"])?;
    // There is no other consumer since Kafka 2.0.
    flags.switch("new-consumer");
    let from_beginning = flags.switch("from-beginning");
    let start = if source == "topic" { start(&mut flags, from_beginning)? } else { None };
    let count = limit(&mut flags, "max-messages")?.unwrap_or(u64::MAX);
    let timeout_ms = limit(&mut flags, "timeout-ms")?;
    let group = flags.value("group")?;
    let isolation = flags.value("isolation-level")?;
    let format = RecordFormat::Console(Box::new(Formatter::from_flags(&mut flags)?));
    let (access, mut properties) = client_settings(flags, PROPERTIES)?;
    set(&mut properties, "group.id", group, "--group")?;
    let reset = from_beginning.then(|| "earliest".to_owned());
    set(&mut properties, "auto.offset.reset", reset, "--from-beginning")?;
    properties.extend(isolation.map(|level| ("isolation.level".to_owned(), level)));
    let has_group = properties.contains_key("group.id");
    if has_group && start.is_some() {
        return fail!("a group and --partition cannot be combined");
    }
    let commits = properties
        .get("enable.auto.commit")
        .map_or(has_group, |value| value.eq_ignore_ascii_case("true"));

    let mut config = librdkafka::config(&access, "console-consumer");
    config.set("group.id", format!("console-consumer-{:.8}", random_text()));
    config.set("enable.auto.commit", commits.to_string());
    for (key, value) in DEFAULTS {
        config.set(key, value);
    }
    config.extend(properties);
    let pattern = (source == "include").then(|| PatternSubscription::new(&topic)).transpose()?;
    let topics = Vec::from_iter(pattern.is_none().then_some(topic));
    if pattern.is_some() {
        // A deleted topic must not come back.
        config.set("allow.auto.create.topics", "false");
    }
    let mut client = wait_for_broker(&access)?;
    // librdkafka would keep trying if the listener requires authentication.
    client.ids()?;
    if config.get("allow.auto.create.topics") == Some("true") {
        request_creation(&mut client, &topics[0])?;
    }
    let mut reader =
        Reader::new(&config, format, count, commits).map_err(|error| librdkafka::plain(&error))?;
    reader.silence_max = timeout_ms.map(Duration::from_millis);
    reader.awaits_topics = true;
    reader.pattern = pattern;
    let done = if let Some((partition, offset)) = start {
        let mut found = client.topics(Some(&topics))?;
        offsets::choose(&mut found, &[partition])?;
        reader.follow(&offsets::resolve(&mut client, &found, offset)?)
    } else {
        if commits {
            // The consumer waits for a topic that is missing, and reports other errors itself.
            let starts = start_offsets(&mut client, &topics, config.get("auto.offset.reset"));
            reader.commit_starts(starts.unwrap_or_default());
        }
        reader.share(&topics, &access)
    };
    say(&format!("Processed a total of {} messages", count - reader.left()));
    done
}

/// The Java client has its topic created at once, and so does not miss the first records.
fn request_creation(client: &mut Client, topic: &str) -> Result<()> {
    let topic = MetadataRequestTopic::default().with_name(Some(text(topic).into()));
    let request = MetadataRequest::default().with_topics(Some(vec![topic]));
    client.any().call(12, &request.with_allow_auto_topic_creation(true))?;
    Ok(())
}

/// Where a group without offsets begins in `topics`, or in all topics if that is empty.
fn start_offsets(client: &mut Client, topics: &[String], reset: Option<&str>) -> Result<Offsets> {
    let start = match reset {
        None | Some("latest") => OffsetSpec::End,
        Some("earliest") => OffsetSpec::Beginning,
        Some(_) => return Ok(Offsets::new()),
    };
    let found = client.topics(Some(topics).filter(|topics| !topics.is_empty()))?;
    offsets::resolve(client, &offsets::led(&found), start)
}

/// The partition of `--partition`, and where to start in it.
fn start(flags: &mut Flags, from_beginning: bool) -> Result<Option<(i32, OffsetSpec)>> {
    let offset = flags.value("offset")?.map(|offset| offset.to_lowercase());
    let Some(partition) = flags.number("partition")? else {
        return if offset.is_some() { fail!("--offset requires --partition") } else { Ok(None) };
    };
    let offset = match (offset.as_deref(), from_beginning) {
        (Some(_), true) => return fail!("--offset and --from-beginning cannot be combined"),
        (None, true) | (Some("earliest"), _) => OffsetSpec::Beginning,
        (None | Some("latest"), _) => OffsetSpec::End,
        (Some(offset), _) => {
            OffsetSpec::At(number::<u64>("offset", offset)?.try_into().unwrap_or(i64::MAX))
        }
    };
    Ok(Some((partition, offset)))
}

/// A negative value means that there is no limit.
fn limit(flags: &mut Flags, name: &str) -> Result<Option<u64>> {
    Ok(flags.number::<i64>(name)?.and_then(|limit| limit.try_into().ok()))
}

/// Sets a property to the value of a flag, which must not contradict it.
fn set(properties: &mut Properties, key: &str, value: Option<String>, flag: &str) -> Result<()> {
    let Some(value) = value else { return Ok(()) };
    match properties.insert(key.to_owned(), value.clone()) {
        Some(other) if other != value => fail!("{flag} contradicts {key}={other}; remove one"),
        _ => Ok(()),
    }
}
