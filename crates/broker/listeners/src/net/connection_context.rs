//! What every connection gets: the broker, the settings, and the budgets that all connections
//! share.
//!
//! Created by `listener.rs`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gofka_assembly::Broker;
use gofka_node::clock::Clock;
use gofka_node::metrics::Metrics;
use gofka_node::security::handshake_budget::HandshakeBudget;
use gofka_node::security::plain_access::PlainGate;
use gofka_node::security::policy;
use gofka_node::tasks::Tasks;
use gofka_node::transport::handshake_threads::HandshakeThreads;
use gofka_node::transport::{HandshakePace, LogLimiter, MemoryBudget};
use gofka_requests::{ConnectionInfo, Entry};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::admission::Admission;
use super::options::NetOptions;
use super::quota::ConnectionQuota;
use super::revocation::Revocation;
use super::spare::Spare;

/// The total memory for unauthenticated clients, not counting small messages.
const LOGIN_MEMORY_BYTES: usize = 8 << 20;

/// The context of all connections of a running broker.
pub(crate) struct ConnectionContext {
    pub(crate) broker: Arc<Broker>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) clock: Clock,
    pub(crate) options: NetOptions,
    pub(crate) admission: Admission,
    pub(crate) request_memory: MemoryBudget,
    pub(crate) reply_memory: MemoryBudget,
    /// For large messages of unauthenticated clients.
    pub(crate) login_memory: MemoryBudget,
    pub(crate) login_budget: HandshakeBudget,
    pub(crate) handshake_pace: HandshakePace,
    pub(crate) handshake_threads: HandshakeThreads,
    pub(crate) quota: ConnectionQuota,
    pub(crate) revocation: Revocation,
    pub(crate) log_limiter: LogLimiter,
    /// Cancelled when no connection may read another request.
    pub(crate) stopping: CancellationToken,
    /// Cancelled when all connections have to end at once.
    pub(crate) aborting: CancellationToken,
    pub(crate) plain: PlainGate,
    pub(crate) spare: Spare,
    /// The tasks of all listeners and connections. Shutdown waits for them.
    pub(crate) tasks: Tasks,
    /// Finds the entry of an API key. Fault injection and tests have tables of their own.
    pub(crate) find: fn(i16) -> Option<&'static Entry>,
    connection_ids: AtomicU64,
}

impl ConnectionContext {
    /// The token that closes an anonymous client's connection, or `None` if the client is rejected.
    pub(crate) fn admit_anonymous(&self, info: &ConnectionInfo) -> Option<CancellationToken> {
        let end = self.plain.admit(info.is_same_machine());
        if end.is_none() {
            let problem = "connection refused: unauthenticated access to this listener is \
                           disabled. To enable it again, run gofka listener open";
            self.log_limiter.warn(self.clock.monotonic(), info.peer, problem);
        }
        end
    }

    /// Starts fetching the signing keys for the listeners that use OAUTHBEARER.
    pub(crate) fn new(broker: Arc<Broker>, options: NetOptions) -> Self {
        let aborting = CancellationToken::new();
        let plain = PlainGate::new(&aborting);
        let image = broker.controller.image();
        plain.set(|is_local| policy::admits_anonymous(&broker.config, &image, is_local));
        let (stopping, tasks) = (CancellationToken::new(), Tasks::new());
        for provider in options.providers.values() {
            let (provider, stopping) = (provider.clone(), stopping.clone());
            tasks.spawn(async move { stopping.run_until_cancelled(provider.follow()).await });
        }
        Self {
            find: options.find_api,
            metrics: broker.metrics.clone(),
            clock: broker.clock,
            broker,
            admission: Admission::new(Handle::current().metrics().num_workers()),
            request_memory: MemoryBudget::new(options.request_memory_bytes),
            reply_memory: MemoryBudget::new(options.reply_memory_bytes),
            login_memory: MemoryBudget::new(LOGIN_MEMORY_BYTES),
            login_budget: HandshakeBudget::default(),
            // `login_budget` already limits the waiting connections.
            handshake_pace: HandshakePace::new(usize::MAX),
            handshake_threads: HandshakeThreads::new(),
            quota: ConnectionQuota::new(options.limits.clone()),
            options,
            revocation: Revocation::new(),
            log_limiter: LogLimiter::default(),
            stopping,
            aborting,
            plain,
            spare: Spare::default(),
            tasks,
            connection_ids: AtomicU64::new(1),
        }
    }

    pub(crate) fn next_connection_id(&self) -> u64 {
        self.connection_ids.fetch_add(1, Relaxed)
    }
}
