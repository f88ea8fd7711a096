//! A progress line on stderr for a user at a terminal. It appears after the command has run for a
//! second, and is cleared at the end.
//!
//! The web console runs the same queries as the commands but never starts the display.

use std::fs::File;
use std::io::{self, IsTerminal as _, Read};
use std::sync::LazyLock;
use std::time::Duration;

use gofka_core::user_messages;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// Commands that finish sooner show no progress.
const SHOW_DELAY: Duration = Duration::from_secs(1);
const TICK: Duration = Duration::from_millis(200);
const WAITING: &str = "{msg}, {elapsed}";

/// There is one terminal, and one command in a process.
static LINE: LazyLock<ProgressBar> = LazyLock::new(|| {
    let style = ProgressStyle::with_template(WAITING).expect("the template is sound");
    ProgressBar::hidden().with_style(style).with_message("working")
});

/// Starts displaying the progress that the functions below report.
pub(crate) fn start() {
    if !io::stderr().is_terminal() {
        return;
    }
    // Ends with the process.
    std::thread::spawn(|| {
        std::thread::park_timeout(SHOW_DELAY);
        if !LINE.is_finished() {
            LINE.set_draw_target(ProgressDrawTarget::stderr());
            LINE.enable_steady_tick(TICK);
        }
    });
}

/// Removes the progress line. Only [`start_bytes`] shows it again.
pub(crate) fn end() {
    LINE.finish_and_clear();
}

/// Like `end`, if the output goes to the terminal and so shows the progress itself.
pub(crate) fn give_way() {
    if io::stdout().is_terminal() {
        end();
    }
}

/// Prints a permanent message above the progress line.
pub(crate) fn say(line: &str) {
    LINE.suspend(|| user_messages::say(line));
}

/// Shows the address that a response is awaited from, unless a counter is shown.
pub(crate) fn waits_for(address: &str) {
    if !LINE.is_finished() {
        LINE.set_message(format!("waiting for {address}"));
    }
}

/// Counts records with each [`advance`]; `length` is how many there will be.
pub(crate) fn count(length: Option<u64>) {
    match length {
        Some(_) => show("{bar:30} {pos} of {len} records, {per_sec}, {eta} left", length),
        None => show("{pos} records, {per_sec}", None),
    }
}

/// Moves the bar of [`count`].
pub(crate) fn set_count(done: u64, length: u64) {
    LINE.set_length(length);
    LINE.set_position(done);
}

/// One more record.
pub(crate) fn advance() {
    advance_by(1);
}

pub(crate) fn advance_by(records: u64) {
    LINE.inc(records);
}

/// Counts these items, such as `groups`, as they are iterated.
pub(crate) fn over<I>(what: &str, items: I) -> impl Iterator<Item = I::Item> + use<I>
where
    I: IntoIterator<IntoIter: ExactSizeIterator>,
{
    let mut items = items.into_iter().enumerate();
    let template =
        format!("{{bar:30}} {{pos}} of {{len}} {what}, {{per_sec}}, {{eta}} left, {{msg}}");
    show(&template, Some(items.len() as u64));
    std::iter::from_fn(move || {
        let next = items.next();
        match &next {
            Some((done, _)) => LINE.set_position(*done as u64),
            None => show(WAITING, None),
        }
        next.map(|(_, item)| item)
    })
}

/// Wraps a file so that reading it updates the progress.
pub(crate) fn read(file: File) -> io::Result<impl Read> {
    let template = "{bar:30} {bytes} of {total_bytes}, {bytes_per_sec}, {eta} left";
    show(template, Some(file.metadata()?.len()));
    Ok(LINE.wrap_read(file))
}

/// Shows a bar for [`set_bytes`], also after [`end`].
pub(crate) fn start_bytes() {
    if io::stderr().is_terminal() {
        LINE.reset();
        show("{bar:30} {bytes} of {total_bytes}, {prefix}", None);
        LINE.set_draw_target(ProgressDrawTarget::stderr());
        LINE.enable_steady_tick(TICK);
    }
}

/// Moves the bar of [`start_bytes`], and shows `note` after it.
pub(crate) fn set_bytes(done: u64, total: u64, note: String) {
    LINE.set_length(total);
    LINE.set_position(done);
    LINE.set_prefix(note);
}

/// Shows the text of [`set_status`] and the elapsed time.
pub(crate) fn start_status() {
    LINE.set_prefix("checking");
    show("{prefix}, {elapsed}", None);
}

/// Replaces the text after [`start_status`].
pub(crate) fn set_status(text: String) {
    LINE.set_prefix(text);
}

fn show(template: &str, length: Option<u64>) {
    if LINE.is_finished() {
        return;
    }
    LINE.set_style(ProgressStyle::with_template(template).expect("the template is sound"));
    match length {
        Some(length) => LINE.set_length(length),
        None => LINE.unset_length(),
    }
    LINE.reset();
}
