//! `gofka group`: lists, describes and deletes groups of every type, shows their lag, and resets
//! their offsets.

mod caught_up;
mod explain;
mod offsets_file;
mod topology;
pub(super) mod transfer;

use std::time::Duration;

use clap::{Args, Subcommand};
use gofka_admin::groups::lag::{self, Query};
use gofka_admin::groups::members::{self, Kind};
use gofka_admin::groups::{Listing, Shown, States, delete, member_list, names, reset};
use gofka_admin::offset_spec::{OFFSET_SPECS, past_offset};
use gofka_admin::{List, OffsetSpec, Result, fail};
use gofka_client::blocking::Client;

use crate::output::write;
use crate::{Output, Stop, Subcommands, progress};
use transfer::{DeleteOffsets, Import};

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// List all groups and their states
    ///
    /// Example: gofka group list
    List,
    /// Show the members of groups and their assigned partitions
    ///
    /// For a streams group, the output also shows each member's tasks. For a share group, it also
    /// shows how many records are locked (acquired by a member), waiting (delayed and not due yet)
    /// or archived (rejected, or at the delivery limit). The table output shows these counts per
    /// partition in a second table; tsv and json show the totals of the group.
    ///
    /// Example: gofka group describe billing
    Describe {
        /// The group IDs
        #[arg(value_name = "GROUP", required = true)]
        groups: Vec<String>,
    },
    /// Show why a group rebalanced, newest rebalance first
    ///
    /// Example: gofka group explain billing
    Explain {
        /// The group ID
        group: String,
        /// Show which partitions moved between which members; works only if the broker computes the
        /// assignment of the group
        #[arg(long)]
        partitions: bool,
    },
    /// Show the lag of groups for each partition
    ///
    /// The lag is the number of records that a group has not read yet. For a share group, the
    /// committed offset is the offset of the oldest unfinished record. Its lag counts the records
    /// that are neither accepted nor archived. A record is archived when a member rejects it or
    /// when it reaches the delivery limit.
    ///
    /// Example: gofka group lag billing
    Lag {
        /// The group IDs [default: all groups]
        #[arg(value_name = "GROUP")]
        groups: Vec<String>,
        /// Also show the age of the oldest unread record; the command has to read that record
        #[arg(long)]
        seconds: bool,
        /// Wait up to this long until the groups have committed all records, and fail if they have
        /// not
        #[arg(long, value_name = "DURATION", requires = "groups")]
        #[arg(value_parser = gofka_core::time::parse_duration)]
        wait: Option<Duration>,
    },
    /// Reset the offsets of an inactive group
    ///
    /// Example: gofka group reset billing --topic orders --to 2026-01-31T12:00:00Z
    Reset(Reset),
    /// Print the offsets of a group, for gofka group import
    ///
    /// Example: gofka group export billing > billing.tsv
    Export {
        /// The group ID
        group: String,
        /// Export only this topic; can be repeated [default: all topics]
        #[arg(long = "topic", value_name = "NAME")]
        topics: Vec<String>,
    },
    /// Set the offsets of an inactive group from a file
    ///
    /// The file is the output of gofka group export in any format, or the CSV that Kafka's
    /// kafka-consumer-groups.sh exports for one group. An offset outside its partition's log is
    /// replaced with the start or the end of the log.
    ///
    /// Example: gofka group import billing billing.tsv
    Import(Import),
    /// Delete a group's offsets for topics that it no longer reads
    ///
    /// Example: gofka group delete-offsets billing --topic orders
    DeleteOffsets(DeleteOffsets),
    /// Show the sources, processors and sinks of a streams group
    ///
    /// Example: gofka group topology wordcount
    Topology {
        /// The group ID
        group: String,
        /// List the source, repartition and changelog topics instead
        #[arg(long)]
        topics: bool,
    },
    /// Delete inactive groups and their committed offsets
    ///
    /// Example: gofka group delete billing
    Delete {
        /// The group IDs
        #[arg(value_name = "GROUP", required = true)]
        groups: Vec<String>,
    },
}

