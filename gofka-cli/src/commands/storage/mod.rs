//! `gofka storage`: the state of tiered storage and backups, and the ownership of the objects.

pub(super) mod request;
pub(super) mod status;
mod take_over;

use clap::{Parser, Subcommand};

use super::nodes::Nodes;
use super::output::Output;
use super::{Reach, Stop};

#[derive(Parser, Debug)]
pub(super) struct Line {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// Show what is in the object store, and what is waiting for its upload
    ///
    /// The command lists each partition that has a leader and is tiered or backed up. The lag is
    /// the size of the records that are due for their upload, and how long the oldest of them has
    /// been due. A table also shows the nodes, with the backups and the ownership of the objects.
    /// The command works only with Gofka, and requires Describe permission on the cluster.
    ///
    /// Example: gofka storage status orders
    Status(status::Selection),
    /// Make this cluster the owner of the objects that it uses
    ///
    /// A restored cluster reads the objects of the original cluster, but deletes none of them until
    /// you run this command. Afterwards, the original cluster can no longer upload or delete
    /// objects, and it loses the records that this cluster deletes. The command also helps if a
    /// cluster no longer owns its own objects. It names the affected clusters, and asks first. It
    /// requires Alter permission on the cluster.
    ///
    /// Example: gofka storage take-over
    TakeOver {
        /// Do not ask for confirmation; required when there is no terminal
        #[arg(short, long)]
        yes: bool,
    },
}

impl Line {
    pub(super) fn run(self) -> Result<(), Stop> {
        let mut nodes = Nodes::connect(&self.reach.access()?)?;
        match self.action {
            Action::Status(selection) => selection.run(&mut nodes, self.output),
            Action::TakeOver { yes } => take_over::run(&mut nodes, yes, self.output),
        }
    }
}
