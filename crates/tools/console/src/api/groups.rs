//! The console's queries about groups, and the changes that reset and delete groups.

use gofka_admin::Result;
use gofka_admin::groups::lag::{self, Position, Query};
use gofka_admin::groups::{self, Listing, members, reset};
use gofka_client::Offsets;
use serde::Deserialize;
use serde_json::{Value, json};

use super::request::{Change, ClientSettings, invalid, one_topic};

/// The maximum number of groups listed with their lag; each needs its own requests.
const LAGS_MAX: usize = 200;
/// The maximum number of groups that are checked for offsets in one topic.
const CHECKED_MAX: usize = 1_000;

/// The groups of [`listing`], for scripts that expect an array. Its warning becomes an error.
pub(crate) fn list(settings: &ClientSettings) -> Result<Value> {
    let mut listing = listing(settings)?;

    match listing["warning"].as_str() {
        Some(warning) => Err(warning.to_owned().into()),
        None => Ok(listing["groups"].take()),
    }
}

/// All groups, the lag of the first [`LAGS_MAX`], and a warning if groups may be missing.
pub(crate) fn listing(settings: &ClientSettings) -> Result<Value> {
    let mut client = settings.connect()?;
    let ids = client.ids()?;
    let Listing { groups: found, warning } = groups::names(&mut client, ids)?;
    let first = found.iter().take(LAGS_MAX);
    let first = first.map(|(group, (_, kind))| (group.as_str(), kind == "share"));
    let lags = lag::totals(&mut client, first)?;
    let rows = found.into_iter().map(|(group, (state, kind))| {
        let lag = lags.get(&group);
        json!({"group": group, "state": state, "type": kind, "lag": lag})
    });
    Ok(json!({"groups": rows.collect::<Value>(), "warning": warning}))
}

/// The groups that have offsets or assigned partitions in a topic, with their lag in that topic.
pub(crate) fn of_topic(settings: &ClientSettings, name: &str) -> Result<Value> {
    let mut client = settings.connect()?;
    one_topic(&mut client, name)?;
    let ids = client.ids()?;
    let Listing { groups: found, warning } = groups::names(&mut client, ids)?;
    let checked: Vec<String> = found.keys().take(CHECKED_MAX).cloned().collect();
    let asked = Query { are_named: false, in_seconds: false, with_counts: false };
    let lags = lag::lag(&mut client, &checked, asked)?.0.to_json();
    let rows = lags.as_array().into_iter().flatten();
    let partitions: Vec<&Value> = rows.filter(|row| row["topic"] == name).collect();
    let groups = partitions.chunk_by(|a, b| a["group"] == b["group"]).filter_map(|rows| {
        let (group, (state, kind)) = found.get_key_value(rows[0]["group"].as_str()?)?;
        let lag = rows.iter().filter_map(|row| row["lag"].as_i64()).reduce(i64::saturating_add);
        Some(json!({"group": group, "state": state, "type": kind, "lag": lag}))
    });
    let unchecked = found.len() - checked.len();
    Ok(json!({"groups": groups.collect::<Value>(), "unchecked": unchecked, "warning": warning}))
}

/// A group's members, its lag, and the reasons for its last rebalances.
pub(crate) fn describe(settings: &ClientSettings, name: &str) -> Result<Value> {
    let mut client = settings.connect()?;
    let (kind, described) = members::described(&mut client, name)?;
    let rebalances = groups::rebalances(&described).unwrap_or_default();
    let members =
        groups::member_list(vec![groups::Shown { group: name, kind, described, counts: None }]);
    let asked = Query { are_named: true, in_seconds: false, with_counts: true };
    let (lag, _) = lag::lag(&mut client, &[name.to_owned()], asked)?;
    Ok(json!({
        "members": members.to_json(),
        "lag": lag.to_json(),
        "rebalances": rebalances,
    }))
}

/// Resets the offsets of an inactive group, and returns the old and the new offsets.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResetOffsets {
    group: String,
    /// `None` means all topics for which the group has offsets.
    topic: Option<String>,
    /// `None` means all partitions of `topic`.
    partition: Option<i32>,
    /// A position as `gofka group reset --to` takes it.
    #[serde(default)]
    to: String,
    /// The distance from the committed offsets, instead of `to`.
    shift_by: Option<i64>,
    /// The topic, partition and new offset of each row of a preview. They replace `topic` and `to`,
    /// because a position such as `-100` moves after the preview.
    offsets: Option<Vec<(String, i32, i64)>>,
    #[serde(default)]
    dry_run: bool,
}

impl ResetOffsets {
    fn goal(&self) -> Result<reset::Goal> {
        if self.partition.is_some() && self.topic.is_none() {
            return Err(invalid("a partition needs its topic"));
        }

        match (self.to.trim(), self.shift_by) {
            ("", Some(distance)) => Ok(reset::Goal::Shift(distance)),
            ("", None) | (_, Some(_)) => Err(invalid("give either a new position or a shift")),
            (to, None) if reset::looks_like_shift(to) => {
                Err(invalid(format!("{to} is no position; enter it as the shift")))
            }
            (to, None) => {
                to.parse().map(reset::Goal::Position).map_err(|why| invalid(format!("to: {why}")))
            }
        }
    }
}

impl Change for ResetOffsets {
    const BODY_BYTES_MAX: usize = 1 << 20;

    fn describe(&self) -> String {
        if let Some(offsets) = &self.offsets {
            return format!("reset the offsets of group {} to {offsets:?}", self.group);
        }
        let topics = self.topic.as_ref().map_or("all topics".into(), |it| format!("topic {it}"));
        let partition = self.partition.map(|index| format!("partition {index} of "));
        let partition = partition.unwrap_or_default();
        let goal = self.shift_by.map_or(format!("to {}", self.to), |shift| format!("by {shift}"));
        format!("reset the offsets of group {} in {partition}{topics} {goal}", self.group)
    }

    fn is_preview(&self) -> bool {
        self.dry_run
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let Some(rows) = self.offsets else {
            let to = self.goal()?;
            let partitions = self.partition.into_iter().collect();
            let topics = self.topic.into_iter().collect();
            let Self { group, dry_run, .. } = self;
            let reset = reset::Reset { group, topics, partitions, to, share: false, dry_run };
            return Ok(reset.run(&mut settings.connect()?)?.to_json());
        };
        if rows.is_empty() || rows.iter().any(|(_, _, offset)| *offset < 0) {
            return Err(invalid("offsets: expected at least one offset, and no negative one"));
        }
        let wanted: Offsets =
            rows.into_iter().map(|(topic, index, offset)| ((topic, index), offset)).collect();
        let mut client = settings.connect()?;
        let found = members::find(&mut client, &self.group)?;
        let is_share = reset::is_share(&found, &self.group, false)?;
        let before = Position::of(&mut client, &self.group, is_share)?.offsets;
        if !self.dry_run {
            reset::set_offsets(&mut client, &self.group, is_share, &wanted)?;
        }
        Ok(reset::changes(&before, &wanted).to_json())
    }
}

/// Deletes an inactive group and its offsets.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DeleteGroup {
    name: String,
}

impl Change for DeleteGroup {
    fn describe(&self) -> String {
        format!("delete group {}", self.name)
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        groups::delete(&mut settings.connect()?, &[self.name])?;
        Ok(json!({}))
    }
}
