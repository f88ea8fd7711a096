//! A fault rule: the flags of `gofka fault add`, which are also its JSON, and their validation.

use std::fmt;

use clap::Args;
use gofka_core::error::ErrorCode;
use gofka_wire::ApiKey;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::api_table::{self, REGISTRY_STATUSES, Selector, api_name};
use crate::equivalents;
use crate::kafka_release::client_apis;
use crate::messages::{ClientRequest, Effect, REGISTRY_API};

/// A longer delay or throttle time is most likely in the wrong unit.
const DURATION_MS_MAX: u32 = 3_600_000;
const SELECTION: &str = "Which requests";
const EFFECT: &str = "What happens (choose one)";
const FREQUENCY: &str = "How often";

/// A rule as the user has written it.
#[derive(Args, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct RuleSpec {
    /// Only requests of this API, such as Produce, Fetch or OffsetCommit, or SchemaRegistry
    #[arg(long, value_name = "NAME", help_heading = SELECTION)]
    pub api: Option<String>,
    /// Only requests for this topic. In this and the other names, a trailing * matches any ending
    #[arg(long, value_name = "NAME", help_heading = SELECTION)]
    pub topic: Option<String>,
    /// Only requests for this partition
    #[arg(long, value_name = "N", help_heading = SELECTION)]
    pub partition: Option<u16>,
    /// Only requests for this group
    #[arg(long, value_name = "NAME", help_heading = SELECTION)]
    pub group: Option<String>,
    /// Only requests with this transactional ID
    #[arg(long, value_name = "NAME", help_heading = SELECTION)]
    pub transactional_id: Option<String>,
    /// Only requests to the schema registry that have this subject in their path
    #[arg(long, value_name = "NAME", help_heading = SELECTION)]
    pub subject: Option<String>,
    /// Only requests of clients with this client ID
    #[arg(long, value_name = "NAME", help_heading = SELECTION)]
    pub client_id: Option<String>,
    /// Only requests to the node with this ID
    #[arg(long, value_name = "ID", help_heading = SELECTION)]
    pub node: Option<i32>,
    /// Respond with this Kafka error, such as NOT_ENOUGH_REPLICAS, or with this HTTP status of the
    /// schema registry, such as 503; requires --api
    #[arg(long, value_name = "NAME", help_heading = EFFECT)]
    #[serde(deserialize_with = "name_or_number")]
    pub error: Option<String>,
    /// Handle the request, and send the response this much later, such as 2s
    #[arg(long = "delay", value_name = "DURATION", value_parser = millis, help_heading = EFFECT)]
    pub delay_ms: Option<u32>,
    /// Close the connection without handling the request
    #[arg(long, help_heading = EFFECT)]
    pub disconnect: bool,
    /// Handle the request, and then close the connection instead of responding
    #[arg(long, help_heading = EFFECT)]
    pub lose_response: bool,
    /// Throttle the client for this long, as an exceeded quota does
    #[arg(long = "throttle", value_name = "DURATION", value_parser = millis, help_heading = EFFECT)]
    pub throttle_ms: Option<u32>,
    /// Handle the request of a group member, and then start a rebalance of its group
    #[arg(long, help_heading = EFFECT)]
    pub rebalance: bool,
    /// Fire this many times [default: 1; with --rate, no limit]
    #[arg(long, value_name = "N", help_heading = FREQUENCY)]
    pub times: Option<u64>,
    /// Fire until the rule is removed
    #[arg(long, help_heading = FREQUENCY)]
    pub always: bool,
    /// Fire for this share of the matching requests, from 0 to 1
    #[arg(long, value_name = "SHARE", help_heading = FREQUENCY)]
    pub rate: Option<f64>,
    /// The seed for --rate; the same seed selects the same requests by their order [default: 0]
    #[arg(long, value_name = "N", help_heading = FREQUENCY)]
    pub seed: Option<u64>,
    /// Let this many matching requests pass first
    #[arg(long, value_name = "N", help_heading = FREQUENCY)]
    pub skip: Option<u64>,
}

