//! `kafka-configs`: its flags, and the settings of topics, brokers and groups.

mod clients;

use gofka_admin::configs::{self, Resource};
use gofka_admin::{Result, fail};
use gofka_client::blocking::Client;
use gofka_client::name_of;

use super::connection::connect;
use super::flags::{Flags, Tool, number};
use crate::Stop;
use crate::output::print;

pub(super) const TOOL: Tool = Tool {
    name: "kafka-configs",
    instead: "gofka config, gofka user or gofka quota",
    flags: "describe alter all entity-type= entity-name= entity-default topic= broker= \
            broker-logger= group= user= client= ip= broker-defaults user-defaults client-defaults \
            ip-defaults add-config= add-config-file= delete-config= force",
    run,
};

const KINDS: [&str; 7] = ["topic", "client", "user", "broker", "broker-logger", "group", "ip"];

/// Kafka's `ConfigSource`, by number.
const SOURCES: [&str; 9] = [
    "UNKNOWN",
    "DYNAMIC_TOPIC_CONFIG",
    "DYNAMIC_BROKER_CONFIG",
    "DYNAMIC_DEFAULT_BROKER_CONFIG",
    "STATIC_BROKER_CONFIG",
    "DEFAULT_CONFIG",
    "DYNAMIC_BROKER_LOGGER_CONFIG",
    "DYNAMIC_CLIENT_METRICS_CONFIG",
    "DYNAMIC_GROUP_CONFIG",
];

struct Entity {
    /// One of [`KINDS`].
    kind: &'static str,
    /// Empty for the default, and `None` for all entities of the kind.
    name: Option<String>,
}

/// New values by name. `None` deletes a setting.
type Changes = Vec<(String, Option<String>)>;

fn run(mut flags: Flags) -> Result<(), Stop> {
    let (action, _) = flags.required(&["describe", "alter"])?;
    // It suppresses questions, and this tool asks none.
    flags.switch("force");
    let entities = entities(&mut flags)?;
    let Entity { kind, name } = &entities[0];
    let is_client = matches!(*kind, "user" | "client" | "ip");
    if action == "describe" {
        let with_defaults = flags.switch("all");
        let client = &mut connect(flags)?;
        if is_client {
            return clients::describe(client, &entities);
        }
        return describe(client, &entities[0], with_defaults);
    }
    let name = name.as_ref().filter(|_| entities.iter().all(|entity| entity.name.is_some()));
    let name = name.ok_or("--alter requires --entity-name or --entity-default for each type")?;
    let changes = changes(&mut flags)?;
    let client = &mut connect(flags)?;
    if is_client {
        clients::alter(client, &entities, &changes)?;
    } else {
        configs::change(client, &resource(kind, name)?.0, changes)?;
    }
    if name.is_empty() {
        return print(&format!("Completed updating default config for {kind}s in the cluster."));
    }
    print(&format!("Completed updating config for {kind} {name}."))
}

/// One entity, or a user and a client ID.
fn entities(flags: &mut Flags) -> Result<Vec<Entity>> {
    let mut entities = Vec::new();
    let mut names = flags.take(&["entity-name", "entity-default"]).into_iter();
    for plural in flags.values("entity-type") {
        let kind = KINDS.into_iter().find(|kind| plural.strip_suffix('s') == Some(kind));
        let kind = kind.ok_or_else(|| flags.unsupported(&format!("--entity-type {plural}")))?;
        entities.push(Entity { kind, name: names.next().map(entity_name).transpose()? });
    }
    if let Some((flag, _)) = names.next() {
        return fail!("each --{flag} requires its own --entity-type");
    }
    for kind in KINDS {
        if let Some(flag) = flags.one_of(&[kind, &format!("{kind}-defaults")])? {
            entities.push(Entity { kind, name: Some(entity_name(flag)?) });
        }
    }
    match entities.iter().map(|entity| entity.kind).collect::<Vec<_>>()[..] {
        [] => fail!("--entity-type is required"),
        [_] | ["user", "client"] | ["client", "user"] => Ok(entities),
        _ => fail!("only the entity types users and clients can be combined"),
    }
}

/// An unset shell variable must not select the default, which applies to everyone.
fn entity_name((flag, name): (&str, String)) -> Result<String> {
    if name.is_empty() && !flag.contains("default") {
        return fail!("--{flag} is empty; give a name");
    }
    Ok(name)
}

