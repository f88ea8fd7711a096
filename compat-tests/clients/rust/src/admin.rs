//! Topics, their settings, deleted records, and what the broker refuses.

use krafka::admin::{ConfigResource, NewTopic, OffsetSpec};
use krafka::{ConsumerRecord, Record, Result};
use serde_json::{Value, json};

use crate::client::{Client, ask, read};
use crate::tools::{only, outcome, step, until, wait};

fn grow(client: &Client, total: i32) -> Value {
    outcome(only(ask!(client, create_partitions([(&client.topic, total)]))))
}

fn alter(client: &Client, key: &str, value: &str) -> Value {
    outcome(client.alter(ConfigResource::topic(&client.topic), key, value))
}

/// The value and its source.
fn setting(client: &Client, key: &str) -> Result<Value> {
    let entry = client.setting(ConfigResource::topic(&client.topic), key)?;
    Ok(match entry.config_source {
        1 => json!([entry.value, "DYNAMIC_TOPIC_CONFIG"]),
        5 => json!([entry.value, "DEFAULT_CONFIG"]),
        other => json!([entry.value, other]),
    })
}

/// How many topics begin with the scenario's name.
fn listed(client: &Client) -> Result<usize> {
    Ok(ask!(client, list_topics())?.iter().filter(|name| name.starts_with(&client.topic)).count())
}

pub fn topic_admin(client: &Client) -> Result<Value> {
    let create = || outcome(client.create(client.new_topic(3, &[("retention.ms", "7200000")])));
    let has = |count| until("the partitions are seen", || Ok(client.partitions().ok() == count));
    let mut seen = json!({"create": create()});
    has(Some(3))?;
    seen["create_again"] = create();
    seen["partitions"] = step(client.partitions());
    seen["listed"] = json!(listed(client)? == 1);
    seen["create_partitions"] = grow(client, 5);
    has(Some(5))?;
    seen["partitions_after"] = step(client.partitions());
    seen["shrink"] = grow(client, 2);
    seen["alter"] = alter(client, "max.message.bytes", "123456");
    until("the value is seen", || Ok(setting(client, "max.message.bytes")?[0] == "123456"))?;
    for key in ["max.message.bytes", "retention.ms"] {
        seen["configs"][key] = setting(client, key)?;
    }
    seen["default"]["cleanup.policy"] = setting(client, "cleanup.policy")?;
    seen["delete"] = outcome(client.delete());
    has(None)?;
    seen["describe_deleted"] = step(client.partitions());
    seen["delete_deleted"] = outcome(client.delete());
    Ok(seen)
}

pub fn errors(client: &Client) -> Result<Value> {
    client.arrange(1, &[("max.message.bytes", "10000")])?;
    let gone = client.beside("gone");
    let of_size = |bytes| outcome(client.produce(vec![Record::new(&client.topic, vec![7; bytes])]));
    // Its constructor would refuse some of these itself.
    let changed = |change: &dyn Fn(&mut NewTopic)| {
        let mut topic = gone.new_topic(1, &[]);
        change(&mut topic);
        outcome(client.create(topic))
    };
    let named = |name: &str| changed(&|topic| topic.name = name.into());
    let with = |key, value| outcome(client.create(gone.new_topic(1, &[(key, value)])));
    Ok(json!({
        "too_large": of_size(51_200),
        "fits": of_size(5000),
        "unknown_topic_metadata": step(gone.partitions()),
        "bad_name": named("a/b"),
        "dots": named(".."),
        "long_name": named(&"n".repeat(250)),
        "longest_name": named(&format!("{:n<249}", client.topic)),
        "bad_config_name": with("no.such.config", "1"),
        "bad_config_value": with("retention.ms", "soon"),
        "bad_choice": with("cleanup.policy", "shred"),
        "out_of_range": with("segment.bytes", "1"),
        "replication": changed(&|topic| topic.replication_factor = 9),
        "partitions_zero": changed(&|topic| topic.num_partitions = 0),
        "alter_bad_value": alter(client, "retention.ms", "soon"),
        "alter_unknown_key": alter(client, "no.such.config", "1"),
        "alter_unknown_topic": alter(&gone, "retention.ms", "1"),
        "grow_unknown_topic": grow(&gone, 5),
        "delete_unknown_topic": outcome(gone.delete()),
        "delete_unknown_group": outcome(gone.delete_group()),
        "describe_unknown_group": step(gone.state()),
        "unknown_group": step(client.committed(0)),
    }))
}

pub fn delete_records(client: &Client) -> Result<Value> {
    client.arrange(1, &[])?;
    client.produce(client.records(50, 1))?;
    let low_watermark = client.delete_records(20)?;
    let found = read(&client.reader(client.outsider()?, 1, Some(0))?, 30)?;
    Ok(json!({
        "low_watermark": low_watermark,
        "earliest": client.offset(0, OffsetSpec::Earliest)?,
        "latest": client.offset(0, OffsetSpec::Latest)?,
        "read": found.len(),
        "first": found[0].offset,
        "beyond": step(client.delete_records(51)),
        "backwards": step(client.delete_records(10)),
        "everything": step(client.delete_records(-1)),
        "then_earliest": client.offset(0, OffsetSpec::Earliest)?,
    }))
}

pub fn list_many(client: &Client) -> Result<Value> {
    let all: Vec<_> = (0..100).map(|i| client.beside(&i.to_string())).collect();
    let answers = ask!(client, create_topics(all.iter().map(|it| it.new_topic(1, &[]))))?;
    until("all topics are listed", || Ok(listed(client)? >= 100))?;
    client.produce(all.iter().map(|it| Record::new(&it.topic, it.topic.clone())).collect())?;
    let reader = wait(client.outsider()?.build())?;
    wait(reader.subscribe(all.iter().map(|it| &it.topic)))?;
    let found = read(&reader, 100)?;
    let is_at_home = |record: &ConsumerRecord| record.value_str() == Some(&*record.topic);
    Ok(json!({
        "created": answers.values().flatten().count(),
        "listed": listed(client)?,
        "read": found.len(),
        "right": found.iter().all(is_at_home),
    }))
}