fn name_or_number<'de, D: Deserializer<'de>>(input: D) -> Result<Option<String>, D::Error> {
    let value = Option::<Value>::deserialize(input)?;
    Ok(value.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned)))
}

fn millis(text: &str) -> Result<u32, String> {
    let duration = gofka_core::time::parse_duration(text).map_err(|error| error.to_string())?;
    Ok(u32::try_from(duration.as_millis()).unwrap_or(u32::MAX))
}

/// Why a rule is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidRule(pub(crate) String);

/// A valid rule.
#[derive(Clone, Debug)]
pub(crate) struct Rule {
    /// With the API and the error in Kafka's spelling.
    pub(crate) spec: RuleSpec,
    api: Option<i16>,
    effect: Effect,
}

impl Rule {
    pub(crate) fn new(mut spec: RuleSpec) -> Result<Self, InvalidRule> {
        let api = spec.api.as_deref().map(api_named).transpose()?;
        let effect = spec.effect(api)?;
        spec.check_selectors(api)?;
        spec.check_frequency()?;
        spec.api = api.map(api_name);
        match effect {
            Effect::Error(error) => spec.error = Some(error.name().to_owned()),
            Effect::Status(status) => spec.error = Some(status.to_string()),
            _ => {}
        }
        Ok(Self { spec, api, effect })
    }

    /// If the rule matches `request`: its effect, and the positions of the partitions that get it.
    pub(crate) fn select(&self, request: &ClientRequest) -> Option<(Effect, Vec<usize>)> {
        let (spec, subject) = (&self.spec, &request.subject);
        let any = |pattern: Option<&str>, names: &[String]| {
            pattern.is_none() || names.iter().any(|name| matches(pattern, name))
        };
        let is_selected = |(topic, partition): &(String, Option<i32>)| {
            matches(spec.topic.as_deref(), topic)
                && spec.partition.is_none_or(|wanted| *partition == Some(wanted.into()))
        };
        let positions = subject.partitions.iter().enumerate().filter(|it| is_selected(it.1));
        let mut selected: Vec<usize> = positions.map(|it| it.0).collect();
        let error = if let Effect::Error(error) = self.effect { Some(error) } else { None };
        let is_per_topic = self.api.is_some_and(|it| api_table::has_selector(it, Selector::Topic));
        let needs_partition =
            spec.topic.is_some() || spec.partition.is_some() || (error.is_some() && is_per_topic);
        let is_match = self.api.map_or(request.api != REGISTRY_API, |api| api == request.api)
            && spec.node.is_none_or(|node| node == request.node)
            && matches(spec.client_id.as_deref(), &request.client_id)
            && any(spec.group.as_deref(), &subject.groups)
            && any(spec.transactional_id.as_deref(), &subject.transactional_ids)
            && any(spec.subject.as_deref(), subject.schema_subject.as_slice())
            && !(needs_partition && selected.is_empty());
        if error.is_some_and(api_table::fails_all_partitions) {
            selected = (0..subject.partitions.len()).collect();
        }
        let effect = equivalents::for_request(self.effect, request)?;
        is_match.then_some((effect, selected))
    }
}

pub(crate) fn matches(pattern: Option<&str>, name: &str) -> bool {
    pattern.is_none_or(|it| it.strip_suffix('*').map_or(name == it, |it| name.starts_with(it)))
}

/// A name without its case and separators, so that `offset-commit` means `OffsetCommit`.
fn folded(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|it| it.to_ascii_lowercase()).collect()
}

fn api_named(name: &str) -> Result<i16, InvalidRule> {
    if folded(name) == folded(&api_name(REGISTRY_API)) {
        return Ok(REGISTRY_API);
    }
    match client_apis().find(|api| folded(&format!("{api:?}")) == folded(name)) {
        Some(api @ (ApiKey::SaslHandshake | ApiKey::SaslAuthenticate)) => {
            Err(InvalidRule(format!(
                "rules do not apply to {api:?} requests. To test a failed authentication, use a \
             wrong password"
            )))
        }
        Some(api) => Ok(api as i16),
        None => Err(InvalidRule(format!(
            "{name:?} is not an API for Kafka clients. Use a name such as Produce, Fetch, \
             OffsetCommit or SchemaRegistry"
        ))),
    }
}

