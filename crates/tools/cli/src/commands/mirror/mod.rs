//! `gofka mirror`: copies the topics of another cluster with their offsets, and cuts over to them.

mod create;
mod selection;
mod stop;
mod verify;

use clap::Subcommand;
use gofka_admin::mirrors::{describe, mirror_list, partition_list, topic_list};
use gofka_mirror::{Command, State};

use self::selection::{Selection, say_notes};
use crate::{Stop, Subcommands, say};

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Start to copy topics from another cluster, with the same offsets
    ///
    /// The source can be Apache Kafka 2.1 or later, another Kafka-compatible cluster, or Gofka. The
    /// brokers of this cluster connect to it, and only read. New topics and partitions that match
    /// follow, and so do topic settings, group offsets, ACLs, quotas and the schemas in _schemas.
    /// The copies can be read, but refuse writes until gofka mirror stop. The command requires
    /// Alter permission on this cluster.
    ///
    /// Example: gofka mirror create old --source kafka1:9092 --topics 'orders*'
    Create(create::Create),
    /// Change the source's address or credentials, the patterns, or the limits of a mirror
    ///
    /// A topic that no longer matches stays a mirror until you stop it or delete it.
    ///
    /// Example: gofka mirror alter old --rate 50MB/s
    Alter(create::Alter),
    /// List the mirrors with their lag
    ///
    /// Example: gofka mirror list
    List,
    /// Show the state and the lag of each topic, and what the mirror leaves out
    ///
    /// The lag is the number of offsets that only the source has. In seconds, it is the age of the
    /// last copied record while the source has more, or the time for which the source has been
    /// unreachable. The column MISSED counts the records that the source deleted before their copy.
    ///
    /// Example: gofka mirror describe old --wait
    Describe {
        #[command(flatten)]
        selection: Selection,
        /// Show a row for each partition
        #[arg(long)]
        partitions: bool,
        /// First wait until the copy has reached the end of the source
        #[arg(long)]
        wait: bool,
    },
    /// Stop fetching until gofka mirror resume; the topics stay read-only
    ///
    /// Example: gofka mirror pause old
    Pause(Selection),
    /// Continue after a pause, or cancel a cut-over that is still waiting for the source
    ///
    /// A topic in the state FAILED is tried again only if --topics selects it.
    ///
    /// Example: gofka mirror resume old
    Resume(Selection),
    /// Cut over: end the copy of topics, and let them accept writes
    ///
    /// Stop the producers and consumers on the source first. The cluster waits until the source
    /// receives no more records and all of them are copied. It then copies the group offsets once
    /// more, aborts the open transactions, and accepts writes. The topics of one command wait for
    /// each other, and the cut-over continues after a crash. It cannot be undone: Kafka cannot take
    /// records back with their offsets.
    ///
    /// Example: gofka mirror stop old --topics orders --yes --wait
    Stop(stop::CutOver),
    /// Compare the copies with the source, by offset and checksum
    ///
    /// The command reads all records on both sides, and fails if it finds a difference. In a
    /// compacted topic, a record may be missing on one side if its key has a later record. After a
    /// cut-over, it compares the records that were copied.
    ///
    /// Example: gofka mirror verify old
    Verify(Selection),
    /// Delete a mirror; the source stays unchanged
    ///
    /// Topics past their cut-over stay as they are. The others keep the records that they have and
    /// begin to accept writes, as with gofka mirror stop --force, unless you pass --delete-topics.
    ///
    /// Example: gofka mirror delete old
    Delete(stop::Delete),
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let (mut client, output) = (self.cluster.access()?.connect()?, self.output);
        let client = &mut client;
        match self.action {
            Action::Create(create) => create.run(client, output),
            Action::Alter(alter) => alter.run(client),
            Action::List => output.print_or(&mirror_list(&describe(client.any())?), "no mirrors"),
            Action::Describe { selection, partitions, wait } => {
                let status =
                    if wait { stop::wait_for_copy } else { Selection::status }(&selection, client)?;
                let list = if partitions { partition_list } else { topic_list }(&status.topics);
                output.print_or(&list, "no topics")?;
                say_notes(status.problem.iter().chain(&status.notes));
                Ok(())
            }
            Action::Pause(selection) => {
                selection.send(client, Command::Pause(selection.patterns()))?;
                Ok(())
            }
            Action::Resume(selection) => {
                selection.send(client, Command::Resume(selection.patterns()))?;
                for topic in selection.status(client)?.topics {
                    if let State::Failed(why) = topic.state {
                        say(&format!("gofka: {} is not resumed: {why}", topic.name));
                    }
                }
                Ok(())
            }
            Action::Stop(cut_over) => cut_over.run(client, output),
            Action::Verify(selection) => verify::run(client, &selection, output),
            Action::Delete(delete) => delete.run(client),
        }
    }
}
