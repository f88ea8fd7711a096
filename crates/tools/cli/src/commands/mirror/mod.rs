//! `gofka mirror`: copies the topics of another cluster with their offsets, and cuts over to them.

mod check;
mod create;
mod selection;
mod stop;
mod verify;
mod wait;

use clap::Subcommand;
use gofka_admin::mirrors::{cut_over_notes, describe, mirror_list, partition_list, topic_list};
use gofka_mirror::{Command, State};

use self::selection::{Selection, say_notes};
use crate::{Stop, Subcommands, say};

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Start to copy topics from another cluster, with the same offsets
    ///
    /// The source can be Apache Kafka 2.1 or later, another Kafka-compatible cluster, or Gofka. The
    /// brokers of this cluster connect to it, and only read. New topics and partitions that match
    /// follow, and so do settings, groups, queues, ACLs, quotas and the schemas in _schemas.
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
    /// Check that this cluster has everything that the source has
    ///
    /// The check starts from the source's topics, open transactions, groups, queues, schemas and
    /// ACLs. Each item is complete, behind, missing or unchecked. The command fails if an item is
    /// missing or unchecked, unless you have accepted it. After the cut-over of a topic, it reports
    /// the records that the source still receives.
    ///
    /// Example: gofka mirror check old --topics orders
    Check(Selection),
    /// Do without items that gofka mirror check finds missing or cannot check
    ///
    /// An accepted item fails no check, and does not prevent a cut-over. The cluster remembers that
    /// for as long as the item stays missing or unchecked.
    ///
    /// Example: gofka mirror accept old group:trial/orders
    Accept(check::Accept),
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
    /// Stop the producers and consumers on the source first. The command refuses while gofka mirror
    /// check finds an item missing that you have not accepted. The cluster then waits until the
    /// source receives no more records, its transactions have ended, and everything is copied. The
    /// topics of one command wait for each other, also across a crash, until --timeout. A finished
    /// cut-over cannot be undone: Kafka cannot take records back with their offsets.
    ///
    /// Example: gofka mirror stop old --topics orders --yes --wait
    Stop(stop::CutOver),
    /// Compare the copies with the source, by offset and checksum
    ///
    /// The command runs gofka mirror check, and then reads all records on both sides. It fails if
    /// the check fails or a record differs. In a compacted topic, a record may be missing on one
    /// side if its key has a later record. After a cut-over,
    /// it compares the records that were copied.
    ///
    /// Example: gofka mirror verify old
    Verify(Selection),
    /// Delete a mirror; the source stays unchanged
    ///
    /// Topics past their cut-over stay as they are. The others keep the records that they have and
    /// begin to accept writes, as with gofka mirror stop --force, unless you pass --delete-topics.
    /// That flag keeps _schemas if a topic has had its cut-over, or if another mirror has topics.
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
                    if wait { wait::wait_for_copy } else { Selection::status }(&selection, client)?;
                let list = if partitions { partition_list } else { topic_list }(&status.topics);
                output.print_or(&list, "no topics")?;
                say_notes(status.notes.iter().chain(&cut_over_notes(&status)));
                check::say_findings(&status.readiness, |_| false);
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
                        let why = why.with_advice(&selection.name, &topic.name);
                        say(&format!("gofka: {} is not resumed: {why}", topic.name));
                    }
                }
                Ok(())
            }
            Action::Check(selection) => check::run(client, &selection, output),
            Action::Accept(accept) => accept.run(client, output),
            Action::Stop(cut_over) => cut_over.run(client, output),
            Action::Verify(selection) => verify::run(client, &selection, output),
            Action::Delete(delete) => delete.run(client),
        }
    }
}
