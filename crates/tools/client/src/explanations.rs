//! Explains a broker's error code in one line that also says what to do next.

use gofka_core::error::ErrorCode;

use crate::retry::is_moving;

/// The text for `code` if it is an authorization error. `permission` says which one is missing.
pub(crate) fn denial(code: i16, permission: &str) -> Option<String> {
    let code = ErrorCode::from_code(code)?;
    let resource = match code {
        ErrorCode::TopicAuthorizationFailed => "topic",
        ErrorCode::GroupAuthorizationFailed => "group",
        ErrorCode::ClusterAuthorizationFailed => "cluster",
        ErrorCode::TransactionalIdAuthorizationFailed => "transactional ID",
        _ => return None,
    };
    Some(format!(
        "the current user lacks {permission} permission on the {resource}; gofka acl list shows \
         the ACLs ({})",
        code.name()
    ))
}

/// The error `code` with its meaning and what helps. `message` is the broker's own text, if it sent
/// one.
pub fn explained(code: i16, message: &str) -> String {
    if let Some(why) = denial(code, "the required") {
        return why;
    }
    let known = ErrorCode::from_code(code);
    let name = known.map_or_else(|| format!("error {code}"), |code| code.name().to_owned());
    if let Some(meaning) = known.and_then(meaning) {
        return format!("{meaning} ({name})");
    }
    let message = message.split_whitespace().collect::<Vec<_>>().join(" ");
    let message = message.trim_end_matches('.');
    match (message, known.and_then(next_step)) {
        ("", None) => format!("check the broker's log for details ({name})"),
        ("", Some(next)) => format!("{next} ({name})"),
        (message, None) => format!("{message} ({name})"),
        (message, Some(next)) => format!("{message}; {next} ({name})"),
    }
}

/// Explanations of errors for which brokers send a less helpful message, or none.
fn meaning(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId => {
            "the topic or partition does not exist; gofka topic list shows the existing topics"
        }
        ErrorCode::GroupIdNotFound => {
            "the group does not exist; gofka group list shows the existing groups"
        }
        ErrorCode::TransactionalIdNotFound => {
            "the transactional ID does not exist; gofka transaction list shows the existing IDs"
        }
        ErrorCode::TopicAlreadyExists => {
            "the topic already exists; use gofka topic alter to change it"
        }
        code if code == ErrorCode::TransactionCoordinatorFenced || is_moving(code) => {
            "the leader, coordinator or controller is changing or is not available; try again in a \
             moment, or look for offline partitions with gofka cluster status"
        }
        // A commit from outside the group gets the last three.
        ErrorCode::NonEmptyGroup
        | ErrorCode::UnknownMemberId
        | ErrorCode::IllegalGeneration
        | ErrorCode::RebalanceInProgress => "the group has active members; stop them first",
        ErrorCode::FencedInstanceId | ErrorCode::UnreleasedInstanceId => {
            "another member has the same group.instance.id; give each member a unique ID"
        }
        ErrorCode::UnstableOffsetCommit | ErrorCode::ConcurrentTransactions => {
            "a transaction is still open; gofka transaction list shows the transactions"
        }
        ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend => {
            "too few replicas are in sync; gofka cluster status shows which nodes are down"
        }
        ErrorCode::SecurityDisabled => {
            "authorization is disabled, so all users can do everything; to enable it, set \
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer on \
             every broker"
        }
        ErrorCode::TopicDeletionDisabled => {
            "topic deletion is disabled, because the brokers have delete.topic.enable=false"
        }
        ErrorCode::ReassignmentInProgress => {
            "a partition reassignment is in progress; try again when it has finished"
        }
        ErrorCode::ThrottlingQuotaExceeded => {
            "the request was throttled because a quota is exceeded; try again in a moment"
        }
        ErrorCode::UnsupportedVersion | ErrorCode::UnsupportedForMessageFormat => {
            "the broker does not support this operation; a newer broker is required"
        }
        _ => return None,
    })
}

/// Advice for an error that the broker itself explains.
fn next_step(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::InvalidTopicException => {
            "choose a name of up to 249 characters from a-z, A-Z, 0-9, '.', '_' and '-'"
        }
        ErrorCode::InvalidReplicationFactor => "gofka cluster status shows the available brokers",
        ErrorCode::RequestTimedOut | ErrorCode::BrokerNotAvailable => {
            "check with gofka cluster status whether nodes are down, then try again"
        }
        ErrorCode::KafkaStorageError | ErrorCode::LogDirNotFound => {
            "run gofka doctor to check the disks"
        }
        ErrorCode::CorruptMessage => "run gofka doctor, which names missing or corrupt records",
        ErrorCode::UnknownServerError => "check the broker's log for details",
        _ => return None,
    })
}
