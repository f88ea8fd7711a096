//! The HTTP side of the REST API: finds the route, admits the client, and answers CORS.

use std::sync::{Arc, OnceLock};

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use gofka_node::metrics::Metrics;
use gofka_rest::{RestApi, error_response, wants_stream};
use gofka_rest_format::Error;
use gofka_rest_format::routes::{self, Action, PREFIX};

use super::origin::may_be_proxied;
use super::rest_access::RestGuard;
use super::tls::Accepted;

/// The routes below `/rest` on one broker.
pub struct Rest {
    pub(super) guard: Arc<RestGuard>,
    metrics: Arc<Metrics>,
    /// Set once the broker is ready.
    api: OnceLock<Arc<RestApi>>,
}

impl Rest {
    /// The routes of a starting broker.
    pub fn new(guard: RestGuard, metrics: Arc<Metrics>) -> Self {
        Self { guard: Arc::new(guard), metrics, api: OnceLock::new() }
    }

    /// Starts to serve requests.
    pub fn open(&self, api: Arc<RestApi>) {
        let _ = self.api.set(api);
    }

    pub(super) async fn serve(self: Arc<Self>, accepted: Accepted, request: Request) -> Response {
        let is_proxied = may_be_proxied(&request);
        let (head, body) = request.into_parts();
        let origin = self.guard.listed_origin(&head.headers);
        if origin.is_some() && head.method == Method::OPTIONS {
            return allow_origin(preflight(&head), origin);
        }
        let path = &head.uri.path()[PREFIX.len()..];
        let route = routes::find(head.method.as_str(), path);
        let serving = async {
            let route = route.clone()?;
            let api = self
                .api
                .get()
                .ok_or_else(|| Error::new(503, "this broker is starting. Try again"))?;
            let admitted = self.guard.admit(accepted, &head.headers, is_proxied).await?;
            api.serve(admitted, route, &head, body).await
        };
        let result = serving.await;
        let status = result.as_ref().map_or_else(Error::status, |_| 200);
        self.metrics.rest.responded(route.as_ref().map_or("unknown", |route| route.name), status);
        let mut response = result.unwrap_or_else(|error| {
            let is_read = route.is_ok_and(|route| route.action == Action::Read);
            error_response(&error, is_read && wants_stream(&head.headers))
        });
        if status == 405
            && let Ok(methods) = routes::methods_of(path).parse()
        {
            response.headers_mut().insert(header::ALLOW, methods);
        }
        allow_origin(response, origin)
    }
}

fn preflight(head: &Parts) -> Response {
    let fixed = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST"),
        (header::ACCESS_CONTROL_MAX_AGE, "600"),
    ];
    let mut response = (StatusCode::NO_CONTENT, fixed).into_response();
    if let Some(names) = head.headers.get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
        response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    response
}

fn allow_origin(mut response: Response, origin: Option<&HeaderValue>) -> Response {
    if let Some(origin) = origin {
        let headers = response.headers_mut();
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
        headers.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, header::RETRY_AFTER.into());
        headers.insert(header::VARY, header::ORIGIN.into());
    }
    response
}
