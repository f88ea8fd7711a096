//! The HTTP form of results and errors.

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use gofka_rest_format::Error;
use gofka_rest_format::render::{STREAM_START, failure_event};

pub(crate) const JSON: HeaderValue = HeaderValue::from_static("application/json");
const EVENT_STREAM: &str = "text/event-stream";

/// Whether the client asks for server-sent events.
pub fn wants_stream(headers: &HeaderMap) -> bool {
    let accepted =
        headers.get_all(header::ACCEPT).into_iter().filter_map(|value| value.to_str().ok());
    let mut types = accepted.flat_map(|value| value.split([',', ';']));
    types.any(|name| name.trim().eq_ignore_ascii_case(EVENT_STREAM))
}

pub(crate) fn with_type(content_type: HeaderValue, body: Body) -> Response {
    let mut response = Response::new(body);
    response.headers_mut().insert(header::CONTENT_TYPE, content_type);
    response
}

/// A response with user data, which nobody may cache or take for a page.
fn private(content_type: HeaderValue, body: Body) -> Response {
    let mut response = with_type(content_type, body);
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
        .headers_mut()
        .insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

pub(crate) fn json(body: impl Into<Body>) -> Response {
    private(JSON, body.into())
}

pub(crate) fn events(body: Body) -> Response {
    let mut response = private(HeaderValue::from_static(EVENT_STREAM), body);
    response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}

/// The response for `error`. A browser never reconnects a stream after another status than 200, so
/// there a temporary error is a stream that ends at once.
pub fn error_response(error: &Error, is_stream: bool) -> Response {
    if is_stream && error.is_temporary() {
        return events([STREAM_START, &failure_event(error)].concat().into());
    }
    let mut response = json(error.to_json());
    *response.status_mut() =
        StatusCode::from_u16(error.status()).unwrap_or(StatusCode::BAD_GATEWAY);
    if error.is_temporary() {
        response.headers_mut().insert(header::RETRY_AFTER, error.retry_after_seconds.into());
    } else if error.status() == 401 {
        let challenge = HeaderValue::from_static("Basic realm=\"Gofka\", charset=\"UTF-8\"");
        response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
    }
    response
}
