//! Runs the futures of `gofka-tiered` from the simulator's timers.
//!
//! A task waits for one thing at a time: the disk, or a request to the object store. A timer ends
//! that wait, and only then does the request take effect. So a frozen process makes its request
//! late, and a killed one leaves its upload unfinished.

use std::collections::{BTreeMap, BTreeSet};
use std::future::{poll_fn, ready};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use gofka_core::ids::NodeId;
use gofka_core::time::MonotonicMs;
use gofka_tiered::Bucket;
use gofka_tiered::store::{Fault, MemoryStore, Request};
use gofka_tiered::upload::Runtime;

use super::cx::{Cx, Timer};
use crate::Mutation;
use crate::fact::Fact;
use crate::messages::Call;
use crate::random::Random;
use crate::store_fact::StoreFact;

/// A request and its key; `None` stands for the disk.
type Awaited = Option<(Request, String)>;

/// What the task that is being polled exchanges with its process.
#[derive(Default)]
struct Exchange {
    /// How its last wait has ended.
    outcome: Option<Fault>,
    /// What it waits for next.
    awaited: Awaited,
}

#[derive(Clone, Default)]
struct Waits(Arc<Mutex<Exchange>>);

impl Waits {
    fn lock(&self) -> MutexGuard<'_, Exchange> {
        self.0.lock().expect("no task panics with this lock")
    }

    fn wait(&self, mut awaited: Awaited) -> impl Future<Output = Fault> + Send + use<> {
        let waits = self.clone();
        poll_fn(move |_| {
            let mut exchange = waits.lock();
            exchange.awaited = awaited.take();
            exchange.outcome.take().map_or(Poll::Pending, Poll::Ready)
        })
    }
}

/// The process as one upload sees it.
pub(super) struct UploadRuntime {
    waits: Waits,
    random: Mutex<Random>,
}

impl Runtime for UploadRuntime {
    async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        self.waits.wait(None).await;
        work()
    }

    fn reserve(&self, _bytes: u64) -> impl Future<Output = impl Send> + Send {
        ready(())
    }

    fn random(&self) -> u64 {
        self.random.lock().expect("no task panics with this lock").any()
    }
}

/// The tasks of one process, each of which ends with a `T`.
pub(super) struct Tasks<T> {
    node: NodeId,
    /// The store, with this process's delays and faults.
    pub(super) bucket: Bucket,
    waits: Waits,
    running: BTreeMap<Call, (LocalBoxFuture<'static, T>, Awaited)>,
    /// The objects that were stored with a changed byte, and were not read back yet.
    corrupted: BTreeSet<String>,
    /// The process cannot reach the store before this time.
    unreachable_until: MonotonicMs,
}

impl<T: 'static> Tasks<T> {
    pub(super) fn new(node: NodeId, store: &MemoryStore) -> Self {
        let waits = Waits::default();
        let requests = waits.clone();
        let store = store.with_faults(move |request, key| {
            requests.wait(Some((request, key.to_owned()))).boxed()
        });
        Self {
            node,
            bucket: Bucket::new(Arc::new(store)),
            waits,
            running: BTreeMap::new(),
            corrupted: BTreeSet::new(),
            unreachable_until: MonotonicMs(0),
        }
    }

    pub(super) fn upload_runtime(&self, cx: &mut Cx<'_>) -> UploadRuntime {
        let random = Mutex::new(Random::new(cx.random.any()));
        UploadRuntime { waits: self.waits.clone(), random }
    }

    pub(super) fn spawn(&mut self, cx: &mut Cx<'_>, task: impl Future<Output = T> + 'static) {
        let (call, start) = (cx.call(), self.waits.wait(None));
        self.running.insert(call, (start.then(|_| task).boxed_local(), None));
        cx.wake(Duration::ZERO, Timer::Task(call));
    }

    /// Ends the wait of the task `call`, and runs it until it waits again or has its result.
    pub(super) fn resume(&mut self, cx: &mut Cx<'_>, call: Call) -> Option<T> {
        let (mut task, awaited) = self.running.remove(&call)?;
        let (node, mut fault, mut keys) = (self.node, Fault::None, Vec::new());
        if let Some((request, key)) = awaited {
            fault = self.choose_fault(cx, request, &key);
            let what = format!("{request:?} {key}, fault: {fault:?}");
            cx.tell(Fact::Store(StoreFact::Requested { node, what }));
            if request == Request::Delete {
                keys = cx.plan.store.keys();
            }
        }
        self.waits.lock().outcome = Some(fault);
        let result = task.as_mut().now_or_never();
        if !keys.is_empty() {
            let left = cx.plan.store.keys();
            keys.retain(|key| left.binary_search(key).is_err());
            cx.tell(Fact::Store(StoreFact::Deleted { node, keys }));
        }
        if result.is_none() {
            let awaited = self.waits.lock().awaited.take();
            let delay = delay(cx, awaited.is_some());
            cx.wake(delay, Timer::Task(call));
            self.running.insert(call, (task, awaited));
        }
        result
    }

    fn choose_fault(&mut self, cx: &mut Cx<'_>, request: Request, key: &str) -> Fault {
        if self.corrupted.remove(key) {
            // A corrupted response changes the same byte again, and so returns what was written.
            let is_hidden = cx.has(Mutation::UploadsAreNotReadBack);
            return if is_hidden { Fault::Corrupted } else { Fault::None };
        }
        let Some(plan) = cx.plan.tiering.filter(|_| !cx.plan.is_healed) else { return Fault::None };
        if cx.now.monotonic < self.unreachable_until {
            return Fault::Rejected;
        }
        if !cx.random.permille(plan.failures) {
            return Fault::None;
        }
        if cx.random.permille(30) {
            let outage = Duration::from_millis(cx.random.below(3_000));
            self.unreachable_until = cx.now.monotonic.after(outage);
        }
        let faults = [Fault::Rejected, Fault::ResponseLost, Fault::Corrupted];
        let fault = faults[cx.random.below(3) as usize];
        if (request, fault) == (Request::Put, Fault::Corrupted) {
            self.corrupted.insert(key.to_owned());
        }
        fault
    }
}

/// How long a request or a read of the disk takes.
fn delay(cx: &mut Cx<'_>, is_request: bool) -> Duration {
    let slow = cx.plan.tiering.filter(|_| !cx.plan.is_healed).map_or(0, |plan| plan.slow);
    let most = match (is_request, cx.random.permille(slow)) {
        (true, true) => 3_000_000,
        (false, true) => 500_000,
        (true, false) => 20_000,
        (false, false) => 2_000,
    };
    Duration::from_micros(cx.random.between(100, most))
}