fn changes(flags: &mut Flags) -> Result<Changes> {
    let mut changes = Changes::new();
    for (key, value) in flags.properties("add-config-file")? {
        changes.push((key, Some(value)));
    }
    for list in flags.values("add-config") {
        let mut rest = list.trim();
        while !rest.is_empty() {
            let (key, value, more) = first_setting(rest)
                .ok_or("--add-config requires KEY=VALUE,... with [brackets] around a list")?;
            changes.push((key.trim().to_owned(), Some(value.trim().to_owned())));
            rest = more;
        }
    }
    for list in flags.values("delete-config") {
        changes.extend(list.split(',').map(|key| (key.trim().to_owned(), None)));
    }
    if changes.is_empty() {
        return fail!("--alter requires --add-config, --add-config-file or --delete-config");
    }
    Ok(changes)
}

/// Splits `a=[1,2],b=3` into the first key, its value, and the other settings.
fn first_setting(list: &str) -> Option<(&str, &str, &str)> {
    let (key, rest) = list.split_once('=').filter(|(key, _)| !key.contains(','))?;
    let (value, more) = match rest.trim_start().strip_prefix('[') {
        Some(inner) => inner.split_once("],").or_else(|| Some((inner.strip_suffix(']')?, "")))?,
        None => rest.split_once(',').unwrap_or((rest, "")),
    };
    Some((key, value, more))
}

/// The resource, and the index in [`SOURCES`] of the settings that are set for exactly it.
fn resource(kind: &str, name: &str) -> Result<(Resource, i8)> {
    Ok(match (kind, name) {
        ("broker", "") => (Resource::broker(String::new()), 3),
        (_, "") => return fail!("{kind}s require --entity-name"),
        ("topic", _) => (Resource::topic(name), 1),
        ("group", _) => (Resource::group(name), 8),
        ("broker", _) => (Resource::broker(number::<i32>("entity-name", name)?.to_string()), 2),
        _ => (Resource::loggers(number("entity-name", name)?), 6),
    })
}

fn describe(client: &mut Client, entity: &Entity, with_defaults: bool) -> Result<(), Stop> {
    let kind = entity.kind;
    let mut names: Vec<String> = match kind {
        "topic" => client.topics(None)?.iter().map(|topic| name_of(topic).to_owned()).collect(),
        "group" => vec![entity.name.clone().unwrap_or_default()],
        _ => client.ids()?.iter().map(i32::to_string).collect(),
    };
    if kind == "broker" {
        names.push(String::new());
    }
    if let Some(name) = &entity.name {
        resource(kind, name)?;
        names.retain(|known| known == name);
        if names.is_empty() {
            return print(&format!(
                "The {kind} '{name}' doesn't exist and doesn't have dynamic config."
            ));
        }
    }
    for name in names {
        let (resource, own_source) = resource(kind, &name)?;
        let mut lines = std::collections::BTreeMap::new();
        for setting in configs::describe(client, &resource, true)? {
            if !with_defaults && setting.config_source != own_source {
                continue;
            }
            let synonyms = setting.synonyms.iter().map(|synonym| {
                let source = SOURCES.get(synonym.source as usize).unwrap_or(&SOURCES[0]);
                format!("{source}:{}={}", synonym.name, synonym.value.as_deref().unwrap_or("null"))
            });
            let line = format!(
                "  {}={} sensitive={} synonyms={{{}}}",
                setting.name,
                setting.value.as_deref().unwrap_or("null"),
                setting.is_sensitive,
                synonyms.collect::<Vec<_>>().join(", ")
            );
            lines.insert(setting.name.to_string(), line);
        }
        if name.is_empty() {
            print("Default configs for brokers in the cluster are:")?;
        } else {
            let scope = if with_defaults { "All" } else { "Dynamic" };
            print(&format!("{scope} configs for {kind} {name} are:"))?;
        }
        lines.values().try_for_each(|line| print(line))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn fuzzed_settings_are_split_in_order() {
        fuzz(&["a=1,b=[x,y],c=", "a = [password=é]"], |input| {
            let mut rest = str::from_utf8(input).ok()?;
            while !rest.is_empty() {
                let (key, value, more) = first_setting(rest)?;
                assert!(!key.contains([',', '=']));
                let between = rest.strip_prefix(key).unwrap().strip_suffix(more).unwrap();
                assert!(between.starts_with('=') && between.contains(value));
                rest = more;
            }
            Some(())
        });
    }
}
