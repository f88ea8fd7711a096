//! Asks the group coordinator which protocol a member uses, if its injected error depends on that.

use gofka_core::error::ErrorCode;
use gofka_faults::{Subject, for_member};
use gofka_groups::group::{Command, GroupId, Reply};
use gofka_requests::RequestContext;

/// `error` as Kafka would send it to the member that has sent the request.
pub(super) async fn error_for(
    context: &RequestContext,
    subject: &Subject,
    error: ErrorCode,
) -> ErrorCode {
    let classic = for_member(context.api_key, error, false);
    let with_epoch = for_member(context.api_key, error, true);
    let sender = subject.groups.first().zip(subject.member.as_ref());
    let Some((group, member)) = sender.filter(|_| classic != with_epoch) else { return error };
    let broker = &context.broker;
    for describe in [Command::DescribeConsumerGroup, Command::DescribeStreamsGroup] {
        let command = describe(GroupId::new(group));
        match broker.groups.submit(group, broker.clock.now(), command).reply().await {
            Reply::DescribeConsumerGroup(Some(described)) => {
                let found = described.members.iter().find(|other| other.member.as_str() == member);
                let is_classic = found.is_some_and(|found| found.subscription.classic.is_some());
                return if is_classic { classic } else { with_epoch };
            }
            Reply::DescribeStreamsGroup(Some(_)) => return with_epoch,
            Reply::Unavailable(code) => return code,
            _ => {}
        }
    }
    classic
}
