//! Keeps other websites from using the console through a visitor's browser.
//!
//! A browser adds a visitor's cached password to any site's requests. So a POST request must prove
//! that it comes from the console's own page, and no GET request changes anything.

use axum::Json;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{self, HeaderMap, HeaderValue};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde_json::json;

/// Allows only content from this server, and forbids framing by other sites.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
    img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; \
    frame-ancestors 'none'";

/// Forms and links cannot set a header. Another site's script can set one only after a CORS
/// preflight request, which the console never grants.
const CONSOLE_HEADER: &str = "x-gofka-console";

/// An error response.
pub(super) fn refused(code: StatusCode, why: &str) -> Response {
    (code, Json(json!({ "error": why }))).into_response()
}

/// Rejects cross-site requests, and sets the browser security headers.
pub(super) async fn apply(request: Request, next: Next) -> Response {
    // The POST routes have a stricter check, whose refusals are audited.
    let mut response = if request.method().is_safe() && is_of_another_site(request.headers()) {
        refused(StatusCode::FORBIDDEN, "cross-site requests are not allowed")
    } else {
        next.run(request).await
    };
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-store"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

/// Whether this is a cross-site request. Its sender cannot read the response, but could cause load.
fn is_of_another_site(headers: &HeaderMap) -> bool {
    let site = headers.get("sec-fetch-site").map(HeaderValue::as_bytes);
    let is_page = headers.get("sec-fetch-mode").is_some_and(|mode| mode == "navigate");
    !is_page && matches!(site, Some(b"cross-site" | b"same-site"))
}

/// Accepts a POST request only from the console's own page, or from a program that is no browser.
pub(super) fn check_post(headers: &HeaderMap) -> Result<(), &'static str> {
    // Browsers send this header only over HTTPS and to localhost.
    if headers.get("sec-fetch-site").is_some_and(|site| site != "same-origin") {
        return Err("cross-site requests are not allowed");
    }
    if let Some(origin) = headers.get(header::ORIGIN) {
        let origin = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
        let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
        if !origin.zip(host).is_some_and(|((_, origin), host)| origin.eq_ignore_ascii_case(host)) {
            return Err(
                "the request's Origin header does not match its Host header; a proxy must \
                        pass on the browser's Host header",
            );
        }
    }
    if !headers.contains_key(CONSOLE_HEADER) {
        return Err("a POST request requires the header X-Gofka-Console: 1");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_sites_may_link_to_the_console_but_not_call_its_api() {
        for (site, mode, expected) in [
            ("cross-site", "no-cors", true),
            ("same-site", "cors", true),
            ("cross-site", "navigate", false),
            ("same-origin", "cors", false),
            ("none", "navigate", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("sec-fetch-site", HeaderValue::from_static(site));
            headers.insert("sec-fetch-mode", HeaderValue::from_static(mode));
            assert_eq!(is_of_another_site(&headers), expected, "{site} {mode}");
        }
    }
}
