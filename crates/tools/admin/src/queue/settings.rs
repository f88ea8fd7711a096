//! The settings that make a share group a queue, and warnings about those that can lose jobs.

use gofka_client::blocking::Client;
use gofka_client::name_of;
use gofka_core::share_job::DUE_HEADER;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use crate::groups::shares;
use crate::{OffsetSpec, Result, configs, list, offsets};

pub const BACKOFF: &str = "share.retry.backoff.ms";
pub const COPY: &str = "errors.deadletterqueue.copy.record.enable";
pub const DEAD_LETTERS: &str = "errors.deadletterqueue.topic.name";
pub const DELIVERY_LIMIT: &str = "share.delivery.count.limit";
pub const ISOLATION: &str = "share.isolation.level";
pub const ORDER: &str = "share.order.by.key";
pub const RESET: &str = "share.auto.offset.reset";
pub const BACKOFF_MS: &str = "30000";
/// Only a new queue gets these, because they would change what an existing one delivers.
pub const INITIAL: [(&str, &str); 2] =
    [(ISOLATION, "read_committed"), ("share.delivery.time.header", DUE_HEADER)];

pub const TAKES_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";
pub const WAITS_FOR: &str = "retention.wait.for.queues";

/// Kafka's `ConfigEntry.ConfigSource` of a group's own setting.
const OWN: i8 = 8;

/// The name, the value and the source of a setting.
type Setting = (String, Option<String>, i8);

/// The value of the setting `name`; `None` if the broker has no such setting.
fn value<'a>(all: &'a [Setting], name: &str) -> Option<&'a str> {
    let (_, value, _) = all.iter().find(|(known, ..)| known == name)?;
    Some(value.as_deref().unwrap_or_default().trim())
}

pub struct GroupSettings(Vec<Setting>);

impl GroupSettings {
    pub fn read(client: &mut Client, group: &str) -> Result<Self> {
        configs::settings(client, &configs::Resource::group(group)).map(Self)
    }

    /// `None` if the broker has no such setting.
    pub fn get(&self, name: &str) -> Option<&str> {
        value(&self.0, name)
    }

    /// The value, if it is set on the group itself and is not empty.
    pub fn own(&self, name: &str) -> Option<&str> {
        let is_own = self.0.iter().any(|it| it.0 == name && it.2 == OWN);
        self.get(name).filter(|value| is_own && !value.is_empty())
    }

    /// Whether `gofka queue create` or `gofka apply` has made the group a queue.
    pub fn is_queue(&self) -> bool {
        self.own(DEAD_LETTERS).is_some() || (self.own(RESET).is_some() && self.own(COPY).is_some())
    }

    pub fn is_ordered(&self) -> bool {
        self.get(ORDER).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The names of the settings that are set on the group itself.
    pub(super) fn own_names(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter(|(.., source)| *source == OWN).map(|(name, ..)| name)
    }

    /// What a worker of `group` has to know before it takes jobs from `topic`.
    pub fn warnings(
        &self,
        client: &mut Client,
        group: &str,
        topic: &MetadataResponseTopic,
    ) -> Vec<String> {
        let (name, mut warnings) = (name_of(topic), Vec::new());
        let risks = [
            (self.get(BACKOFF) == Some("0")).then_some("retries a failed job at once"),
            (self.get(DEAD_LETTERS) == Some(""))
                .then_some("keeps no dead letters of the jobs that it gives up"),
        ];
        let risks: Vec<&str> = risks.into_iter().flatten().collect();
        if !risks.is_empty() {
            let risks = risks.join(" and ");
            warnings.push(format!("group {group} {risks}; run gofka queue create {group} {name}"));
        }
        if self.get(RESET) == Some("latest")
            && let Ok(count @ 1..) = unread(client, group, topic)
        {
            warnings.push(format!(
                "group {group} starts at the end of {name} and skips {count} older jobs; to run \
                 them, stop the workers and run gofka group reset {group} --share --topic {name} \
                 --to beginning"
            ));
        }
        warnings
    }
}

/// The records of `topic`, if `group` has not begun to read it.
fn unread(client: &mut Client, group: &str, topic: &MetadataResponseTopic) -> Result<i64> {
    if shares::starts(client, group)?.offsets.keys().any(|(name, _)| name == name_of(topic)) {
        return Ok(0);
    }
    let led = offsets::led(std::slice::from_ref(topic));
    let begins: i64 = offsets::resolve(client, &led, OffsetSpec::Beginning)?.values().sum();
    Ok(offsets::resolve(client, &led, OffsetSpec::End)?.values().sum::<i64>() - begins)
}

/// What a topic's settings mean for the jobs in it.
pub(crate) struct TopicRetention {
    /// `retention.wait.for.queues`; `None` if the broker has no such setting.
    pub(crate) queues: Option<Vec<String>>,
    pub(crate) ms: Option<i64>,
    pub(crate) bytes: Option<i64>,
    pub(crate) compacts: bool,
}

impl TopicRetention {
    pub(crate) fn read(client: &mut Client, topic: &str) -> Result<Self> {
        let all = configs::settings(client, &configs::Resource::topic(topic))?;
        let policy = value(&all, "cleanup.policy").unwrap_or_default();
        let limit = |name| {
            let limit = value(&all, name)?.parse().ok();
            limit.filter(|limit| *limit >= 0 && policy.contains("delete"))
        };

        Ok(Self {
            queues: value(&all, WAITS_FOR).map(split_queues),
            ms: limit("retention.ms"),
            bytes: limit("retention.bytes"),
            compacts: policy.contains("compact"),
        })
    }

    pub(crate) fn waits_for(&self, group: &str) -> bool {
        self.queues.iter().flatten().any(|queue| queue == group)
    }

    /// The value of the setting with `group` added.
    pub(crate) fn with_queue(&self, group: &str) -> String {
        let queues = self.queues.iter().flatten().map(String::as_str).chain([group]);
        queues.collect::<Vec<_>>().join(",")
    }

    /// How `topic` can lose unfinished jobs of `group`, and what to do about each way.
    pub(crate) fn risks(&self, group: &str, topic: &str) -> Vec<String> {
        let mut risks = Vec::new();

        if let Some(ms) = self.ms.filter(|_| !self.waits_for(group)) {
            // A command that sets the whole list would undo the one for another queue.
            let command = if self.queues.is_some() && can_be_listed(group) {
                format!("queue create {} {topic} --keep-jobs", quoted(group))
            } else {
                format!("config set --topic {topic} retention.ms=-1")
            };
            risks.push(format!(
                "topic {topic} deletes unfinished jobs of {group} after {}; to keep them, run \
                 gofka {command}",
                list::duration(std::time::Duration::from_millis(ms as u64)),
            ));
        }
        if let Some(bytes) = self.bytes {
            risks.push(format!(
                "topic {topic} has retention.bytes={bytes}, which deletes unfinished jobs of \
                 {group} if a partition grows beyond it"
            ));
        }
        if self.compacts {
            risks.push(format!(
                "topic {topic} is compacted, so a job of {group} can be replaced by a later one \
                 with its key"
            ));
        }
        risks
    }
}

pub(crate) fn split_queues(list: &str) -> Vec<String> {
    list.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// Whether `group` can be one of a topic's `retention.wait.for.queues`.
pub(crate) fn can_be_listed(group: &str) -> bool {
    split_queues(group) == [group]
}

/// `word` as it is typed in a shell.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"=,._-".contains(&byte);
    if word.bytes().all(is_plain) {
        return word.to_owned();
    }
    shlex::try_quote(word).map_or_else(|_| "NAME".to_owned(), Into::into)
}
