//! Runs a node's process from startup to shutdown.
//!
//! Called by `cli/`. Startup (`start.rs`) checks settings, sockets and directories before it
//! changes anything, then opens the parts (`gofka-assembly`), and accepts clients last. Shutdown
//! has the reverse order.

use std::time::Duration;

use gofka_assembly::{RunError, other_cluster, systemd};
use gofka_config::ServerConfig;
use gofka_node::log;
use gofka_node::logging::Logging;
use gofka_node::quorum_runtime::QuorumRuntime;
use tokio::runtime::Builder;

use super::panics;
use super::start::Running;
use super::stop_signal::StopSignal;

/// What still runs when everything has been closed is not waited for longer.
const LEFTOVERS_MAX: Duration = Duration::from_millis(500);
/// The modules of Testcontainers and many scripts wait for one of these two lines of Kafka's.
const KAFKA_READY_LINE: &str =
    "for tools that read Kafka's log: Transitioning from RECOVERY to RUNNING; Kafka Server started";
/// Idle threads take turns, so with a longer time the periodic tasks would keep all of them alive,
/// each with the memory that the allocator holds for it.
const BLOCKING_THREAD_IDLE: Duration = Duration::from_millis(500);

/// Runs a broker until it is told to stop.
pub fn run(mut config: ServerConfig, logging: &Logging) -> Result<(), RunError> {
    panics::exit_on_panic();
    let start = |builder: &mut Builder| {
        let runtime = builder.enable_all().thread_keep_alive(BLOCKING_THREAD_IDLE).build();
        runtime.map_err(|error| RunError(format!("cannot start threads: {error}")))
    };
    let runtime = start(Builder::new_multi_thread().thread_name("gofka"))?;
    let quorum = start(Builder::new_multi_thread().thread_name("quorum").worker_threads(1))?;
    let quorum_runtime = QuorumRuntime::new(quorum.handle(), runtime.handle());
    config.fixed = config.fixed.with_threads(runtime.metrics().num_workers()).into();

    let ended = runtime.block_on(async {
        let mut signal = StopSignal::listen().map_err(RunError::new)?;
        super::published_port::advertise_to_host(&mut config).await;
        let raft_dir = config.raft_dir.clone();
        let replaces_kafka = config.kafka_image.is_some();
        let running = tokio::select! {
            running = Running::start(config, logging.clone(), quorum_runtime) => running?,
            () = signal.wait() => return Ok(()),
        };
        if env!("BUILD_PROFILE") == "debug" {
            log::info!(
                "this is a development build: for production and measurements, use \
                 `cargo run --release`, or `cargo install` without `--debug`"
            );
        }
        logging.announce(running.ready_line());
        if replaces_kafka {
            logging.announce(KAFKA_READY_LINE);
        }
        systemd::tell(&format!("READY=1\nSTATUS={}", running.ready_line()));
        let failed = tokio::select! {
            () = signal.wait() => None,
            why = running.controller().failed() => {
                Some(RunError(format!("the metadata log failed: {why}")))
            }
            error = other_cluster::detect(&running.rpc_server, running.controller(), &raft_dir) => {
                Some(error)
            }
            () = running.controller().decommissioned() => {
                log::warn!(
                    "this node has been decommissioned and is stopping; its data directories can \
                     be deleted"
                );
                None
            }
        };
        systemd::tell("STOPPING=1");
        let stopped = signal.or_exit(running.stop()).await;
        failed.map_or(stopped, Err)
    });
    // Questions of the console may wait for other nodes; everything else has ended.
    runtime.shutdown_timeout(LEFTOVERS_MAX);
    quorum.shutdown_timeout(LEFTOVERS_MAX);
    ended
}
