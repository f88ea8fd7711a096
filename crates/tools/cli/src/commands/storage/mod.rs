//! `gofka storage`: tiered storage and backups, and the ownership and the location of the objects.

mod backups;
pub(crate) mod job;
mod move_store;
pub(crate) mod status;
mod take_over;
mod topic_backups;
mod verify;

use clap::Subcommand;

use crate::{Stop, Subcommands};

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Show what is in the object store, and what is waiting for its upload
    ///
    /// The command lists each partition that has a leader and is tiered or backed up. The lag is
    /// the size of the records that are due for their upload, and how long the oldest of them has
    /// been due. A table also shows the nodes, with the backups and the ownership of the objects.
    /// The command works only with Gofka, and requires Describe permission on the cluster.
    ///
    /// Example: gofka storage status orders
    Status(status::Selection),
    /// List the backups that a restore can use
    ///
    /// Pass one of the times to gofka restore --at or gofka topic restore --at. The cluster writes
    /// a backup only when something has changed, and keeps it for remote.backup.retention.ms.
    ///
    /// Example: gofka storage backups
    Backups {
        /// List each topic that has had this name instead, with its ID, records and times
        #[arg(long, value_name = "NAME")]
        topic: Option<String>,
    },
    /// Check that the store has every object that the cluster and its backups need
    ///
    /// The command lists the objects that are missing, corrupt or refused by the store, and then
    /// fails. The brokers upload such objects again if their disks still have the records. The
    /// command requires Alter permission on the cluster.
    ///
    /// Example: gofka storage verify --content
    Verify {
        /// Download every object and compare its checksums, instead of only its size
        #[arg(long)]
        content: bool,
    },
    /// Move the cluster to another bucket or object store
    ///
    /// The command copies the objects that the new store lacks, checks that it has all of them and
    /// that all brokers can reach it, and then switches. It changes nothing in the old store, and
    /// you can repeat it after a failure. It requires the same permission as gofka user add.
    ///
    /// Example: gofka storage move s3://new-bucket/gofka --set remote.storage.region=eu-west-1
    Move(move_store::Move),
    /// Make this cluster the owner of the objects that it uses
    ///
    /// A restored cluster reads the objects of the original cluster, but deletes none of them until
    /// you run this command. Afterwards, the original cluster can no longer upload or delete
    /// objects. The command also helps if a cluster no longer owns its own objects. It says what it
    /// will delete, and asks first. It refuses if another cluster has a newer backup, or if the
    /// store lacks objects. It requires Alter permission on the cluster.
    ///
    /// Example: gofka storage take-over
    TakeOver {
        /// Do not ask for confirmation; required when there is no terminal
        #[arg(short, long)]
        yes: bool,
        /// Take over although a newer backup will be deleted, or although objects are missing
        #[arg(long)]
        force: bool,
    },
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        match self.action {
            Action::Status(selection) => selection.run(&mut client, self.output),
            Action::Backups { topic: Some(name) } => {
                topic_backups::run(&mut client, &name, self.output)
            }
            Action::Backups { topic: None } => backups::run(&mut client, self.output),
            Action::Verify { content } => verify::run(&mut client, content, self.output),
            Action::Move(target) => target.run(&mut client, self.output),
            Action::TakeOver { yes, force } => take_over::run(&mut client, yes, force, self.output),
        }
    }
}
