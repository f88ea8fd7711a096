//! `gofka cluster`: the status of the cluster, and the commands that change its nodes.

mod balance;
mod invite;
mod recover;
mod wait;

use clap::Subcommand;
use gofka_admin::Result;
use gofka_admin::cluster_status::Status;

use crate::output::{self, Format};
use crate::{Stop, Subcommands, say};
use balance::{Balance, Decommission};
use invite::Invite;
use recover::Recover;
use wait::Wait;

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Show the nodes, the active controller, and offline or under-replicated partitions
    ///
    /// Example: gofka cluster status -b localhost:9092
    Status,
    /// Wait until the cluster is healthy, for example between the restarts of an upgrade
    ///
    /// The cluster is healthy if all registered nodes respond, all voters follow the leader of the
    /// controller quorum, and no partition is offline or under-replicated. It must stay so for two
    /// seconds. The command keeps trying while it cannot connect. After the timeout, it exits with
    /// code 1 and says what is still wrong.
    ///
    /// Example: gofka cluster wait --nodes 3 --timeout 10m
    Wait(Wait),
    /// Even out the replicas, disk use and leaders of the nodes
    ///
    /// The command shows a plan and starts it. The moves are throttled and run a few at a time, and
    /// the partitions stay online. Replicas that were placed manually stay where they are. A Gofka
    /// cluster also does this by itself when a node joins; see the setting replica.balancing.
    ///
    /// Example: gofka cluster balance --wait
    Balance(Balance),
    /// Move all replicas off a node, and remove the node from the cluster
    ///
    /// The node may be running or down. It hands over its vote, stops, and is unregistered. The
    /// command refuses if a partition would lose its last replica, or if too few nodes would remain
    /// for a replication factor.
    ///
    /// Example: gofka cluster decommission 3 --wait
    Decommission(Decommission),
    /// Create a token that lets one new node join the cluster
    ///
    /// After the first token is created, nodes use TLS with each other, and a new node needs a
    /// token or cluster.secret to join. Start the new node with `gofka --join=HOST:19093
    /// --token-file=node4.token`.
    ///
    /// Example: gofka cluster invite --token-file node4.token
    Invite(Invite),
    /// Stop waiting for a node that cannot come back, and accept the loss of its data
    ///
    /// After an outage, a partition has no leader until the replicas that were in sync are back.
    /// This command lists these offline partitions and the offsets that may be lost, and asks for
    /// confirmation. It then runs an unclean leader election, which elects the available replica
    /// with the longest log.
    ///
    /// Example: gofka cluster recover --topic orders
    Recover(Recover),
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let connect = || Ok::<_, Stop>(self.cluster.access()?.connect()?);
        let status = match self.action {
            Action::Status => Status::query(&mut connect()?)?,
            Action::Wait(wait) => return wait.run(&self.cluster, self.output),
            Action::Balance(balance) => return balance.run(&mut connect()?, self.output),
            Action::Decommission(leaving) => return leaving.run(&mut connect()?, self.output),
            Action::Invite(invite) => return invite.run(&mut connect()?),
            Action::Recover(recover) => return recover.run(&self.cluster, self.output),
        };
        let text = match self.output.format() {
            Format::Json => format!("{}\n", status.to_json()),
            Format::Tsv => {
                // Programs expect one line for each node, and nothing else, on stdout.
                self.output.print(&status.nodes)?;
                let problems =
                    status.warning().map(str::to_owned).into_iter().chain(status.problems());
                problems.chain(status.waits()).for_each(|line| say(&format!("gofka: {line}")));
                return Ok(());
            }
            Format::Table => table(&status),
        };
        output::write(&text)
    }
}

/// The status for a terminal.
fn table(status: &Status) -> String {
    let warning = status.warning().map(|it| format!("{it}\n")).unwrap_or_default();
    let waits: String = status.waits().into_iter().map(|it| it + "\n").collect();
    let (nodes, defaults) = (output::table(&status.nodes), status.new_topics.join(", "));
    let (cluster, summary) = (&status.cluster, status.summary());
    format!(
        "cluster {cluster}\n{nodes}{warning}{summary}{waits}defaults for new topics: {defaults}\n"
    )
}
