//! The web console: one page, and the answers of `commands/console_api.rs` below `/console/api`.
//!
//! Part of the server's HTTP (`http/mod.rs`), on brokers only. It reads and never changes anything.
//! `console.access` says which browsers may use it: each of them can read every record.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{ConnectInfo, Query, Request, State};
use axum::http::StatusCode;
use axum::http::header::{self, HeaderMap, HeaderValue};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::commands::console_api::{self, RecordsQuery};

/// Lists that are put together at once.
const QUESTIONS_MAX: usize = 4;
/// How long a question waits for its turn.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);
/// Records of a page that asks for no number.
const RECORDS_SHOWN: usize = 50;
/// Nothing but what this server sends, in nobody else's frame.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
    img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; \
    frame-ancestors 'none'";

/// The page: where each file is, its type, and the text.
const FILES: &[(&str, &str, &str)] = &[
    ("/console/", "text/html; charset=utf-8", include_str!("index.html")),
    ("/console/style.css", "text/css", include_str!("style.css")),
    ("/console/app.js", SCRIPT, include_str!("app.js")),
    ("/console/dom.js", SCRIPT, include_str!("dom.js")),
    ("/console/messages.js", SCRIPT, include_str!("messages.js")),
    ("/console/region.js", SCRIPT, include_str!("region.js")),
    ("/console/views.js", SCRIPT, include_str!("views.js")),
];
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// The browsers that may use the console.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Browsers on this machine.
    Local,
    /// Those that call it `localhost`, wherever they come from: as through a container's port.
    Localhost,
    /// All clients that reach the port.
    All,
}

/// The console of one broker.
#[derive(Clone)]
pub struct Console {
    /// This node, as its clients on this machine reach it.
    servers: Arc<str>,
    access: Access,
    /// Whether `access` is set aside for now, and only browsers on this machine are served.
    is_local: Arc<dyn Fn() -> bool + Send + Sync>,
    questions: Arc<Semaphore>,
    queue_timeout: Duration,
}

impl Console {
    pub fn new(servers: &str, access: Access) -> Self {
        let questions = Arc::new(Semaphore::new(QUESTIONS_MAX));
        let is_local = Arc::new(|| false);
        Self { servers: servers.into(), access, is_local, questions, queue_timeout: QUEUE_TIMEOUT }
    }

    /// The same for browsers on this machine alone while the cluster `has_users`: the console asks
    /// for no password.
    pub fn local_while(self, has_users: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self { is_local: Arc::new(has_users), ..self }
    }

    /// Whether a client may use it.
    pub fn welcomes(&self, peer: IpAddr, headers: &HeaderMap) -> bool {
        match if (self.is_local)() { Access::Local } else { self.access } {
            Access::All => true,
            Access::Localhost => is_local(headers),
            Access::Local => peer.to_canonical().is_loopback() && is_local(headers),
        }
    }

    /// The routes below `/console`. The server adds the client's address to each request, as
    /// `ConnectInfo<SocketAddr>`.
    pub fn router(self) -> Router {
        let to_page = get(async || Redirect::permanent("/console/"));
        let mut router = Router::new().route("/console", to_page);
        for (path, kind, text) in FILES {
            let answer = async move || ([(header::CONTENT_TYPE, *kind)], *text);
            router = router.route(path, get(answer));
        }
        router
            .route(
                "/console/api/cluster",
                get(async |State(console): State<Self>| console.answer(console_api::cluster).await),
            )
            .route(
                "/console/api/topics",
                get(async |State(console): State<Self>| console.answer(console_api::topics).await),
            )
            .route(
                "/console/api/groups",
                get(async |State(console): State<Self>| console.answer(console_api::groups).await),
            )
            .route("/console/api/node", get(node))
            .route("/console/api/topic", get(topic))
            .route("/console/api/group", get(group))
            .route("/console/api/records", get(records))
            .layer(middleware::from_fn_with_state(self.clone(), guard))
            .with_state(self)
    }

    /// What `question` gives, as JSON.
    async fn answer(
        self,
        question: impl FnOnce(&str) -> Result<Value, String> + Send + 'static,
    ) -> Response {
        let turn = self.questions.clone().acquire_owned();
        let Ok(Ok(permit)) = tokio::time::timeout(self.queue_timeout, turn).await else {
            let why = "others are asking; try again in a moment";
            return refused(StatusCode::SERVICE_UNAVAILABLE, why);
        };
        let answer = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            question(&self.servers)
        });
        match answer.await.expect("no question panics") {
            Ok(value) => Json(value).into_response(),
            Err(why) => refused(StatusCode::BAD_GATEWAY, &why),
        }
    }
}

