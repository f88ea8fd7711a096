//! `gofka mirror create --dry-run`: what a mirror would copy, and what it would leave out.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use gofka_client::{Client, PartitionName};
use gofka_core::user_messages::short_list;
use gofka_mirror::api::{Survey, SurveyedTopic};
use gofka_mirror::keeper::Clusters as _;
use gofka_mirror::local_state::LocalState;
use gofka_mirror::{Mirror, readiness};
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeUserScramCredentialsRequest};
use tokio::time::timeout;

use super::clusters::Connections;
use super::problem::{Problem, refusal};
use super::run::Run;
use super::source::cluster_id;

const NAMES_SHOWN: usize = 50;
/// A mirror needs neither sizes nor users, and some services never respond to those requests.
const EXTRAS_TIMEOUT: Duration = Duration::from_secs(5);

/// Fails only if the source cannot be used at all.
pub(super) async fn survey(run: &Run) -> Result<Survey, Problem> {
    let mut client = run.connect(None).await?;
    let cluster_id = cluster_id(&run.metadata(&mut client, Some(Vec::new())).await?).to_owned();
    let mut connections = Connections::new(run);
    let source = connections.read_source(false).await.map_err(|unread| Problem(unread.why))?;
    let differences = connections.compare(&source).await.map_err(|unread| Problem(unread.why))?;
    let mut view = run.view();
    view.mirror = Arc::new(Mirror { definition: run.definition.clone(), ..Mirror::default() });
    let readiness =
        readiness::check(&view, &source, &LocalState { differences, ..LocalState::default() });

    let mut notes = source.notes.clone();
    let mut users = BTreeSet::new();
    for acl in source.acls.iter().flatten().flat_map(|acls| &acls.own) {
        users.extend(acl.principal.strip_prefix("User:").map(str::to_owned));
    }
    let extras = async {
        check_users(run, &mut client, users, &mut notes).await?;
        sizes(&mut client, &mut notes).await
    };
    let late = Problem(format!("the source took more than {} s", EXTRAS_TIMEOUT.as_secs()));
    let sizes = timeout(EXTRAS_TIMEOUT, extras).await.unwrap_or(Err(late)).unwrap_or_else(|why| {
        notes.push(format!("the sizes or the users are unknown: {why}"));
        HashMap::new()
    });

    let mut topics = Vec::new();
    for name in source.topics.keys().filter(|name| !view.topics.contains_key(*name)) {
        let Some(found) = source.topic(name) else { continue };
        let partitions = found.epochs.len();
        let records = source.offsets(name).map(|all| {
            all.iter().map(|offsets| offsets.end.0 - offsets.start.0).fold(0, i64::saturating_add)
        });
        let mut each = (0..partitions as i32).map(|index| sizes.get(&(name.clone(), index)));
        let bytes = each.try_fold(0_i64, |sum, size| Some(sum.saturating_add(*size?)));
        topics.push(SurveyedTopic { name: name.clone(), partitions, records, bytes });
    }
    Ok(Survey { cluster_id, topics, notes, readiness })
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
            let why = refusal(response.error_code, "Describe", "the cluster");
            notes.push(format!("users: {why}"));
        }
        users.extend(response.results.iter().map(|it| it.user.to_string()));
    }
    let image = run.image();
    users.retain(|user| {
        let is_certificate = user.contains('=');
        !is_certificate
            && !["*", "ANONYMOUS"].contains(&user.as_str())
            && !image.users.contains_key(user)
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
            let why = refusal(response.error_code, "Describe", "the cluster");
            notes.push(format!("sizes: {why}"));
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
