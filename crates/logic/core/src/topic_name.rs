//! Valid topic names (`org.apache.kafka.common.internals.Topic`), which are safe as directory names
//! everywhere, and the names of Kafka's internal topics.
//!
//! Used by the controller, by the handlers that take names of topics, and by commands.

/// The topic that holds groups and their committed offsets.
pub const CONSUMER_OFFSETS: &str = "__consumer_offsets";
/// The topic that holds the state of transactions.
pub const TRANSACTION_STATE: &str = "__transaction_state";
/// The topic that holds the state of share groups.
pub const SHARE_GROUP_STATE: &str = "__share_group_state";
/// The topic of a schema registry. It is an ordinary topic unless it has `registry.store=true`.
pub const SCHEMAS: &str = "_schemas";
/// The name of the metadata log. There is no topic of this name, internal or not.
pub const CLUSTER_METADATA: &str = "__cluster_metadata";

/// The most bytes that a name has.
pub const LENGTH_MAX: usize = 249;

/// Rejects names that are unsafe as directory names, with Kafka's message.
pub fn check(name: &str) -> Result<(), String> {
    let why = match name {
        "" => "the empty string is not allowed".to_owned(),
        "." | ".." => format!("'{name}' is not allowed"),
        _ if name.len() > LENGTH_MAX => {
            format!("the length of '{name}' is longer than the max allowed length {LENGTH_MAX}")
        }
        _ if !name.bytes().all(is_legal) => format!(
            "'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' \
             and '-'"
        ),
        _ => return Ok(()),
    };
    Err(format!("Topic name is invalid: {why}"))
}

/// Whether a topic may have this name.
#[must_use]
pub fn is_valid(name: &str) -> bool {
    !["", ".", ".."].contains(&name) && name.len() <= LENGTH_MAX && name.bytes().all(is_legal)
}

/// Whether clients see `topic` as the broker's own.
#[must_use]
pub fn is_internal(topic: &str) -> bool {
    [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE].contains(&topic)
}

fn is_legal(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"._-".contains(&byte)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_follow_kafkas_rules() {
        let longest = "x".repeat(249);
        for good in ["a", "a.b_c-D9", "...", longest.as_str(), "__consumer_offsets"] {
            assert!(is_valid(good), "{good}");
            assert_eq!(check(good), Ok(()));
        }
        let too_long = "x".repeat(250);
        for bad in ["", ".", "..", "a/b", "a b", "\u{e4}", "a\0", too_long.as_str()] {
            assert!(!is_valid(bad), "{bad}");
            assert!(check(bad).is_err(), "{bad}");
        }
    }
}
