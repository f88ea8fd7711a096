//! `gofka storage status`: the lists of partitions and of nodes.

use clap::Args;
use gofka_admin::storage::Reports;
use gofka_admin::storage::lists::{node_list, partition_list};
use gofka_client::blocking::Client;

use crate::{Output, Stop, output};

/// What to list.
#[derive(Args, Debug, Default)]
pub(crate) struct Selection {
    /// List only the partitions of these topics
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// Include the partitions of internal topics, which are otherwise listed only with an error
    #[arg(long)]
    internal: bool,
    /// List only the nodes, with the state of the backups and the ownership of the objects
    #[arg(long, conflicts_with_all = ["topics", "internal"])]
    nodes: bool,
}

impl Selection {
    pub(super) fn run(&self, client: &mut Client, output: Output) -> Result<(), Stop> {
        client.topics(Some(&self.topics))?;
        let reports = Reports::require(client)?;
        if self.nodes {
            output.print(&node_list(&reports))?;
        } else {
            let hint = "no partition is tiered or backed up; set remote.storage.enable=true on a \
                        topic";
            output.print_or(&partition_list(&reports, &self.topics, self.internal), hint)?;
            if output.is_table() {
                output::write("\n")?;
                output.print(&node_list(&reports))?;
            }
        }
        Ok(reports.check_complete()?)
    }
}
