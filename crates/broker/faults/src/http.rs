//! The injector's HTTP API. `docs/reference/fault-injection.md` describes it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::activity::{Activity, Recorder};
use crate::chaos::ChaosReport;
use crate::injector::{Injector, RunningChaos};
use crate::rule_set::RuleState;

const DEFAULT_WAIT_MS: u32 = 10_000;

/// An error response.
struct Failure(StatusCode, String);

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        (self.0, Json(json!({ "error": self.1 }))).into_response()
    }
}

type Shared = State<Arc<Injector>>;
type RuleId = Result<Path<u64>, PathRejection>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wait {
    hits: Option<u64>,
    timeout_ms: Option<u32>,
}

/// Serves the API until the future is dropped.
pub async fn serve(listener: TcpListener, injector: Arc<Injector>) -> io::Result<()> {
    let router = Router::new()
        .route("/rules", get(list_rules).post(add_rule).delete(clear_rules))
        .route("/rules/{id}", get(await_hits).delete(remove_rule))
        .route("/actions", post(perform))
        .route("/activity", get(activity).delete(clear_activity))
        .route("/chaos", get(chaos_report))
        .route("/chaos/pause", post(pause_chaos))
        .route("/chaos/resume", post(resume_chaos))
        .route("/chaos/reset", post(reset_chaos))
        .fallback(async || {
            Failure(
                StatusCode::NOT_FOUND,
                "the paths are /rules, /actions, /activity and /chaos".into(),
            )
        })
        .layer(middleware::from_fn(refuse_browsers));
    axum::serve(listener, router.with_state(injector)).await
}

/// Any web page could otherwise send requests to this port.
async fn refuse_browsers(request: Request, next: Next) -> Result<Response, Failure> {
    let headers = request.headers();
    let is_from_page = headers.get("sec-fetch-site").is_some_and(|site| site != "none");
    if is_from_page || headers.contains_key(header::ORIGIN) {
        return Err(Failure(StatusCode::FORBIDDEN, "web pages cannot use this API".into()));
    }
    Ok(next.run(request).await)
}

fn invalid(why: impl std::fmt::Display) -> Failure {
    Failure(StatusCode::BAD_REQUEST, why.to_string())
}

fn no_such_rule(id: u64) -> Failure {
    Failure(StatusCode::NOT_FOUND, format!("rule {id} does not exist, or has been removed"))
}

/// The content type is not checked, so that `curl -d` works.
fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Failure> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    serde_json::from_slice(body).map_err(|error| invalid(format!("invalid JSON body: {error}")))
}

async fn list_rules(State(injector): Shared) -> Json<Vec<RuleState>> {
    Json(injector.rules.lock().list())
}

async fn add_rule(State(injector): Shared, body: Bytes) -> Result<Response, Failure> {
    let added = injector.add_rule(parse(&body)?).map_err(invalid)?;
    Ok((StatusCode::CREATED, Json(added)).into_response())
}

async fn clear_rules(State(injector): Shared) -> Json<Value> {
    injector.rules.lock().clear();
    injector.changes.send_replace(());
    Json(json!({}))
}

async fn remove_rule(State(injector): Shared, id: RuleId) -> Result<Json<RuleState>, Failure> {
    let Path(id) = id.map_err(invalid)?;
    injector.remove_rule(id).map(Json).ok_or_else(|| no_such_rule(id))
}

async fn await_hits(
    State(injector): Shared,
    id: RuleId,
    wait: Result<Query<Wait>, QueryRejection>,
) -> Result<Json<RuleState>, Failure> {
    let (Path(id), Query(wait)) = (id.map_err(invalid)?, wait.map_err(invalid)?);
    let (hits, timeout_ms) = (wait.hits.unwrap_or(0), wait.timeout_ms.unwrap_or(DEFAULT_WAIT_MS));
    let current = || injector.rules.lock().get(id);
    let mut changes = injector.changes.subscribe();
    let reached = async {
        while current().is_some_and(|state| state.hits < hits) && changes.changed().await.is_ok() {}
    };
    let _ = tokio::time::timeout(Duration::from_millis(timeout_ms.into()), reached).await;
    let state = current().ok_or_else(|| no_such_rule(id))?;
    if state.hits >= hits {
        return Ok(Json(state));
    }
    let why = format!(
        "rule {id} ({}) has {} of {hits} hits after {timeout_ms} ms. Run gofka fault activity to \
         see which requests the clients have sent",
        state.rule, state.hits
    );
    Err(Failure(StatusCode::CONFLICT, why))
}

async fn perform(State(injector): Shared, body: Bytes) -> Result<Json<Value>, Failure> {
    let changes = injector.perform(parse(&body)?).await;
    let changes = changes.map_err(|why| Failure(StatusCode::CONFLICT, why.0))?;
    Ok(Json(json!({ "changes": changes })))
}

async fn activity(State(injector): Shared) -> Json<Activity> {
    Json(injector.recorder.lock().activity())
}

async fn clear_activity(State(injector): Shared) -> Json<Value> {
    *injector.recorder.lock() = Recorder::default();
    Json(json!({}))
}

fn running_chaos(injector: &Injector) -> Result<&RunningChaos, Failure> {
    let why = "this cluster runs without chaos; start it with gofka dev --chaos";
    injector.chaos.get().ok_or_else(|| Failure(StatusCode::CONFLICT, why.to_owned()))
}

async fn chaos_report(State(injector): Shared) -> Result<Json<ChaosReport>, Failure> {
    Ok(Json(running_chaos(&injector)?.state.lock().report.clone()))
}

async fn pause_chaos(State(injector): Shared) -> Result<Json<Value>, Failure> {
    running_chaos(&injector)?.pause().await;
    Ok(Json(json!({})))
}

async fn resume_chaos(State(injector): Shared) -> Result<Json<Value>, Failure> {
    running_chaos(&injector)?.state.lock().report.paused = false;
    Ok(Json(json!({})))
}

async fn reset_chaos(State(injector): Shared) -> Result<Json<Value>, Failure> {
    let chaos = running_chaos(&injector)?;
    chaos.pause().await;
    chaos.state.lock().reset();
    Ok(Json(json!({})))
}
