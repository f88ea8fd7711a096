//! The checks of `gofka doctor` for mirrors. A cluster without a mirror gets no rows.

use gofka_admin::mirrors::{self, lag, try_request};
use gofka_client::Connection;
use gofka_mirror::api::{Request, Status, TopicStatus};
use gofka_mirror::readiness::{Kind, Readiness, Verdict};
use gofka_mirror::{MirrorState, State};

use super::findings::Findings;

/// As in the alert `GofkaMirrorBehind`.
const LAG_MS_MAX: u64 = 5 * 60 * 1_000;
const SHOWN: usize = 10;

pub(super) fn check(connection: &mut Connection, findings: &mut Findings) {
    let all = match try_request::<Vec<Status>>(connection, &Request::Describe(None)) {
        Ok(all) => all.unwrap_or_default(),
        // The other checks have reported the missing permission.
        Err(why) if why.is_denial() => return,
        Err(why) => return findings.warn("mirrors", why),
    };
    for mut mirror in all {
        // A source that is known to be unreachable would only delay the other checks.
        if mirror.problem.is_none() {
            mirror.readiness = mirrors::check(connection, &mirror.name)
                .unwrap_or_else(|why| Readiness::unchecked(&why.to_string()));
        }
        judge(&mirror, findings);
    }
}

fn judge(mirror: &Status, findings: &mut Findings) {
    let name = &mirror.name;
    let check = format!("mirror {name}");
    let is_stopped = mirror.state == MirrorState::Stopped;
    let items = &mirror.readiness.items;
    let mut failures: Vec<_> = items.iter().filter(|item| item.is_failure()).collect();
    failures.sort_by_key(|item| item.verdict != Verdict::Missing);
    for item in failures.iter().take(SHOWN) {
        // After a failover or a migration, the source may be gone for good.
        if is_stopped && item.verdict == Verdict::Unchecked {
            findings.warn(&check, item);
        } else {
            findings.wrong(&check, item);
        }
    }
    let lag_ms = mirror.topics.iter().filter_map(TopicStatus::lag_ms).max().unwrap_or(0);
    let records =
        lag(&mirror.topics).map_or("an unknown number of".to_owned(), |lag| lag.to_string());
    let behind =
        format!("the copy is {records} records and {} s behind the source", lag_ms / 1_000);
    let mut warnings = mirrors::cut_over_notes(mirror);
    if let Some(paused) = mirror.topics.iter().find(|topic| topic.state == State::Paused) {
        warnings.push(format!("{} is paused; continue with gofka mirror resume", paused.name));
    }
    if lag_ms > LAG_MS_MAX {
        warnings.push(format!("{behind}; gofka mirror describe shows the topics"));
    }
    // These warnings matter only for a cut-over.
    for item in items.iter().filter(|item| ![Kind::Queue, Kind::Revoked].contains(&item.kind)) {
        warnings.extend(item.warnings.iter().map(|warning| format!("{}: {warning}", item.key())));
    }
    warnings.extend(mirror.notes.first().filter(|_| !is_stopped).cloned());
    for warning in warnings.iter().take(SHOWN) {
        findings.warn(&check, warning);
    }
    if failures.len() > SHOWN || warnings.len() > SHOWN {
        findings.warn(&check, format!("for the other findings, run: gofka mirror check {name}"));
    }
    if !failures.is_empty() || !warnings.is_empty() {
        return;
    }
    if is_stopped {
        findings.ok(check, "all topics have had their cut-over; you can run gofka mirror delete");
    } else {
        findings.ok(check, behind);
    }
}
