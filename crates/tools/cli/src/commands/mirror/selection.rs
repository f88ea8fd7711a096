//! The mirror and the topics that a command names.

use clap::Args;
use gofka_admin::Result;
use gofka_admin::mirrors::{request, topic_list};
use gofka_client::blocking::Client;
use gofka_mirror::api::{Request, Status, TopicStatus};
use gofka_mirror::readiness::Readiness;
use gofka_mirror::{Command, Patterns};

use crate::{Output, Stop, say};

/// A mirror, or some of its topics.
#[derive(Args, Debug)]
pub(crate) struct Selection {
    /// The name of the mirror
    pub(super) name: String,
    /// Only these topics; * stands for any text [default: all topics of the mirror]
    #[arg(long, value_name = "PATTERN,...", value_delimiter = ',', value_parser = topic_pattern)]
    pub(super) topics: Vec<String>,
}

pub(super) fn topic_pattern(text: &str) -> Result<String> {
    let (text, is_allowed) =
        (text.trim(), |it: char| it.is_ascii_alphanumeric() || "._-*".contains(it));
    if text.is_empty() || !text.chars().all(is_allowed) {
        return Err("expected a topic name in which * stands for any text, such as 'orders*'; \
                    regular expressions are not supported"
            .into());
    }
    Ok(text.to_owned())
}

impl Selection {
    pub(super) fn patterns(&self) -> Option<Patterns> {
        (!self.topics.is_empty()).then(|| Patterns::of(&self.topics))
    }

    /// The mirror with only the selected topics.
    pub(super) fn status(&self, client: &mut Client) -> Result<Status> {
        let found: Vec<Status> =
            request(client.any(), &Request::Describe(Some(self.name.clone())))?;
        let mut status = found.into_iter().next().ok_or("the mirror has just been deleted")?;
        if let Some(patterns) = self.patterns() {
            status.topics.retain(|topic| patterns.matches(&topic.name));
        }
        self.narrow(&mut status.readiness);
        Ok(status)
    }

    /// Keeps the items that the selected topics need.
    pub(super) fn narrow(&self, readiness: &mut Readiness) {
        let patterns = self.patterns();
        readiness.items.retain(|item| item.is_needed_by(patterns.as_ref()));
    }

    /// Fails if a pattern matches none of `topics`, so that a typing error passes no check.
    pub(super) fn check_matches(&self, topics: &[TopicStatus]) -> Result<()> {
        let names = topics.iter().map(|topic| topic.name.as_str());
        Ok(Patterns::of(&self.topics).check_matches(&self.name, &names)?)
    }

    /// Returns the affected topics.
    pub(super) fn send(&self, client: &mut Client, command: Command) -> Result<Vec<String>> {
        request(client.any(), &Request::Command(self.name.clone(), command))
    }

    pub(super) fn print(&self, client: &mut Client, output: Output) -> Result<(), Stop> {
        output.print_or(&topic_list(&self.status(client)?.topics), "no topics")
    }
}

/// The source can choose these texts.
pub(super) fn say_notes<'a>(notes: impl IntoIterator<Item = &'a String>) {
    for note in notes {
        say(&format!("gofka: {}", note.replace(char::is_control, " ")));
    }
}
