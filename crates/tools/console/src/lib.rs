//! The web console: the files in `pages/`, and the API of `api/` under `/console/api`.
//!
//! Served by the HTTP server of brokers only. `gofka-server/src/http/console.rs` decides who may
//! open the console and who may request changes.

mod api;
mod browser_rules;
mod visit;

use axum::extract::{Query, Request};
use axum::http::header;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{MethodRouter, get, post};
use axum::{Json, Router, middleware};
use gofka_admin::Result;
use serde::Deserialize;
use serde_json::json;

use api::request::Change;
use api::{
    acls, cluster, groups, messages, permissions, produce, queues, schema_changes, schemas, search,
    settings, topics, users,
};
use visit::{Queues, Visit};

pub use api::request::ClientSettings;
pub use gofka_admin::registry::Transport;
pub use visit::{AuditEvent, Visitor};

/// The path, content type and content of each static file, given as its name and content type.
macro_rules! files {
    ($($name:literal: $kind:expr,)*) => {
        &[$((concat!("/console/", $name), $kind, include_str!(concat!("../pages/", $name))),)*]
    };
}

const SCRIPT: &str = "text/javascript; charset=utf-8";
const PAGE: (&str, &str, &str) =
    ("/console/", "text/html; charset=utf-8", include_str!("../pages/index.html"));
const FILES: &[(&str, &str, &str)] = files![
    "style.css": "text/css",
    "activity.js": SCRIPT,
    "acls.js": SCRIPT,
    "api.js": SCRIPT,
    "app.js": SCRIPT,
    "balancing.js": SCRIPT,
    "chart.js": SCRIPT,
    "cluster.js": SCRIPT,
    "dialog.js": SCRIPT,
    "dom.js": SCRIPT,
    "format.js": SCRIPT,
    "groups.js": SCRIPT,
    "json-view.js": SCRIPT,
    "message-details.js": SCRIPT,
    "message-list.js": SCRIPT,
    "message-reader.js": SCRIPT,
    "messages.js": SCRIPT,
    "produce.js": SCRIPT,
    "queues.js": SCRIPT,
    "region.js": SCRIPT,
    "schemas.js": SCRIPT,
    "settings.js": SCRIPT,
    "mirrors.js": SCRIPT,
    "storage.js": SCRIPT,
    "subject.js": SCRIPT,
    "table.js": SCRIPT,
    "topics.js": SCRIPT,
    "users.js": SCRIPT,
];

/// The paths of the scripts and the style sheet.
pub fn file_paths() -> impl Iterator<Item = &'static str> {
    FILES.iter().map(|(path, ..)| *path)
}