#[derive(Deserialize)]
struct Name {
    name: String,
}

async fn topic(State(console): State<Console>, Query(Name { name }): Query<Name>) -> Response {
    console.answer(move |servers| console_api::topic(servers, &name)).await
}

async fn group(State(console): State<Console>, Query(Name { name }): Query<Name>) -> Response {
    console.answer(move |servers| console_api::group(servers, &name)).await
}

#[derive(Deserialize)]
struct Id {
    id: i32,
}

async fn node(State(console): State<Console>, Query(Id { id }): Query<Id>) -> Response {
    console.answer(move |servers| console_api::node(servers, id)).await
}

#[derive(Deserialize)]
struct Page {
    topic: String,
    partition: Option<i32>,
    from: Option<String>,
    count: Option<usize>,
}

async fn records(State(console): State<Console>, Query(page): Query<Page>) -> Response {
    let count = page.count.unwrap_or(RECORDS_SHOWN);
    let from = page.from.unwrap_or_else(|| format!("-{count}"));
    let query = RecordsQuery { topic: page.topic, partition: page.partition, from, count };
    console.answer(move |servers| console_api::records(servers, &query)).await
}

fn refused(code: StatusCode, why: &str) -> Response {
    (code, Json(json!({ "error": why }))).into_response()
}

/// Lets in the browsers that `console.access` allows, and tells them what a page may do.
async fn guard(
    State(console): State<Console>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let mut response = if !console.welcomes(peer.ip(), request.headers()) {
        let why = "the console answers browsers on this machine only, at localhost, for it shows \
                   every record; until gofka user add has made a user, console.access=all lets in \
                   whoever reaches this port";
        refused(StatusCode::FORBIDDEN, why)
    } else if is_of_another_site(request.headers()) {
        refused(StatusCode::FORBIDDEN, "another site's page asks")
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

/// Whether a page of another site asks for data. It could not read the answer, but cause work.
fn is_of_another_site(headers: &HeaderMap) -> bool {
    let site = headers.get("sec-fetch-site").map(HeaderValue::as_bytes);
    let is_page = headers.get("sec-fetch-mode").is_some_and(|mode| mode == "navigate");
    !is_page && matches!(site, Some(b"cross-site" | b"same-site"))
}

/// Whether the browser asked for this machine by a name that nobody else can have: another site's
/// name that leads here (DNS rebinding) would let that site read the answers. A proxy, which lets
/// in others, names the client for which it asks.
fn is_local(headers: &HeaderMap) -> bool {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let host = match host.strip_prefix('[') {
        Some(v6) => v6.split(']').next().unwrap_or_default(),
        None => host.split(':').next().unwrap_or_default(),
    };
    let is_loopback = |ip: IpAddr| ip.is_loopback();
    let by_proxy = ["forwarded", "x-forwarded-for", "via"];
    (host == "localhost" || host.parse().is_ok_and(is_loopback))
        && !by_proxy.iter().any(|name| headers.contains_key(*name))
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[tokio::test]
    async fn who_gets_no_turn_is_told_to_come_again() {
        let mut console = Console::new("", Access::All);
        console.queue_timeout = Duration::from_millis(10);
        // Nobody is answered before one more asks than may.
        let barrier = Arc::new(Barrier::new(QUESTIONS_MAX + 1));
        let ask = |_| {
            let barrier = barrier.clone();
            let question = move |_: &str| {
                barrier.wait();
                Ok(Value::Null)
            };
            tokio::spawn(console.clone().answer(question))
        };
        let mut asked: Vec<_> = (0..=QUESTIONS_MAX).map(ask).collect();
        let last = asked.pop().unwrap().await.unwrap();
        assert_eq!(last.status(), StatusCode::SERVICE_UNAVAILABLE);
        barrier.wait();
        for answer in asked {
            assert_eq!(answer.await.unwrap().status(), StatusCode::OK);
        }
    }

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

    #[test]
    fn other_sites_may_lead_here_but_not_ask() {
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
