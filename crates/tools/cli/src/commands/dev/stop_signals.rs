//! What tells `gofka dev` to stop: a signal, or the end of its standard input.

use gofka_admin::Result;
use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind, signal};
use tokio::sync::mpsc;

use crate::platform;

pub(super) struct StopSignals {
    interrupt: unix::Signal,
    terminate: unix::Signal,
    /// `None` under `nohup`.
    hangup: Option<unix::Signal>,
    end_of_input: mpsc::Receiver<()>,
    /// The signal that `next` has returned last.
    pub(super) last: Option<Signal>,
}

impl StopSignals {
    pub(super) fn listen(watches_input: bool) -> Result<Self> {
        let listen = |kind| signal(kind).map_err(|error| format!("cannot handle signals: {error}"));
        let (sender, end_of_input) = mpsc::channel(1);
        if watches_input {
            // Ends with the process.
            std::thread::spawn(move || {
                let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
                let _ = sender.try_send(());
            });
        }
        let is_ignored = platform::is_ignored(SignalKind::hangup()) == Some(true);
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
            hangup: (!is_ignored).then(|| listen(SignalKind::hangup())).transpose()?,
            end_of_input,
            last: None,
        })
    }

    /// The next signal. The end of the input counts as a hangup.
    pub(super) async fn next(&mut self) -> Signal {
        let Self { interrupt, terminate, hangup, end_of_input, last } = self;
        let signal = tokio::select! {
            _ = interrupt.recv() => Signal::INT,
            _ = terminate.recv() => Signal::TERM,
            Some(()) = async { hangup.as_mut()?.recv().await } => Signal::HUP,
            Some(()) = end_of_input.recv() => Signal::HUP,
        };
        *last = Some(signal);
        signal
    }
}