#[derive(Args, Debug)]
pub(crate) struct Reset {
    /// The group ID
    group: String,
    /// Reset only this topic; can be repeated [default: all topics for which the group has offsets,
    /// except the repartition topics of a streams group]
    #[arg(long = "topic", value_name = "NAME")]
    topics: Vec<String>,
    /// Reset only these partitions of the topics given with --topic [default: all partitions]
    #[arg(short, long = "partition", value_name = "N,...", value_delimiter = ',')]
    #[arg(requires = "topics")]
    partitions: Vec<i32>,
    /// The new offset or time for every partition
    #[arg(long, value_name = "POSITION", long_help = OFFSET_SPECS, allow_hyphen_values = true)]
    #[arg(value_parser = position, required_unless_present = "shift_by")]
    to: Option<OffsetSpec>,
    /// Move each committed offset forward by N, or back if N is negative; 1 skips one record
    ///
    /// A move forward counts from the next record, after any transaction markers.
    #[arg(long, value_name = "N", allow_negative_numbers = true, conflicts_with = "to")]
    shift_by: Option<i64>,
    /// If the group does not exist yet, create it as a share group instead of a consumer group
    #[arg(long)]
    share: bool,
    /// Show the new offsets without applying them
    #[arg(long)]
    dry_run: bool,
}

fn position(text: &str) -> Result<OffsetSpec> {
    if reset::looks_like_shift(text) {
        return fail!(
            "--to takes a position. To move the committed offsets by this much, use --shift-by"
        );
    }
    Ok(past_offset(text).map_err(|error| error.to_string())?)
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        let mut why_incomplete = None;
        let list = match self.action {
            Action::List => {
                let listing = all(&mut client)?;
                why_incomplete = listing.warning;
                list(listing.groups)
            }
            Action::Describe { groups } => return describe(&mut client, &groups, self.output),
            Action::Explain { group, partitions: false } => {
                return explain::explain(&mut client, &group, self.output);
            }
            Action::Explain { group, .. } => {
                return explain::moves(&mut client, &group, self.output);
            }
            Action::Lag { mut groups, seconds, wait } => {
                let are_named = !groups.is_empty();
                let with_counts = are_named || self.output.is_table();
                let asked = Query { are_named, in_seconds: seconds, with_counts };
                if groups.is_empty() {
                    let listing = all(&mut client)?;
                    why_incomplete = listing.warning;
                    groups = listing.groups.into_keys().collect();
                }
                match wait {
                    Some(timeout) => caught_up::wait(&mut client, &groups, asked, timeout)?,
                    None => lag(&mut client, &groups, asked)?,
                }
            }
            Action::Reset(Reset { group, topics, partitions, to, shift_by, share, dry_run }) => {
                let to =
                    to.map_or(reset::Goal::Shift(shift_by.unwrap_or(0)), reset::Goal::Position);
                reset::Reset { group, topics, partitions, to, share, dry_run }.run(&mut client)?
            }
            Action::Export { group, topics } => transfer::export(&mut client, &group, &topics)?,
            Action::Import(import) => import.run(&mut client)?,
            Action::DeleteOffsets(deletion) => return deletion.run(&mut client),
            Action::Topology { group, topics: false } => topology::processors(&mut client, &group)?,
            Action::Topology { group, .. } => topology::topics(&mut client, &group)?,
            Action::Delete { groups } => {
                return Ok(delete(&mut client, progress::over("groups", &groups))?);
            }
        };

        let Some(why) = why_incomplete else {
            return self.output.print_found(&list);
        };
        if !list.is_empty() {
            self.output.print(&list)?;
        }
        fail!("{why}; see gofka cluster status")
    }
}

fn all(client: &mut Client) -> Result<Listing> {
    let ids = client.ids()?;
    names(client, progress::over("nodes", ids))
}

/// The lag of `groups`, after a warning for each position that is unknown or past the end.
fn lag(client: &mut Client, groups: &[String], asked: Query) -> Result<List> {
    let (list, warnings) = lag::lag(client, progress::over("groups", groups), asked)?;
    for warning in &warnings {
        progress::say(warning);
    }
    Ok(list)
}

fn list(groups: States) -> List {
    let mut list = List::new(&["group", "state", "type"]);
    for (group, (state, kind)) in groups {
        list.push([group.into(), state.into(), kind.into()]);
    }
    list
}

fn describe(client: &mut Client, groups: &[String], output: Output) -> Result<(), Stop> {
    let (mut found, mut queues) = (Vec::new(), Vec::new());
    for group in progress::over("groups", groups) {
        let (kind, described) = members::described(client, group)?;
        let mut counts = None;
        match kind {
            Kind::Share if output.is_table() => queues.push(group.clone()),
            Kind::Share => counts = Some(lag::counts(client, group)?),
            Kind::Consumers | Kind::Streams => {}
        }
        found.push(Shown { group, kind, described, counts });
    }
    output.print(&member_list(found))?;
    if queues.is_empty() {
        return Ok(());
    }
    let mut records =
        lag(client, &queues, Query { are_named: true, in_seconds: false, with_counts: true })?;
    records.leave_out(&["committed", "end", "client"]);
    if records.is_empty() {
        return Ok(());
    }
    write("\n")?;
    output.print(&records)
}
