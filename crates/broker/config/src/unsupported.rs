//! Rejects Kafka's settings for custom classes. If they were ignored, an administrator would
//! assume that they apply.
//!
//! Called by `load.rs` for each layer.

/// A setting, the values that do not ask for the feature, and why any other value is refused.
const UNSUPPORTED: &[(&str, &[&str], &str)] = &[
    ("alter.config.policy.class.name", &[""], "policy classes are not supported yet"),
    (
        "authorizer.class.name",
        &["", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"],
        "Gofka cannot load Java classes. Only \
         org.apache.kafka.metadata.authorizer.StandardAuthorizer is supported",
    ),
    (
        "client.quota.callback.class",
        &[""],
        "Gofka cannot load Java classes. Quotas are applied as they are configured",
    ),
    ("create.topic.policy.class.name", &[""], "policy classes are not supported yet"),
    (
        "principal.builder.class",
        &["", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
        "Gofka cannot load Java classes. Only Kafka's DefaultKafkaPrincipalBuilder is supported",
    ),
    (
        "replica.selector.class",
        &["", "org.apache.kafka.common.replica.RackAwareReplicaSelector"],
        "Gofka cannot load Java classes. Only Kafka's RackAwareReplicaSelector is supported",
    ),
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
            ("create.topic.policy.class.name", "com.example.Policy"),
        ] {
            assert!(refusal(name, value).is_some_and(|why| why.starts_with(name)), "{name}");
        }
        for (name, value) in [("authorizer.class.name", " "), ("num.partitions", "3")] {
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
