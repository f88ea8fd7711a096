//! `gofka queue create`: sets up a topic and a share group that retry slowly and lose no job.

use std::time::Duration;

use clap::Args;
use gofka_admin::queue::redrive::DEAD_LETTERS;
use gofka_admin::queue::settings::{BACKOFF_MS, TAKES_DEAD_LETTERS};
use gofka_admin::{ConnectionSettings, List, configs, topics};
use gofka_client::text;
use gofka_core::config::units;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};

use super::settings::{BACKOFF, COPY, DELIVERY_LIMIT, GroupSettings, RESET};
use crate::{Output, Stop, say};

/// Set up a queue with retry backoff and a dead-letter topic
///
/// The command creates the topic and the dead-letter topic unless they exist. The share group
/// starts at the oldest job, waits before each retry, and keeps a copy of each job that it gives
/// up. Dead letters stay until you trim their topic. A setting that the group already has is
/// changed only if you pass its flag.
///
/// Example: gofka queue create mailers mails --backoff 1m
#[derive(Args, Debug)]
pub(super) struct Create {
    /// The share group
    group: String,
    /// The topic that has the jobs
    topic: String,
    /// The number of partitions of a new topic [default: the broker's num.partitions]
    #[arg(short, long, value_name = "N", default_value_t = -1, hide_default_value = true)]
    partitions: i32,
    /// The wait before the first retry, which doubles for each further one [default: 30s]
    #[arg(long, value_name = "DURATION", value_parser = units::duration)]
    backoff: Option<Duration>,
    /// The most deliveries of a job [default: the broker's group.share.delivery.count.limit]
    #[arg(long, value_name = "N")]
    deliveries: Option<u16>,
    /// The dead-letter topic [default: dlq.GROUP]
    #[arg(long, value_name = "TOPIC")]
    dead_letter_topic: Option<String>,
    #[command(flatten)]
    output: Output,
}

impl Create {
    pub(super) fn run(self, access: &ConnectionSettings) -> Result<(), Stop> {
        let (mut client, group) = (access.connect()?, &self.group);
        let present = GroupSettings::read(&mut client, group)?;
        let value = |name, flag: Option<String>, default: &str| {
            flag.or(present.own(name).map(str::to_owned)).unwrap_or_else(|| default.to_owned())
        };
        let dead_letters = value(DEAD_LETTERS, self.dead_letter_topic, &format!("dlq.{group}"));
        let mut settings = vec![
            (RESET, value(RESET, None, "earliest")),
            (DEAD_LETTERS, dead_letters.clone()),
            (COPY, value(COPY, None, "true")),
        ];
        settings.extend(self.deliveries.map(|limit| (DELIVERY_LIMIT, limit.to_string())));
        if present.get(BACKOFF).is_some() {
            let flag = self.backoff.map(|wait| wait.as_millis().to_string());
            settings.push((BACKOFF, value(BACKOFF, flag, BACKOFF_MS)));
        } else {
            say("gofka: warning: this broker has no retry backoff, so it retries a job at once");
        }
        let model = CreatableTopic::default().with_replication_factor(-1);
        let jobs = model.clone().with_num_partitions(self.partitions);
        topics::create(&mut client, &[self.topic], &jobs, true)?;
        let configs =
            [(TAKES_DEAD_LETTERS, "true"), ("retention.ms", "-1")].map(|(name, value)| {
                CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value)))
            });
        let model = model.with_num_partitions(1).with_configs(configs.into());
        topics::create(&mut client, std::slice::from_ref(&dead_letters), &model, true)?;
        // The topic may have existed.
        let enable = vec![(TAKES_DEAD_LETTERS.to_owned(), Some("true".to_owned()))];
        configs::change(&mut client, &configs::Resource::topic(&dead_letters), enable)?;
        let changes =
            settings.iter().map(|(name, value)| ((*name).to_owned(), Some(value.clone())));
        configs::change(&mut client, &configs::Resource::group(group), changes.collect())?;
        let mut list = List::new(&["setting", "value"]);
        for (name, value) in settings {
            list.push([name.into(), value.into()]);
        }
        self.output.print(&list)
    }
}