fn error_named(name: &str, api: Option<i16>) -> Result<Effect, InvalidRule> {
    let api = api.ok_or_else(|| {
        InvalidRule("an error requires an API, because each API has its own errors".to_owned())
    })?;
    let Some(api) = ApiKey::of(api) else { return status_named(name) };
    let possible = api_table::errors_of(api);
    let is_named = |error: &&ErrorCode| {
        name.trim()
            .parse::<i16>()
            .map_or(folded(error.name()) == folded(name), |it| error.code() == it)
    };
    possible.iter().find(is_named).copied().map(Effect::Error).ok_or_else(|| {
        let names: Vec<&str> = possible.iter().map(|error| error.name()).collect();
        InvalidRule(if names.is_empty() {
            format!("no error can be injected into {api:?} responses. Choose another effect")
        } else {
            let names = names.join(", ");
            format!("{name:?} cannot be injected into {api:?} responses. Use one of {names}")
        })
    })
}

fn status_named(name: &str) -> Result<Effect, InvalidRule> {
    let status = name.trim().parse().ok().filter(|status| REGISTRY_STATUSES.contains(status));
    status.map(Effect::Status).ok_or_else(|| {
        let statuses = REGISTRY_STATUSES.map(|status| status.to_string()).join(", ");
        InvalidRule(format!(
            "{name:?} cannot be injected into SchemaRegistry responses. Use one of {statuses}"
        ))
    })
}

impl RuleSpec {
    fn effect(&self, api: Option<i16>) -> Result<Effect, InvalidRule> {
        let mut durations = self.delay_ms.iter().chain(&self.throttle_ms);
        if durations.any(|ms| !(1..=DURATION_MS_MAX).contains(ms)) {
            return Err(InvalidRule("a delay or throttle time must be from 1 ms to 1 hour".into()));
        }
        let error = self.error.as_deref().map(|name| error_named(name, api)).transpose()?;
        let given = [
            error,
            self.delay_ms.map(Effect::Delay),
            self.disconnect.then_some(Effect::Disconnect),
            self.lose_response.then_some(Effect::LoseResponse),
            self.throttle_ms.map(Effect::Throttle),
            self.rebalance.then_some(Effect::Rebalance),
        ];
        match given.into_iter().flatten().collect::<Vec<_>>()[..] {
            [Effect::Throttle(_)] if api == Some(REGISTRY_API) => Err(InvalidRule(
                "the schema registry has no throttle time. Use a delay, or the error 429".into(),
            )),
            [Effect::Rebalance] if api.is_some_and(|api| !api_table::names_member(api)) => {
                Err(InvalidRule(
                    "a rebalance can follow only a request that names a group member. Use an API \
                     such as OffsetCommit or Heartbeat"
                        .to_owned(),
                ))
            }
            [effect] => Ok(effect),
            _ => Err(InvalidRule(
                "a rule needs exactly one effect: error, delay, disconnect, lose-response, \
                 throttle or rebalance"
                    .to_owned(),
            )),
        }
    }

    /// Refuses a rule that could never fire.
    fn check_selectors(&self, api: Option<i16>) -> Result<(), InvalidRule> {
        let given = [
            (Selector::Topic, "topic", self.topic.is_some()),
            (Selector::Partition, "partition", self.partition.is_some()),
            (Selector::Group, "group", self.group.is_some()),
            (Selector::TransactionalId, "transactional ID", self.transactional_id.is_some()),
        ];
        if self.subject.is_some() && api != Some(REGISTRY_API) {
            return Err(InvalidRule("a subject requires the API SchemaRegistry".to_owned()));
        }
        let Some(api) = api else { return Ok(()) };
        match given.iter().find(|it| it.2 && !api_table::has_selector(api, it.0)) {
            Some((_, name, _)) => Err(InvalidRule(format!(
                "{} requests cannot be selected by {name}. Select them by {} instead",
                api_name(api),
                if api == REGISTRY_API { "subject" } else { "client ID" }
            ))),
            None => Ok(()),
        }
    }

