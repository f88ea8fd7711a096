//! `gofka mirror create --dry-run`: what a mirror would copy, and what it would leave out.

use std::collections::{BTreeSet, HashMap};

use gofka_client::{Client, PartitionName, name_of};
use gofka_core::error::ErrorCode;
use gofka_core::user_messages::short_list;
use gofka_mirror::api::{Survey, SurveyedTopic};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{
    DescribeLogDirsRequest, DescribeUserScramCredentialsRequest, FetchRequest,
};

use super::group_offsets::{self, Wanted};
use super::problem::Problem;
use super::run::Run;
use super::source::{EARLIEST, LATEST, cluster_id, offsets};
use super::{access, topics};

const NAMES_SHOWN: usize = 50;

/// Fails only if the source cannot be used at all.
pub(super) async fn survey(run: &Run) -> Result<Survey, Problem> {
    let (mut client, mut notes) = (run.connect(None).await?, Vec::new());
    let cluster_id = cluster_id(&run.metadata(&mut client, Some(Vec::new())).await?).to_owned();
    let mut found = topics::list(run, &mut client, &mut notes).await?;
    let image = run.image();
    for topic in found.extract_if(.., |it| image.topic(name_of(it)).is_some()) {
        let name = name_of(&topic);
        notes.push(format!(
            "topic {name}: it is not copied, because this cluster has a topic of that name"
        ));
    }
    let unmeasured = |it: &MetadataResponseTopic| {
        let (name, partitions) = (name_of(it).to_owned(), it.partitions.len());
        SurveyedTopic { name, partitions, records: None, bytes: None }
    };
    let mut survey = Survey { cluster_id, topics: found.iter().map(unmeasured).collect(), notes };
    if let Err(why) = inspect(run, &mut client, &found, &mut survey).await {
        survey.notes.push(format!("this list is incomplete: {why}"));
    }
    Ok(survey)
}

async fn inspect(
    run: &Run,
    client: &mut Client,
    found: &[MetadataResponseTopic],
    Survey { topics, notes, .. }: &mut Survey,
) -> Result<(), Problem> {
    for (name, selected) in topics::settings(run, client, found, notes).await? {
        if !selected.left_out.is_empty() {
            let left_out = selected.left_out.join(", ");
            notes.push(format!("topic {name}: these settings are not copied: {left_out}"));
        }
    }
    check_read_permission(client, found, notes).await?;
    let acls = access::acls(run, client, notes).await?.unwrap_or_default();
    access::quotas(run, client, notes).await?;
    let principals = acls.iter().filter_map(|acl| acl.principal.strip_prefix("User:"));
    let principals = principals.map(str::to_owned).collect();
    check_users(run, client, principals, notes).await?;
    let (starts, ends) =
        (offsets(client, found, EARLIEST).await?, offsets(client, found, LATEST).await?);
    let sizes = sizes(client, notes).await?;
    for topic in topics.iter_mut() {
        let both = starts.get(&topic.name).zip(ends.get(&topic.name));
        let counts = both.map(|(starts, ends)| starts.iter().zip(ends).map(|(a, b)| b.0 - a.0));
        topic.records = counts.map(|counts| counts.fold(0, i64::saturating_add));
        let mut each =
            (0..topic.partitions as i32).map(|index| sizes.get(&(topic.name.clone(), index)));
        topic.bytes = each.try_fold(0_i64, |sum, size| Some(sum.saturating_add(*size?)));
    }
    let names = topics.iter().map(|topic| topic.name.clone()).collect();
    let wanted = Wanted { topics: &names, is_stable: false, share_groups: None };
    notes.extend(group_offsets::read(run, client, &wanted, &mut BTreeSet::new()).await?.notes);
    Ok(())
}

/// A broker checks the permission before it looks for the partition, which does not exist.
async fn check_read_permission(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    notes: &mut Vec<String>,
) -> Result<(), Problem> {
    let mut request = FetchRequest::default();
    for topic in topics {
        let named = FetchTopic::default().with_topic(gofka_client::topic(name_of(topic)));
        let missing = FetchPartition::default().with_partition(i32::MAX);
        request.topics.push(named.with_partitions(vec![missing]));
    }
    let denied = ErrorCode::TopicAuthorizationFailed.code();
    for it in client.any().send(12, &request).await?.responses {
        if it.partitions.iter().any(|partition| partition.error_code == denied) {
            notes
                .push(format!("topic {}: the user lacks Read permission on it", it.topic.as_str()));
        }
    }
    Ok(())
}

/// `users` are the names in the source's ACLs.
async fn check_users(
    run: &Run,
    client: &mut Client,
    mut users: BTreeSet<String>,
    notes: &mut Vec<String>,
) -> Result<(), Problem> {
    if client.any().supports::<DescribeUserScramCredentialsRequest>(0) {
        // If the list is null instead of empty, Kafka does not respond with its denial.
        let all = DescribeUserScramCredentialsRequest::default().with_users(Some(Vec::new()));
        let response = client.any().send(0, &all).await?;
        if response.error_code != 0 {
            notes.push(access::unreadable("users", "Describe", response.error_code));
        }
        users.extend(response.results.iter().map(|it| it.user.to_string()));
    }
    let image = run.image();
    users.retain(|user| {
        !["*", "ANONYMOUS"].contains(&user.as_str()) && !image.users.contains_key(user)
    });
    if !users.is_empty() {
        notes.push(format!(
            "users: passwords cannot be copied. Create these with gofka user add: {}",
            short_list(users, NAMES_SHOWN)
        ));
    }
    Ok(())
}

/// The size of the largest replica of each partition, without its tiered records.
async fn sizes(
    client: &mut Client,
    notes: &mut Vec<String>,
) -> Result<HashMap<PartitionName, i64>, Problem> {
    let (mut sizes, all) = (HashMap::new(), DescribeLogDirsRequest::default().with_topics(None));
    if !client.any().supports::<DescribeLogDirsRequest>(1) {
        return Ok(sizes);
    }
    for broker in client.ids().await? {
        let response = client.node(broker).await?.send(3, &all).await?;
        if response.error_code != 0 {
            notes.push(access::unreadable("sizes", "Describe", response.error_code));
            break;
        }
        for topic in response.results.into_iter().flat_map(|dir| dir.topics) {
            for it in topic.partitions {
                let size = sizes.entry((topic.name.to_string(), it.partition_index)).or_default();
                *size = it.partition_size.max(*size);
            }
        }
    }
    Ok(sizes)
}
