//! The settings of a share group that decide whether jobs can be lost, and warnings about them.

use gofka_admin::groups::shares;
use gofka_admin::queue::redrive::DEAD_LETTERS;
pub(super) use gofka_admin::queue::settings::{BACKOFF, COPY, DELIVERY_LIMIT, RESET};
use gofka_admin::{OffsetSpec, Result, configs, offsets};
use gofka_client::blocking::Client;
use gofka_client::name_of;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

/// Kafka's `ConfigEntry.ConfigSource` of a group's own setting.
const OWN: i8 = 8;

/// The name, value and source of each setting.
pub(super) struct GroupSettings(Vec<(String, Option<String>, i8)>);

impl GroupSettings {
    pub(super) fn read(client: &mut Client, group: &str) -> Result<Self> {
        configs::settings(client, &configs::Resource::group(group)).map(Self)
    }

    /// `None` if the broker has no such setting.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|it| it.0 == name).map(|it| it.1.as_deref().unwrap_or_default().trim())
    }

    /// The value, if it is set on the group itself and is not empty.
    pub(super) fn own(&self, name: &str) -> Option<&str> {
        let is_own = self.0.iter().any(|it| it.0 == name && it.2 == OWN);
        self.get(name).filter(|value| is_own && !value.is_empty())
    }

    /// What a worker of `group` has to know before it takes jobs from `topic`.
    pub(super) fn warnings(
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
