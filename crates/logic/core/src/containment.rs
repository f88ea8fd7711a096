//! Marks work whose panic may fail one connection without ending the process.
//!
//! The server's panic hook ends the process unless the current thread is inside [`contain`].

use std::cell::Cell;

thread_local! {
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
}

/// Restores the previous state, also during unwinding.
struct Restore(bool);

impl Drop for Restore {
    fn drop(&mut self) {
        IS_CONTAINED.set(self.0);
    }
}

/// Runs `work` for one connection. A panic in it unwinds as usual, and the process continues.
pub fn contain<T>(work: impl FnOnce() -> T) -> T {
    let _restore = Restore(IS_CONTAINED.replace(true));
    work()
}

/// Polls `future` inside [`contain`].
pub fn contain_future<F: Future>(future: F) -> impl Future<Output = F::Output> {
    let mut future = Box::pin(future);
    std::future::poll_fn(move |context| contain(|| future.as_mut().poll(context)))
}

/// Whether the current thread is inside [`contain`].
pub fn is_contained() -> bool {
    IS_CONTAINED.get()
}
