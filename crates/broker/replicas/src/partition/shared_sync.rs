//! Lets the appends to several partitions share one commit of the journal.
//!
//! An idle journal thread would begin its commit at the first append, and the others would wait for
//! a second sync. The partitions are queued as usual, and only the call that wakes it is put off.
//! Another thread's append to a queued partition wakes it too, because this one may hang on a disk.

use std::cell::RefCell;
use std::sync::Arc;

use parking_lot::Condvar;

thread_local! {
    /// The threads to wake at the end of `with_shared_sync`; `None` outside of it.
    static TO_WAKE: RefCell<Option<Vec<Arc<Condvar>>>> = const { RefCell::new(None) };
}

/// Wakes the threads when it is dropped, also in a panic.
struct Scope;

impl Drop for Scope {
    fn drop(&mut self) {
        for thread in TO_WAKE.take().unwrap_or_default() {
            thread.notify_one();
        }
    }
}

/// Runs `append`, which must not wait for a sync.
pub fn with_shared_sync<T>(append: impl FnOnce() -> T) -> T {
    TO_WAKE.with_borrow_mut(|threads| {
        threads.get_or_insert_default();
    });
    let _scope = Scope;
    append()
}

/// Wakes the journal thread that waits on `thread`, now or at the end of `with_shared_sync`.
pub(super) fn wake(thread: &Arc<Condvar>) {
    TO_WAKE.with_borrow_mut(|later| match later {
        Some(threads) if threads.iter().any(|known| Arc::ptr_eq(known, thread)) => {}
        Some(threads) => threads.push(thread.clone()),
        None => {
            thread.notify_one();
        }
    });
}
