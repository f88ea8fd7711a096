//! `kafka-topics`.

mod describe;

use gofka_admin::{Result, all_done, fail, topics};
use gofka_client::blocking::Client;
use gofka_client::{name_of, text};
use gofka_core::config::units;
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::BrokerId;
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use super::connection::Cluster;
use super::flags::{Flags, Tool, number};
use super::java::TopicPattern;
use crate::output::print;
use crate::{Stop, say};

pub(super) const TOOL: Tool = Tool {
    name: "kafka-topics",
    instead: "gofka topic",
    flags: "create list describe alter delete topic= partitions= replication-factor= config= \
            replica-assignment= if-exists if-not-exists exclude-internal topics-with-overrides \
            under-replicated-partitions unavailable-partitions under-min-isr-partitions \
            at-min-isr-partitions",
    run,
};

const COLLISION: &str = "WARNING: Due to limitations in metric names, topics with a period ('.') \
    or underscore ('_') could collide. To avoid issues it is best to use either, but not both.";

enum Action {
    Create { model: CreatableTopic, if_not_exists: bool },
    List,
    Describe(describe::Filter),
    Alter { partitions: i32 },
    Delete,
}

struct Selection {
    /// Names for `--create`, and otherwise patterns.
    topics: Vec<String>,
    with_internal: bool,
    may_be_empty: bool,
}

fn run(mut flags: Flags) -> Result<(), Stop> {
    let (name, _) = flags.required(&["create", "list", "describe", "alter", "delete"])?;
    let action = match name {
        "create" => Action::Create {
            model: model(&mut flags)?,
            if_not_exists: flags.switch("if-not-exists"),
        },
        "list" => Action::List,
        "describe" => Action::Describe(describe::Filter::from_flags(&mut flags)),
        "alter" if flags.switch("config") => {
            return fail!(
                "--alter does not accept --config; use kafka-configs or gofka topic alter"
            );
        }
        "alter" => Action::Alter {
            partitions: flags.number("partitions")?.ok_or("--alter requires --partitions")?,
        },
        _ => Action::Delete,
    };
    let mut topics = flags.values("topic");
    topics.retain(|topic| !topic.is_empty());
    if topics.is_empty() && !matches!(action, Action::List | Action::Describe(_)) {
        return fail!("--{name} requires --topic");
    }
    let selection = Selection {
        may_be_empty: flags.switch("if-exists") || name == "list" || topics.is_empty(),
        with_internal: !flags.switch("exclude-internal"),
        topics,
    };
    let done = action.run(&Cluster::from_flags(&mut flags)?, &selection);
    if let Err(Stop::Failed(why)) = &done {
        // A closed output must not hide the failure.
        let _ = print(&format!("Error while executing topic command : {why}"));
    }
    done
}

impl Action {
    fn run(self, cluster: &Cluster, selection: &Selection) -> Result<(), Stop> {
        let client = &mut cluster.connect()?;
        if let Self::Create { model, if_not_exists } = &self {
            return create(client, &selection.topics, model, *if_not_exists);
        }
        let found = selection.find(client)?;
        let names: Vec<String> = found.iter().map(|topic| name_of(topic).to_owned()).collect();
        match self {
            Self::List => print(&names.join("\n")),
            Self::Describe(filter) => describe::run(client, &found, &filter),
            Self::Alter { partitions } => {
                let results = names
                    .iter()
                    .map(|name| topics::add_partitions(client, name, partitions, false));
                Ok(all_done(results)?)
            }
            Self::Delete if !names.is_empty() => {
                Ok(topics::delete(client, &names, &mut |warning| {
                    say(&format!("gofka: {warning}"));
                })?)
            }
            Self::Delete | Self::Create { .. } => Ok(()),
        }
    }
}

impl Selection {
    fn find(&self, client: &mut Client) -> Result<Vec<MetadataResponseTopic>> {
        let given = self.topics.join(",");
        let pattern = TopicPattern::new(if given.is_empty() { ".*" } else { &given })?;
        let mut found = Vec::new();
        for topic in client.topics(None)? {
            if (self.with_internal || !topic.is_internal) && pattern.matches(name_of(&topic))? {
                found.push(topic);
            }
        }
        if found.is_empty() && !self.may_be_empty {
            return fail!("Topic '{given}' does not exist as expected");
        }
        Ok(found)
    }
}

fn model(flags: &mut Flags) -> Result<CreatableTopic> {
    let mut model = CreatableTopic::default().with_num_partitions(-1).with_replication_factor(-1);
    for (key, value) in units::plain_values(flags.pairs("config")?)? {
        let setting = CreatableTopicConfig::default().with_name(text(&key));
        model.configs.push(setting.with_value(Some(text(value.trim()))));
    }
    let Some(assignment) = flags.value("replica-assignment")? else {
        model.num_partitions = flags.number("partitions")?.unwrap_or(-1);
        model.replication_factor = flags.number("replication-factor")?.unwrap_or(-1);
        return Ok(model);
    };
    for (replicas, index) in assignment.split(',').zip(0..) {
        let mut partition = CreatableReplicaAssignment::default().with_partition_index(index);
        for id in replicas.split(':') {
            partition.broker_ids.push(BrokerId(number("replica-assignment", id)?));
        }
        model.assignments.push(partition);
    }
    Ok(model)
}

/// A closed output does not stop the creation.
fn create(
    client: &mut Client,
    names: &[String],
    model: &CreatableTopic,
    if_not_exists: bool,
) -> Result<(), Stop> {
    let mut printed = Ok(());
    for name in names {
        if name.contains(['.', '_']) {
            printed = print(COLLISION);
        }
        match topics::create(client, std::slice::from_ref(name), model, false) {
            Ok(()) => printed = print(&format!("Created topic {name}.")),
            Err(why) if !why.is(ErrorCode::TopicAlreadyExists) => return Err(why.into()),
            Err(_) if if_not_exists => {}
            Err(_) => return fail!("Topic '{name}' already exists."),
        }
    }
    printed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn fuzzed_assignments_keep_each_replica() {
        fuzz(&["1", "1:2, 2:3,3 : 1"], |input| {
            let text = str::from_utf8(input).ok()?;
            let mut flags = Flags::parse(&TOOL, &[format!("--replica-assignment={text}")]).ok()?;
            let partitions = model(&mut flags).ok()?.assignments;
            assert_eq!(partitions.len(), text.split(',').count());
            let replicas = partitions.iter().flat_map(|partition| &partition.broker_ids);
            assert_eq!(replicas.count(), text.split([',', ':']).count());
            Some(())
        });
    }
}
