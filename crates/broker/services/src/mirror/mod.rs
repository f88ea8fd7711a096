//! Mirrors: copies the topics of other clusters with their offsets (ADR 34).
//!
//! `gofka-mirror` makes the decisions. For each mirror, every broker runs a `copier` and its
//! `fetcher`s for the partitions that it leads, and a `sealer` for their cut-over. One broker, the
//! keeper, also reads the rest of the source (`read`), copies and checks it (`keeper`), and leads
//! cut-overs (`keeper` and `cut_over`).

mod audit;
mod checks;
mod clusters;
mod copier;
mod copy;
mod cut_over;
mod differences;
mod fetch_request;
mod fetcher;
mod group_store;
mod keeper;
mod options;
mod oversized;
mod pacer;
mod peers;
mod problem;
mod read;
mod reports;
mod run;
mod schemas;
mod sealer;
mod source;
mod status;
mod survey;
mod tls;
mod verify;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::Offset;
use gofka_mirror::Definition;
use gofka_mirror::api::{SourcePartition, Status, Survey};
use gofka_mirror::readiness::Readiness;
use gofka_mirror::verify::Page;
use gofka_node::metrics::MirrorMetrics;
use gofka_node::tasks::Tasks;
use gofka_raft::MetadataImage;
use gofka_raft::decisions::no_such_mirror;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

pub use self::options::MirrorOptions;
use self::peers::Ask;
use self::problem::Problem;
use self::run::Run;

/// A request about mirrors may take 35 s.
const CHECK_TIMEOUT: Duration = Duration::from_secs(25);
const URGENT_CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// The mirrors of the cluster, on one broker.
#[derive(Clone, Debug)]
pub struct Mirrors {
    options: Arc<MirrorOptions>,
    runs: Arc<Mutex<BTreeMap<String, Arc<Run>>>>,
    stop: CancellationToken,
    tasks: Tasks,
}

impl Mirrors {
    /// Starts and ends the tasks of each mirror as the metadata changes.
    pub fn start(options: MirrorOptions) -> Self {
        let (stop, tasks) = (CancellationToken::new(), Tasks::new());
        let mirrors = Self { options: Arc::new(options), runs: Arc::default(), stop, tasks };
        let (own, mut images) = (mirrors.clone(), mirrors.options.partitions.applied());
        mirrors.tasks.spawn(mirrors.stop.clone().run_until_cancelled_owned(async move {
            loop {
                let image = images.borrow_and_update().clone();
                own.follow(&image);
                let has_changed =
                    |new: &Arc<MetadataImage>| !Arc::ptr_eq(&new.mirrors, &image.mirrors);
                if images.wait_for(has_changed).await.is_err() {
                    return;
                }
            }
        }));
        mirrors
    }

    fn follow(&self, image: &MetadataImage) {
        let mut runs = self.runs.lock();
        runs.retain(|name, run| {
            let stays =
                image.mirrors.get(name).is_some_and(|it| it.mirror.definition == run.definition);
            if !stays {
                run.stop.cancel();
            }
            stays
        });
        for (name, it) in image.mirrors.iter() {
            runs.entry(name.clone()).or_insert_with(|| {
                let run = self.new_run(name, it.mirror.definition.clone());
                run.spawn(&run.stop, copier::run(run.clone()));
                run.spawn(&run.stop, sealer::run(run.clone()));
                run.spawn(&run.stop, keeper::run(run.clone()));
                run.spawn(&run.stop, cut_over::run(run.clone()));
                run
            });
        }
    }

    fn new_run(&self, name: &str, definition: Definition) -> Arc<Run> {
        let owner = (self.stop.child_token(), self.tasks.clone());
        Arc::new(Run::new(self.options.clone(), name, definition, owner))
    }

    /// A mirror that has just been created may have no tasks here yet.
    fn run(&self, name: &str) -> Result<Arc<Run>, ApiError> {
        let running = self.runs.lock().get(name).cloned();
        let image = self.options.controller.image();
        let mirror = image.mirrors.get(name).ok_or_else(|| no_such_mirror(name))?;
        Ok(running.unwrap_or_else(|| self.new_run(name, mirror.mirror.definition.clone())))
    }

    /// What a mirror with this `definition` would copy.
    pub fn survey(&self, definition: Definition) -> BoxFuture<'_, Result<Survey, ApiError>> {
        Box::pin(async move { survey::survey(&self.new_run("", definition)).await.map_err(failed) })
    }

    /// The state of the mirror `name`, or of all mirrors, as all brokers report it.
    pub fn describe(&self, name: Option<String>) -> BoxFuture<'_, Result<Vec<Status>, ApiError>> {
        Box::pin(async move {
            let all = || self.options.controller.image().mirrors.keys().cloned().collect();
            let mut statuses = Vec::new();
            for name in name.map_or_else(all, |name| vec![name]) {
                statuses.extend(status::describe(&*self.run(&name)?).await);
            }
            Ok(statuses)
        })
    }

    /// Has the keeper check the mirror `name` against its source now.
    pub fn check(
        &self,
        name: String,
        is_urgent: bool,
    ) -> BoxFuture<'_, Result<Readiness, ApiError>> {
        let limit = if is_urgent { URGENT_CHECK_TIMEOUT } else { CHECK_TIMEOUT };
        Box::pin(async move { Ok(status::readiness(&*self.run(&name)?, Ask::Check(limit)).await) })
    }

    /// The offsets that the source has of a partition.
    pub fn offsets<'a>(
        &'a self,
        partition: &'a SourcePartition,
    ) -> BoxFuture<'a, Result<Range<Offset>, ApiError>> {
        Box::pin(async move {
            verify::offsets(&*self.run(&partition.mirror)?, partition).await.map_err(failed)
        })
    }

    /// Checksums of the source's partition from an offset on.
    pub fn page<'a>(
        &'a self,
        partition: &'a SourcePartition,
        from: Offset,
    ) -> BoxFuture<'a, Result<Page, ApiError>> {
        Box::pin(async move {
            verify::page(&*self.run(&partition.mirror)?, partition, from).await.map_err(failed)
        })
    }

    /// Responds to the encoded request of another broker.
    pub fn respond<'a>(&'a self, request: &'a [u8]) -> BoxFuture<'a, Vec<u8>> {
        Box::pin(async move { peers::respond(request, |name| self.run(name).ok()).await })
    }

    /// What this broker knows, for a scrape.
    pub fn metrics(&self) -> Vec<MirrorMetrics> {
        let runs: Vec<_> = self.runs.lock().values().cloned().collect();
        runs.iter().map(|run| status::metrics(run)).collect()
    }

    /// Ends every task and waits for it.
    pub async fn stop(&self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}

fn failed(problem: Problem) -> ApiError {
    ApiError::new(ErrorCode::UnknownServerError, problem.0)
}
