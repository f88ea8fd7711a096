//! Finds the cause of a failed HTTP request, which reqwest's own message leaves out.

use std::error::Error;
use std::io;

use gofka_core::user_messages;

/// The innermost cause of `error`, for a message.
pub(crate) fn root_cause(error: &reqwest::Error) -> String {
    let innermost = causes(error).last().expect("an error is its own first cause");
    innermost.downcast_ref().map_or_else(|| innermost.to_string(), user_messages::plain)
}

/// The TLS error that has caused `error`, if any.
pub(crate) fn tls_cause(error: &reqwest::Error) -> Option<&rustls::Error> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

fn causes(error: &reqwest::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(Some(error as &(dyn Error + 'static)), |&cause| inner(cause))
}

/// The cause of `error`. An `io::Error` leaves the error that it wraps out of its sources.
fn inner<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(wrapped) => Some(wrapped),
        None => error.source(),
    }
}
