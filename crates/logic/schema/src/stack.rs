//! Runs work with schemas on a thread whose stack is large enough.

use std::{io, thread};

use crate::limits::STACK_BYTES;
use crate::memory::with_memory_budget;

/// Runs `work` on a new thread with [`STACK_BYTES`] of stack and within the memory budget, and
/// waits for it. It fails if the thread cannot start, or if `work` panics.
pub fn on_large_stack<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    thread::scope(|scope| {
        let builder = thread::Builder::new().name("schemas".to_owned()).stack_size(STACK_BYTES);
        let worker = builder.spawn_scoped(scope, || with_memory_budget(work))?;
        worker.join().map_err(|_| io::Error::other("the schema library panicked"))
    })
}
