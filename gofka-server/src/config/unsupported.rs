//! Kafka's settings for what Gofka does not have: classes of one's own, and features such as tiered
//! storage. They are refused by name: if they were ignored, an administrator would believe in what
//! does not hold.
//!
//! Called by `config/mod.rs` for each layer.

/// A setting, the values that do not ask for the feature, and why any other value is refused.
const UNSUPPORTED: &[(&str, &[&str], &str)] = &[
    ("alter.config.policy.class.name", &[""], "policies are not served yet"),
    (
        "authorizer.class.name",
        &["", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"],
        "no other class than org.apache.kafka.metadata.authorizer.StandardAuthorizer can be loaded",
    ),
    ("client.quota.callback.class", &[""], "quotas hold as they are set: no class can be loaded"),
    ("config.providers", &[""], "values from elsewhere are not looked up yet"),
    ("create.topic.policy.class.name", &[""], "policies are not served yet"),
    (
        "principal.builder.class",
        &["", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
        "no other class than Kafka's DefaultKafkaPrincipalBuilder can be loaded",
    ),
    (
        "replica.selector.class",
        &["", "org.apache.kafka.common.replica.RackAwareReplicaSelector"],
        "no other class than Kafka's RackAwareReplicaSelector can be loaded",
    ),
    ("remote.log.storage.system.enable", &["false"], "tiered storage is not served yet"),
];

/// Why the setting `name` cannot have `value`; `None` where it can.
pub(super) fn refusal(name: &str, value: &str) -> Option<String> {
    let value = value.trim();
    let (_, harmless, why) = UNSUPPORTED.iter().find(|(known, ..)| *known == name)?;
    let harmless = harmless.iter().any(|harmless| harmless.eq_ignore_ascii_case(value));
    (!harmless).then(|| format!("{name} = {value}: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_honoured_is_refused_and_what_asks_for_nothing_is_not() {
        for (name, value) in [
            ("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
            ("remote.log.storage.system.enable", "TRUE"),
        ] {
            assert!(refusal(name, value).is_some_and(|why| why.starts_with(name)), "{name}");
        }
        for (name, value) in [
            ("authorizer.class.name", " "),
            ("remote.log.storage.system.enable", "False"),
            ("num.partitions", "3"),
        ] {
            assert_eq!(refusal(name, value), None, "{name}");
        }
    }

    #[test]
    fn every_promise_is_a_setting_of_kafka() {
        for (name, ..) in UNSUPPORTED {
            let found = gofka_core::config::broker_name(name);
            assert!(!matches!(found, gofka_core::config::BrokerName::Unknown(_)), "{name}");
        }
    }
}
