//! What the headers of a request tell about where it really comes from: this machine, a proxy, or
//! a script on another website.

use std::net::IpAddr;

use axum::extract::Request;
use axum::http::{HeaderMap, Version, header};

/// Whether the request names this node by an IP address or as `localhost`. Any other name may
/// belong to another website (DNS rebinding).
pub(super) fn names_address(headers: &HeaderMap) -> bool {
    let host = host_name(headers);
    host == "localhost" || host.parse::<IpAddr>().is_ok()
}

/// Whether the browser used a name that can only mean this machine. Another site's name that
/// resolves to it (DNS rebinding) would let that site read the responses. A proxy, which admits
/// remote clients, names the client for which it forwards.
#[cfg_attr(not(any(test, feature = "commands")), expect(dead_code, reason = "for the console"))]
pub(super) fn is_local(headers: &HeaderMap) -> bool {
    let host = host_name(headers);
    let is_loopback = |ip: IpAddr| ip.is_loopback();
    (host == "localhost" || host.parse().is_ok_and(is_loopback)) && !is_forwarded(headers)
}

/// The `Host` header without its port and brackets.
pub(super) fn host_name(headers: &HeaderMap) -> &str {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    match host.strip_prefix('[') {
        Some(v6) => v6.split(']').next().unwrap_or_default(),
        None => host.split(':').next().unwrap_or_default(),
    }
}

fn is_forwarded(headers: &HeaderMap) -> bool {
    ["forwarded", "x-forwarded-for", "via"].iter().any(|name| headers.contains_key(*name))
}

/// A stricter `is_forwarded`, for changes. Browsers do not use HTTP/1.0, but nginx can.
pub(super) fn may_be_proxied(request: &Request) -> bool {
    let is_of_proxy = |name: &str| name.starts_with("x-forwarded-") || name == "x-real-ip";
    request.version() == Version::HTTP_10
        || is_forwarded(request.headers())
        || request.headers().keys().any(|name| is_of_proxy(name.as_str()))
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn only_this_machine_is_local() {
        for (host, expected) in [
            ("localhost:8080", true),
            ("127.0.0.1", true),
            ("[::1]:8080", true),
            ("192.0.2.1", false),
            ("evil.example:8080", false),
            ("localhost.evil.example", false),
            ("", false),
        ] {
            let mut headers = HeaderMap::from_iter([(header::HOST, host.parse().unwrap())]);
            assert_eq!(is_local(&headers), expected, "{host}");
            headers.insert("x-forwarded-for", HeaderValue::from_static("192.0.2.7"));
            assert!(!is_local(&headers), "{host}");
        }
        assert!(!is_local(&HeaderMap::new()));
    }
}