/// The routes below `/console`. The server adds a [`Visitor`] to each request, as an extension.
pub fn router() -> Router {
    let to_page = get(async || Redirect::permanent("/console/"));
    let mut router = Router::new().route("/console", to_page);
    for &(path, kind, text) in FILES.iter().chain([&PAGE]) {
        router = router.route(path, get(async move || ([(header::CONTENT_TYPE, kind)], text)));
    }
    router
        .route("/console/api/session", get(session))
        .route("/console/api/cluster", get(async |it: Visit| it.query(cluster::status).await))
        .route("/console/api/nodes", get(async |it: Visit| it.query(cluster::nodes).await))
        .route("/console/api/balancing", get(async |it: Visit| it.query(cluster::balancing).await))
        .route("/console/api/mirrors", get(async |it: Visit| it.query(cluster::mirrors).await))
        .route("/console/api/storage", get(async |it: Visit| it.query(cluster::storage).await))
        .route("/console/api/groups", get(async |it: Visit| it.query(groups::list).await))
        .route("/console/api/group-list", get(async |it: Visit| it.query(groups::listing).await))
        .route("/console/api/users", get(async |it: Visit| it.query(users::list).await))
        .route("/console/api/acls", get(async |it: Visit| it.query(acls::list).await))
        .route("/console/api/topics", get(topic_list))
        .route("/console/api/node", get(node))
        .route("/console/api/topic", by_name(topics::describe))
        .route("/console/api/topic/groups", by_name(groups::of_topic))
        .route("/console/api/group", by_name(groups::describe))
        .route("/console/api/group/jobs", get(jobs))
        .route("/console/api/denied", get(denied))
        .route("/console/api/records", get(records))
        .route("/console/api/schemas", get(subject_list))
        .route("/console/api/schema", get(subject_version))
        .route("/console/api/activity", get(activity))
        .route("/console/api/records/search", post(search_step))
        .route("/console/api/records/follow", post(follow_step))
        .route("/console/api/records/produce", change::<produce::Produce>())
        .route("/console/api/topic/create", change::<topics::CreateTopic>())
        .route("/console/api/topic/add-partitions", change::<topics::AddPartitions>())
        .route("/console/api/topic/empty", change::<topics::EmptyTopic>())
        .route("/console/api/topic/delete", change::<topics::DeleteTopic>())
        .route("/console/api/setting", change::<settings::ChangeSetting>())
        .route("/console/api/group/reset", change::<groups::ResetOffsets>())
        .route("/console/api/group/delete", change::<groups::DeleteGroup>())
        .route("/console/api/group/redrive", change::<queues::Redrive>())
        .route("/console/api/group/retry", change::<queues::Retry>())
        .route("/console/api/schema/register", change::<schema_changes::Register>())
        .route("/console/api/schema/delete", change::<schema_changes::DeleteVersion>())
        .route("/console/api/schema/compatibility", change::<schema_changes::SetCompatibility>())
        .route("/console/api/balancing/pause", change::<cluster::PauseBalancer>())
        .route("/console/api/user/add", change::<users::AddUser>())
        .route("/console/api/user/password", change::<users::ChangePassword>())
        .route("/console/api/user/remove", change::<users::RemoveUser>())
        .route("/console/api/acl/add", change::<acls::AddAcls>())
        .route("/console/api/acl/remove", change::<acls::RemoveAcl>())
        .layer(middleware::from_fn(browser_rules::apply))
        .with_state(Queues::new())
}

fn change<C: Change>() -> MethodRouter<Queues> {
    post(async |visit: Visit, request: Request| visit.change::<C>(request).await)
}

#[derive(Deserialize)]
struct Name<T> {
    name: T,
}

/// A route whose query has the parameter `name`.
fn by_name(query: fn(&ClientSettings, &str) -> Result<serde_json::Value>) -> MethodRouter<Queues> {
    get(async move |visit: Visit, Query(Name { name }): Query<Name<String>>| {
        visit.query(move |settings| query(settings, &name)).await
    })
}

async fn session(visit: Visit) -> Response {
    let Visitor { user, read_only, .. } = visit.visitor;
    Json(json!({"user": user, "read_only": read_only})).into_response()
}

async fn denied(visit: Visit, Query(subject): Query<permissions::Subject>) -> Response {
    visit.query(move |settings| permissions::denied(settings, &subject)).await
}

async fn topic_list(visit: Visit, Query(Name { name }): Query<Name<Option<String>>>) -> Response {
    visit.query(move |settings| topics::list(settings, name.as_deref())).await
}

#[derive(Deserialize)]
struct Id {
    id: i32,
}

async fn node(visit: Visit, Query(Id { id }): Query<Id>) -> Response {
    visit.query(move |connection| settings::of_node(connection, id)).await
}

#[derive(Deserialize)]
struct OfNode {
    node: Option<i32>,
}

async fn activity(visit: Visit, Query(OfNode { node }): Query<OfNode>) -> Response {
    visit.query(move |settings| cluster::activity(settings, node)).await
}

async fn records(visit: Visit, Query(query): Query<messages::PageQuery>) -> Response {
    visit.records(query, messages::page).await
}

async fn jobs(visit: Visit, Query(Name { name }): Query<Name<String>>) -> Response {
    visit.records(name, |settings, schemas, group| queues::list(settings, &schemas, group)).await
}

async fn subject_list(visit: Visit, Query(query): Query<schemas::ListQuery>) -> Response {
    visit.schemas(query, schemas::list).await
}

async fn subject_version(visit: Visit, Query(query): Query<schemas::VersionQuery>) -> Response {
    visit.schemas(query, schemas::describe).await
}

async fn search_step(visit: Visit, request: Request) -> Response {
    visit.step(|queues| &queues.searches, request, search::search).await
}

async fn follow_step(visit: Visit, request: Request) -> Response {
    visit.step(|queues| &queues.follows, request, search::follow).await
}