    fn check_frequency(&self) -> Result<(), InvalidRule> {
        let why = if self.always && (self.times.is_some() || self.rate.is_some()) {
            "always cannot be combined with times or rate"
        } else if self.times == Some(0) {
            "times must be at least 1"
        } else if self.rate.is_some_and(|rate| !(rate > 0.0 && rate <= 1.0)) {
            "the rate must be above 0 and at most 1; for example, 0.1 selects 10 % of the requests"
        } else if self.seed.is_some() && self.rate.is_none() {
            "a seed requires a rate"
        } else {
            return Ok(());
        };
        Err(InvalidRule(why.to_owned()))
    }

    /// How often the rule fires at most.
    pub(crate) fn limit(&self) -> Option<u64> {
        self.times.or((!self.always && self.rate.is_none()).then_some(1))
    }
}

/// The flags of `gofka fault add` that give this rule.
impl fmt::Display for RuleSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words = Vec::new();
        let mut flag = |name: &str, value: Option<String>| {
            let Some(value) = value else { return };
            let separator =
                if value.trim_start_matches(['\'', '"']).starts_with('-') { '=' } else { ' ' };
            words.push(format!("--{name}{separator}{value}").trim_end().to_owned());
        };
        flag("api", self.api.clone());
        flag("topic", self.topic.as_deref().map(quoted));
        flag("partition", self.partition.map(|it| it.to_string()));
        flag("group", self.group.as_deref().map(quoted));
        flag("transactional-id", self.transactional_id.as_deref().map(quoted));
        flag("subject", self.subject.as_deref().map(quoted));
        flag("client-id", self.client_id.as_deref().map(quoted));
        flag("node", self.node.map(|it| it.to_string()));
        flag("error", self.error.clone());
        flag("delay", self.delay_ms.map(|ms| format!("{ms}ms")));
        flag("disconnect", self.disconnect.then(String::new));
        flag("lose-response", self.lose_response.then(String::new));
        flag("throttle", self.throttle_ms.map(|ms| format!("{ms}ms")));
        flag("rebalance", self.rebalance.then(String::new));
        flag("times", self.times.map(|it| it.to_string()));
        flag("always", self.always.then(String::new));
        flag("rate", self.rate.map(|it| it.to_string()));
        flag("seed", self.seed.map(|it| it.to_string()));
        flag("skip", self.skip.map(|it| it.to_string()));
        f.write_str(&words.join(" "))
    }
}

/// `text` as one word of a shell.
pub(crate) fn quoted(text: &str) -> String {
    shlex::try_quote(text).map_or_else(|_| format!("{text:?}"), Into::into)
}

#[cfg(test)]
pub(crate) mod tests {
    use clap::Parser;

