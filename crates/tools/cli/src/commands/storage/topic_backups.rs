//! `gofka storage backups --topic`: lists the topics that have had one name.

use gofka_admin::storage::{NO_STORE, Reports};
use gofka_admin::{List, list};
use gofka_client::blocking::Client;
use gofka_wire::storage::Job;
use gofka_wire::topic_restore::TopicHistory;
use serde_json::json;

use super::job::run_job;
use crate::{Output, Stop, say};

pub(super) fn run(client: &mut Client, name: &str, output: Output) -> Result<(), Stop> {
    let id = Reports::require(client)?.keeper().ok_or(NO_STORE.to_owned())?;
    let job = Job::TopicHistory(name.to_owned());
    let history: TopicHistory = run_job(client.node(id)?, job, "searching the backups")?;
    let mut list = List::new(&[
        "id",
        "state",
        "partitions",
        "records",
        "size_bytes",
        "first_backup",
        "last_backup",
        "complete_until",
    ]);
    for topic in history.topics.into_iter().rev() {
        list.push([
            topic.id.into(),
            json!(topic.state),
            topic.partitions.into(),
            topic.records.into(),
            topic.bytes.into(),
            list::time_with_ms(topic.first_ms),
            list::time_with_ms(topic.last_ms),
            topic.complete_until_ms.map(list::time_with_ms).into(),
        ]);
    }
    if !history.damaged_ms.is_empty() {
        let count = history.damaged_ms.len();
        say(&format!(
            "gofka: warning: {count} backups are damaged, so this list may be incomplete"
        ));
    }
    output.print_or(&list, &format!("no backup has the topic {name}"))
}
