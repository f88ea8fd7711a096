//! Keeps a consumer subscribed to the topics that match a Java regular expression.
//!
//! librdkafka's own patterns have POSIX syntax, in which `\d` does not match a digit.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use gofka_admin::{Result, clock};
use gofka_core::java_pattern::JavaPattern;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext};
use rdkafka::metadata::MetadataTopic;

use crate::librdkafka::plain;

/// The pause between searches for new topics, and the time that one may take.
const INTERVAL: Duration = Duration::from_secs(2);
const INTERNAL: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];

pub(crate) struct PatternSubscription {
    pattern: JavaPattern,
    topics: BTreeSet<String>,
    searched_at: Option<Instant>,
}

impl PatternSubscription {
    pub(crate) fn new(text: &str) -> Result<Self> {
        let pattern =
            JavaPattern::new(text).map_err(|why| format!("{text} is an invalid regex: {why}"))?;
        Ok(Self { pattern, topics: BTreeSet::new(), searched_at: None })
    }

    /// Those of the topics that match, except for internal ones.
    pub(super) fn select<'a>(
        &self,
        names: impl Iterator<Item = &'a str>,
    ) -> Result<BTreeSet<String>> {
        let mut topics = BTreeSet::new();
        for name in names.filter(|name| !INTERNAL.contains(name)) {
            let matches = self.pattern.matches(name);
            if matches.map_err(|_| "the topic pattern takes too long to match; simplify it")? {
                topics.insert(name.to_owned());
            }
        }
        Ok(topics)
    }

    /// Searches for topics if that is due.
    pub(super) fn refresh(&mut self, consumer: &BaseConsumer<impl ConsumerContext>) -> Result<()> {
        if self.searched_at.is_some_and(|time| time.elapsed() < INTERVAL) {
            return Ok(());
        }
        let metadata = consumer.fetch_metadata(None, INTERVAL);
        self.searched_at = Some(clock::timer_now());
        // The consumer itself reports brokers that are down.
        let Ok(metadata) = metadata else { return Ok(()) };
        let topics = self.select(metadata.topics().iter().map(MetadataTopic::name))?;
        if topics != self.topics && !topics.is_empty() {
            let names: Vec<&str> = topics.iter().map(String::as_str).collect();
            consumer.subscribe(&names).map_err(|error| plain(&error))?;
            self.topics = topics;
        }
        Ok(())
    }
}
