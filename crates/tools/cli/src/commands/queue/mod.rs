//! `gofka queue`: the commands for topics that share groups use as job queues.
//!
//! librdkafka's Rust binding has no share consumer, so these commands speak the protocol directly.

mod create;
mod delivery;
mod failures;
mod guard;
mod job_process;
pub(crate) mod jobs;
mod member_id;
mod membership;
mod push;
pub(crate) mod redrive;
mod runner;
mod session;
mod settings;
mod work;
mod worker;

use clap::{Parser, Subcommand};

use crate::{ClusterFlags, Stop};

#[derive(Parser, Debug)]
pub(crate) struct QueueArgs {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    cluster: ClusterFlags,
}

#[derive(Subcommand, Debug)]
enum Action {
    Create(create::Create),
    Work(work::Work),
    Jobs(jobs::Jobs),
    Redrive(redrive::Redrive),
    /// Started by a worker, to end its commands if it is killed
    #[command(hide = true)]
    Guard,
}

impl QueueArgs {
    pub(crate) fn run(self) -> Result<(), Stop> {
        match self.action {
            Action::Create(create) => create.run(&self.cluster.access()?),
            Action::Work(work) => work.run(self.cluster.access()?),
            Action::Jobs(jobs) => jobs.run(&self.cluster.access()?),
            Action::Redrive(redrive) => redrive.run(&self.cluster.access()?),
            Action::Guard => {
                guard::run();
                Ok(())
            }
        }
    }
}
