//! The checks of `gofka doctor` for mirrors. A cluster without a mirror gets no rows.

use gofka_admin::mirrors::{lag, try_request};
use gofka_client::Connection;
use gofka_mirror::api::{Request, Status, TopicStatus};
use gofka_mirror::{MirrorState, State};

use super::findings::Findings;

/// As in the alert `GofkaMirrorBehind`.
const LAG_MS_MAX: u64 = 5 * 60 * 1_000;

pub(super) fn check(connection: &mut Connection, findings: &mut Findings) {
    match try_request::<Vec<Status>>(connection, &Request::Describe(None)) {
        Ok(mirrors) => mirrors.iter().flatten().for_each(|mirror| judge(mirror, findings)),
        // The other checks have reported the missing permission.
        Err(why) if why.is_denial() => {}
        Err(why) => findings.warn("mirrors", why),
    }
}

fn judge(mirror: &Status, findings: &mut Findings) {
    let (check, state) = (format!("mirror {}", mirror.name), mirror.state);
    let of_topic = |it: &TopicStatus| Some(format!("{}: {}", it.name, it.problem()?));
    let of_mirror = mirror.problem.clone().filter(|_| state != MirrorState::Stopped);
    let lag_ms = mirror.topics.iter().filter_map(TopicStatus::lag_ms).max().unwrap_or(0);
    let records =
        lag(&mirror.topics).map_or("an unknown number of".to_owned(), |it| it.to_string());
    let behind =
        format!("the copy is {records} records and {} s behind the source", lag_ms / 1_000);
    let reports = mirror.topics.iter().flat_map(|topic| topic.partitions.iter().flatten());
    let missed: i64 = reports.map(|report| report.missed).sum();
    if let Some(why) = mirror.topics.iter().find_map(of_topic).or(of_mirror) {
        findings.wrong(check, why);
    } else if let Some(paused) = mirror.topics.iter().find(|it| it.state == State::Paused) {
        findings
            .warn(check, format!("{} is paused; continue with gofka mirror resume", paused.name));
    } else if missed > 0 {
        findings.warn(check, format!("the source has deleted {missed} records before their copy"));
    } else if lag_ms > LAG_MS_MAX {
        findings.warn(check, format!("{behind}; gofka mirror describe shows the topics"));
    } else if let Some(note) = mirror.notes.first().filter(|_| state != MirrorState::Stopped) {
        findings.warn(check, format!("{note}; gofka mirror describe lists all that is left out"));
    } else if state == MirrorState::Stopped {
        findings.ok(check, "all topics have had their cut-over; you can run gofka mirror delete");
    } else {
        findings.ok(check, behind);
    }
}