    use super::*;
    use crate::messages::Subject;
    use crate::mutation::fuzz;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        spec: RuleSpec,
    }

    pub(crate) fn spec(flags: &str) -> RuleSpec {
        Line::parse_from(shlex::split(&format!("add {flags}")).unwrap()).spec
    }

    pub(crate) fn produce(partitions: &[(&str, i32)]) -> ClientRequest {
        let partitions = partitions.iter().map(|it| (it.0.to_owned(), Some(it.1))).collect();
        let subject = Subject { partitions, ..Subject::default() };
        ClientRequest { node: 1, client_id: "shop-1".into(), subject, ..ClientRequest::default() }
    }

    #[test]
    fn names_are_accepted_in_any_spelling_and_shown_in_kafkas() {
        for error in ["NOT_COORDINATOR", "notCoordinator", "not-coordinator", "16"] {
            let rule = Rule::new(spec(&format!("--api offset_commit --error {error}"))).unwrap();
            assert_eq!(rule.spec.to_string(), "--api OffsetCommit --error NOT_COORDINATOR");
        }
    }

    #[test]
    fn the_text_of_a_rule_gives_the_same_rule() {
        let given = spec(
            "--topic 'a b*' --partition 2 --group=-g --transactional-id t --client-id '$x' \
             --node 3 --delay 2s --times 4 --rate 0.5 --seed 7 --skip 1",
        );
        assert_eq!(spec(&given.to_string()), given);
    }

    #[test]
    fn a_rule_that_could_not_fire_or_would_lie_is_refused() {
        for (flags, expected) in [
            ("--api Produce", "exactly one effect"),
            ("--disconnect --lose-response", "exactly one effect"),
            ("--error NOT_COORDINATOR", "requires an API"),
            ("--api Produce --error NOT_COORDINATOR", "Use one of UNKNOWN_TOPIC_OR_PARTITION"),
            ("--api Produce --error -19", "Use one of"),
            ("--api ListGroups --error NOT_COORDINATOR", "no error can be injected"),
            ("--api Vote --disconnect", "not an API for Kafka clients"),
            ("--api SaslAuthenticate --disconnect", "wrong password"),
            ("--api Fetch --group g --disconnect", "cannot be selected by group"),
            ("--api SchemaRegistry --error 200", "Use one of 401"),
            ("--api SchemaRegistry --topic t --disconnect", "by subject instead"),
            ("--subject s --disconnect", "requires the API SchemaRegistry"),
            ("--api Fetch --rebalance", "names a group member"),
            ("--delay 2h", "1 ms to 1 hour"),
            ("--disconnect --rate 10", "at most 1"),
            ("--disconnect --rate NaN", "at most 1"),
            ("--disconnect --always --times 2", "cannot be combined"),
            ("--disconnect --seed 1", "requires a rate"),
        ] {
            let error = Rule::new(spec(&flags.replace(" -19", "=-19"))).unwrap_err();
            assert!(error.0.contains(expected), "{flags}: {error}");
        }
    }

    #[test]
    fn a_rule_selects_only_its_partitions() {
        let request = produce(&[("orders", 0), ("orders", 1), ("other", 1)]);
        for (flags, expected) in [
            ("--disconnect --topic orders", Some(vec![0, 1])),
            ("--disconnect --topic 'o*' --partition 1", Some(vec![1, 2])),
            ("--disconnect --topic order", None),
            ("--disconnect --client-id 'shop-*' --node 1", Some(vec![0, 1, 2])),
            ("--disconnect --node 2", None),
            ("--disconnect --group g", None),
            ("--disconnect --api Fetch", None),
            // Only a producer with a transactional ID can be fenced.
            ("--api Produce --error INVALID_PRODUCER_EPOCH", None),
        ] {
            let selected = Rule::new(spec(flags)).unwrap().select(&request);
            assert_eq!(selected.map(|(_, positions)| positions), expected, "{flags}");
        }
    }

    #[test]
    fn fuzzed_rules_are_shown_as_flags_that_give_the_same_rule() {
        let seeds = [
            r#"{"api":"offset_commit","error":16,"group":"a b*","times":2}"#,
            r#"{"api":"SchemaRegistry","error":"503","subject":"é*","skip":1}"#,
            r#"{"topic":"o*","partition":0,"node":1,"delay_ms":5,"rate":0.5,"seed":7}"#,
        ];
        fuzz(&seeds, |input| {
            let rule = Rule::new(serde_json::from_slice(input).ok()?).ok()?;
            let _ = rule.select(&produce(&[("orders", 0)]));
            let words = shlex::split(&format!("add {}", rule.spec)).unwrap();
            let again = Rule::new(Line::try_parse_from(words).unwrap().spec).unwrap();
            assert_eq!(again.spec, rule.spec);
            Some(())
        });
    }
}
