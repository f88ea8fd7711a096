//! `gofka partition`: lists partitions, moves their replicas, and elects their leaders.
//!
//! Each subcommand has a file. `selection.rs` reads the partitions that the user names,
//! `placement.rs` chooses nodes, and `waiting.rs` follows the moves that a command has started.

mod accept_loss;
pub(crate) mod balance;
mod cancel;
mod disk_move;
mod elect;
mod list;
mod move_replicas;
pub(crate) mod placement;
pub(crate) mod reassign;
pub(crate) mod selection;
mod throttle;
pub(crate) mod waiting;

use clap::Subcommand;

use crate::{Stop, Subcommands};

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// List partitions with their leaders, replicas, sizes and moves
    ///
    /// A partition is listed if it matches all filters. Its size is that of its largest replica.
    ///
    /// Example: gofka partition list --node 2 --under-replicated
    List(list::ListPartitions),
    /// Move replicas to other nodes, or to another log directory of their node
    ///
    /// The partitions stay online. An old replica is deleted when the new one is in sync. If you
    /// repeat the command while the moves are running, it continues with the same moves.
    ///
    /// Example: gofka partition move orders --from 1 --to 3 --wait
    Move(move_replicas::MoveReplicas),
    /// Cancel moves that are in progress
    ///
    /// The partitions keep the replicas that they had before, and the unfinished copies are
    /// deleted.
    ///
    /// Example: gofka partition cancel orders
    Cancel(cancel::Cancel),
    /// Elect the preferred leaders, or any available replica for offline partitions
    ///
    /// The preferred leader is the first replica of a partition.
    ///
    /// Example: gofka partition elect --all
    Elect(elect::Elect),
    /// Give up the missing or corrupt records that no replica has
    ///
    /// Consumers get an error at such records until you restore them or run this command. After it,
    /// they skip these offsets. A node still copies all records that another replica has.
    ///
    /// The column UNDECIDED has intact offsets with transactions whose markers may be lost. The
    /// records of those transactions are removed too, and saved in a .truncated file.
    ///
    /// Example: gofka partition accept-loss orders -p 0
    AcceptLoss(accept_loss::AcceptLoss),
    /// Remove the replication throttles from all topics and all live nodes
    ///
    /// A command with --throttle removes its own throttle. Use this command if that command was
    /// killed, or if another tool has left a throttle behind.
    ///
    /// Example: gofka partition unthrottle
    Unthrottle {
        /// Only show the settings that would be removed
        #[arg(long)]
        dry_run: bool,
    },
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let nodes = &mut self.cluster.access()?.connect()?;
        match self.action {
            Action::List(list) => list.run(nodes, self.output),
            Action::Move(moving) => moving.run(nodes, self.output),
            Action::Cancel(cancel) => cancel.run(nodes, self.output),
            Action::Elect(elect) => elect.run(nodes, self.output),
            Action::AcceptLoss(accept) => accept.run(nodes, self.output),
            Action::Unthrottle { dry_run } => {
                let removed = throttle::remove_all(nodes, dry_run)?;
                self.output.print_or(&removed, "no throttle is set")
            }
        }
    }
}
