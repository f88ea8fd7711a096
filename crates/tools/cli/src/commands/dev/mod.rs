//! `gofka dev`: a temporary cluster for development and tests.
//!
//! This process reserves the ports, runs each node as a child process (`nodes.rs`), and is the
//! fault injector of all of them. It has one thread for all that.

mod chaos;
mod command;
mod nodes;
mod ports;
mod report;
mod seed_records;
mod seeding;
mod settings;
mod stop_signals;

use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Parser;
use gofka_admin::Result;
use gofka_admin::apply::file::ClusterFile;
use gofka_core::user_messages::{self, plain};
use gofka_faults::{ChaosReport, DevNode, Injector, KafkaRelease};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::config;
use crate::dev_directory;
use chaos::ChaosArgs;
use nodes::Nodes;
use ports::NodePorts;
use report::Report;
use stop_signals::StopSignals;

#[derive(Parser, Debug)]
/// Start a temporary broker or cluster for tests, with faults on demand
///
/// The broker, the schema registry and the console listen on free loopback ports. When they are
/// ready, the command prints their addresses: as one line of JSON, or as a summary on a terminal.
/// The data is deleted when the command stops. See gofka fault for how to inject faults.
///
/// With a COMMAND, gofka dev runs it with the addresses in KAFKA_BOOTSTRAP_SERVERS,
/// SCHEMA_REGISTRY_URL and GOFKA_FAULTS_URL, and exits with its exit status. The gofka commands
/// that it runs use this cluster instead of your profile.
///
/// Example: gofka dev --nodes 3 -- pytest
pub(crate) struct DevArgs {
    /// The number of nodes, from 1 to 9; their IDs start at 1
    #[arg(long, value_name = "N", default_value = "1")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: u8,
    /// The Kafka port of the first node; further nodes use the next ports [default: free ports]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..=65_500))]
    port: Option<u16>,
    /// A file in the format of gofka apply, which may also have records
    #[arg(long, value_name = "FILE")]
    seed: Option<PathBuf>,
    /// Do not create a topic when a client first uses it
    #[arg(long)]
    no_auto_create: bool,
    /// Accept only clients that use TLS and authenticate with SCRAM, and create the administrator
    /// dev
    #[arg(long)]
    tls: bool,
    /// Offer only the API versions of this Apache Kafka release, such as 3.6
    #[arg(long, value_name = "RELEASE")]
    kafka_version: Option<KafkaRelease>,
    #[command(flatten)]
    chaos: ChaosArgs,
    /// Set a broker setting on all nodes; can be repeated
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = config::pair)]
    settings: Vec<(String, String)>,
    /// Stop when standard input is closed, so that nothing is left if the parent process is killed
    #[arg(long, conflicts_with = "command")]
    stop_on_eof: bool,
    /// The command to run against the cluster, with its arguments
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl DevArgs {
    pub(crate) fn run(&self) -> ExitCode {
        match self.exit_status() {
            Ok(status) => ExitCode::from(status),
            Err(error) => user_messages::fail(&[error.message]),
        }
    }

    fn exit_status(&self) -> Result<u8> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| format!("cannot start: {}", plain(&error)))?;
        runtime.block_on(async {
            // From here on, a signal must not end the process before it has cleaned up.
            let mut signals = StopSignals::listen(self.stop_on_eof)?;
            chaos::try_seeds(&self.chaos, self.nodes, &mut signals, async |seed, signals| {
                self.in_temporary_directory(seed, signals).await
            })
            .await
        })
    }

    /// Runs one cluster. Returns the exit status, and what chaos has done.
    async fn in_temporary_directory(
        &self,
        chaos_seed: Option<u64>,
        signals: &mut StopSignals,
    ) -> Result<(u8, Option<ChaosReport>)> {
        let seed = seeding::read(self)?;
        let has_dated_records =
            seed_records::check(&seed).map_err(|error| seeding::in_file(&seed, error))?;
        let settings = settings::of_all_nodes(self, has_dated_records)?;
        let directory = dev_directory::create()?;
        let outcome = self.with_nodes(directory.path(), settings, seed, chaos_seed, signals).await;
        let path = directory.path().display().to_string();
        directory.close().map_err(|error| format!("cannot remove {path}: {}", plain(&error)))?;
        outcome
    }

    async fn with_nodes(
        &self,
        directory: &Path,
        settings: Vec<(String, String)>,
        seed: ClusterFile,
        chaos_seed: Option<u64>,
        signals: &mut StopSignals,
    ) -> Result<(u8, Option<ChaosReport>)> {
        let (requests, process_requests) = mpsc::channel(16);
        let (injector, mut tasks) = (Injector::new(Some(requests)), JoinSet::new());
        let (listener, faults_port) = listen().await?;
        let serving = gofka_faults::serve(listener, injector.clone());
        tasks.spawn(async move { drop(serving.await) });

        let ports = NodePorts::reserve(self.nodes, self.port, self.tls)?;
        let mut http_port = ports[0].http.number;
        if self.nodes > 1 {
            let (listener, port) = listen().await?;
            let targets = ports.iter().map(|it| it.http.number).collect();
            tasks.spawn(ports::forward(listener, targets, injector.clone()));
            http_port = port;
        }
        let report = Report::new(&ports, self.tls, http_port, faults_port, directory);
        let _announced =
            dev_directory::announce(directory, &report.addresses()).map_err(|error| {
                format!("cannot write to {}: {}", directory.display(), plain(&error))
            })?;
        let admin = ports::address(ports[0].plaintext.number);
        let dev_node = DevNode { faults_port, kafka_release: self.kafka_version };
        let mut nodes = Nodes::new(ports, directory, settings, &dev_node, injector.clone())?;

        let started = tokio::select! {
            started = self.start(&mut nodes, &injector, (seed, &admin), report) => Ok(started),
            signal = signals.next() => Err(signal),
        };
        let status = match started {
            Ok(Ok(report)) => tokio::select! {
                status = self.serve(&report, signals) => status,
                never = nodes.serve(process_requests) => match never {},
                never = chaos::start(&self.chaos, chaos_seed, self.nodes, &injector) => {
                    match never {}
                }
            },
            Ok(Err(error)) => Err(error),
            // The command has not run, so it has not succeeded.
            Err(signal) => Ok(if self.command.is_empty() { 0 } else { command::status_of(signal) }),
        };
        nodes.kill_all().await;
        Ok((status?, injector.chaos_report()))
    }

    async fn start(
        &self,
        nodes: &mut Nodes,
        injector: &Arc<Injector>,
        (seed, admin): (ClusterFile, &str),
        mut report: Report,
    ) -> Result<Report> {
        nodes.start_all().await?;
        seeding::run(seed, admin, self.tls, &mut report).await?;
        if self.nodes > 1 {
            injector.spread_metadata().await;
        }
        Ok(report)
    }

    /// Until the command has ended, or this process is told to stop.
    async fn serve(&self, report: &Report, signals: &mut StopSignals) -> Result<u8> {
        if let Some((program, arguments)) = self.command.split_first() {
            let profile = report.write_profile()?;
            return Ok(command::run(program, arguments, report, &profile, signals).await);
        }
        report.print()?;
        signals.next().await;
        Ok(0)
    }
}

/// A listener on a free loopback port, and that port.
async fn listen() -> Result<(TcpListener, u16)> {
    let bound = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
    let bound = bound.and_then(|it| it.local_addr().map(|address| (it, address.port())));
    Ok(bound.map_err(|error| format!("cannot listen on a loopback port: {}", plain(&error)))?)
}
