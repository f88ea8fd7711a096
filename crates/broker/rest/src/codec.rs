//! The threads that work with schemas, which need a large stack. Each keeps what it has parsed.
//!
//! They start with the first record that has a schema, and end when the [`Codec`] is dropped.

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::{Arc, OnceLock};
use std::thread;

use gofka_core::containment::contain;
use gofka_node::log;
use gofka_rest_format::{Error, Result};
use gofka_schema::limits::STACK_BYTES;
use gofka_schema::{Format, Import, Schema, with_memory_budget};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

const THREADS: usize = 2;
/// A cache is emptied when its schemas have this much text. Parsed, they take many times that.
const CACHED_BYTES_MAX: usize = 1 << 20;

type Job = Box<dyn FnOnce(&mut Cache) + Send>;

/// The text of a schema, and the name and the text of each import.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Source {
    pub(crate) format: Format,
    pub(crate) text: String,
    pub(crate) imports: Vec<(String, String)>,
}

impl Source {
    pub(crate) fn size(&self) -> usize {
        self.text.len() + self.imports.iter().map(|(_, text)| text.len()).sum::<usize>()
    }
}

/// Schemas by their texts, so that an entry is never outdated.
#[derive(Default)]
pub(crate) struct Cache {
    schemas: HashMap<Source, Rc<Schema>>,
    size: usize,
}

impl Cache {
    pub(crate) fn parse(&mut self, source: &Source) -> Result<Rc<Schema>> {
        if let Some(schema) = self.schemas.get(source) {
            return Ok(schema.clone());
        }
        if self.size + source.size() > CACHED_BYTES_MAX {
            *self = Self::default();
        }
        let imports: Vec<_> =
            source.imports.iter().map(|(name, text)| Import { name, text }).collect();
        let schema = Schema::parse(source.format, &source.text, &imports)
            .map_err(|why| Error::new(42205, format!("the schema is not valid: {why}")))?;
        self.size += source.size();
        Ok(self.schemas.entry(source.clone()).or_insert(Rc::new(schema)).clone())
    }
}

#[derive(Default)]
pub(crate) struct Codec(OnceLock<mpsc::Sender<Job>>);

impl Codec {
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Cache) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (sender, result) = oneshot::channel();
        let job: Job = Box::new(move |cache| drop(sender.send(work(cache))));
        let _ = self.0.get_or_init(start_threads).send(job).await;
        result
            .await
            .map_err(|_| Error::new(503, "the schema could not be applied. See the broker's log"))?
    }
}

fn start_threads() -> mpsc::Sender<Job> {
    let (sender, jobs) = mpsc::channel(THREADS);
    let jobs = Arc::new(Mutex::new(jobs));
    for _ in 0..THREADS {
        let jobs = jobs.clone();
        let builder =
            thread::Builder::new().name("rest-schemas".to_owned()).stack_size(STACK_BYTES);
        if let Err(error) = builder.spawn(move || run_jobs(&jobs)) {
            log::error!(%error, "cannot start a thread for the schemas of the REST API");
        }
    }
    sender
}

fn run_jobs(jobs: &Mutex<mpsc::Receiver<Job>>) {
    let mut cache = Cache::default();
    loop {
        let Some(job) = jobs.lock().blocking_recv() else { return };
        let _ =
            catch_unwind(AssertUnwindSafe(|| contain(|| with_memory_budget(|| job(&mut cache)))));
    }
}
