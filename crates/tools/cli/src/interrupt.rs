//! Handles Ctrl-C and SIGTERM for commands that must flush output or leave a group before exiting.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::signal::unix::{SignalKind, signal};

use crate::stop::INTERRUPTED;
use crate::{platform, progress};

/// Whether the command has received a stop signal.
#[derive(Clone, Debug, Default)]
pub(crate) struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    /// Starts listening for signals. The second signal ends the process immediately.
    pub(crate) fn listen() -> Self {
        Self::listen_then(|| {})
    }

    /// Like `listen`, and runs `work` concurrently with the command on the first signal.
    pub(crate) fn listen_then(work: impl FnOnce() + Send + 'static) -> Self {
        Self::listen_with(work, || {})
    }

    /// Like `listen_then`, and runs `before_exit` on the second signal.
    pub(crate) fn listen_with(
        work: impl FnOnce() + Send + 'static,
        before_exit: impl FnOnce() + Send + 'static,
    ) -> Self {
        let mut work = Some(work);
        let interrupt = Self::default();
        let reported = interrupt.clone();
        // Ends with the process.
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
            // Without a runtime, the signals keep their default behaviour.
            let Ok(runtime) = runtime else { return };
            runtime.block_on(async {
                let (Ok(mut interrupts), Ok(mut terminations)) =
                    (signal(SignalKind::interrupt()), signal(SignalKind::terminate()))
                else {
                    return;
                };
                loop {
                    tokio::select! {
                        _ = interrupts.recv() => {}
                        _ = terminations.recv() => {}
                    }
                    if reported.0.swap(true, Ordering::Relaxed) {
                        before_exit();
                        progress::end();
                        std::process::exit(i32::from(INTERRUPTED));
                    }
                    if let Some(work) = work.take() {
                        std::thread::spawn(work);
                    }
                }
            });
        });
        interrupt
    }

    /// Whether a signal has come.
    pub(crate) fn is_received(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Runs `before_exit` and ends the process on SIGHUP or SIGQUIT. A signal that is ignored, as
/// under `nohup`, stays ignored. Where that is unknown, the signal keeps its behaviour.
pub(crate) fn on_hangup_or_quit(before_exit: impl Fn() + Clone + Send + 'static) {
    let kinds = [SignalKind::hangup(), SignalKind::quit()];
    for (kind, before_exit) in kinds.into_iter().zip(std::iter::repeat(before_exit)) {
        let number = kind.as_raw_value();
        if platform::is_ignored(kind) != Some(false) {
            continue;
        }
        // Ends with the process.
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
            let Ok(runtime) = runtime else { return };
            if runtime.block_on(async { signal(kind).ok()?.recv().await }).is_some() {
                before_exit();
                std::process::exit(128 + number);
            }
        });
    }
}
