//! Generates `docs/reference/http-routes.md`, and checks that it lists exactly the routes of the
//! router.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gofka_auth::access::{ConsoleAccess, ConsoleChanges};
use gofka_auth::principal::Principal;
use gofka_config::{Inputs, Role, ServerConfig};
use gofka_console::ClientSettings;
use gofka_node::clock::Clock;
use gofka_node::metrics::Metrics;
use gofka_pages::{assert_current, page, table};

use super::console::{Console, Listeners, UserLogin};
use super::{Guard, Health, Pages, Peer, router};

const INTRODUCTION: &str = "\
# HTTP routes

This page lists every HTTP route of a node, what it returns, and who may use it. A node serves these
routes at `http.addr`. The default is `127.0.0.1:8080`, or port 8081 on a dedicated controller. When
the node has a certificate, the same port also serves HTTPS.

No `GET` route changes anything, and each in the table also accepts `HEAD`. The
[schema registry](#schema-registry) has the paths below `/registry`, and a broker's
[REST API](rest-api.md) those below `/rest`. Any other path returns status 404.
";

const ACCESS: &str = "\
## Metrics access

The setting `metrics.access` decides who may read metrics without authentication:

- `auto` (the default): clients that a plaintext listener would serve. If an authorizer is
  configured, `User:ANONYMOUS` also needs the Describe permission on the cluster.
- `login`: nobody.
- `all`: everyone who can reach the port.

Every other client must authenticate as a user that has the Describe permission on the cluster. It
can send the user's password (HTTP Basic), or the token that `gofka user token prometheus` prints
(Bearer). A node accepts passwords and tokens from other machines only over HTTPS.

`/metrics` returns status 401 if the credentials are missing or wrong, and 403 if the user lacks the
permission or sent credentials from another machine without HTTPS. It returns 503 while the node is
starting and does not know its users yet. See the [monitoring guide](../guides/monitoring.md).

## Console access

The `/console` routes exist only on brokers, and not with `console.access=none`. Until the cluster
has users, `console.access` decides who may use them:

- `local` (the default): browsers on the broker's machine that address it as `localhost` or by a
  loopback address.
- `localhost`: browsers on any machine that address it in that way, for example through the
  published port of a container.
- `all`: everyone who can reach the port.
- `login`: nobody. Once there are users, browsers on the broker's machine must authenticate too.

Once the cluster has users, a browser on another machine is redirected to HTTPS and must send a user
name and a password (HTTP Basic). The console then sends its Kafka requests as that user, so the
user's ACLs apply. A browser on the broker's machine that uses plain HTTP sees what a client of the
plaintext listener may see. Requests from scripts on other websites are refused. See the
[console guide](../guides/console.md).

The `/console/api` routes return JSON for the console's own pages. They return status 400 for
invalid input, 403 if a permission is missing, 404 for an unknown topic, group, subject or version,
409 if a topic already exists or a group has active members, 413 if the body is too large, 502 for
other errors from the brokers or the schema registry, and 503 if the console is busy for more than
five seconds.

In the `records` routes, `key` and `value` are always the stored bytes. If one of them has a schema
ID, the record also has `decoded.key` or `decoded.value`, with either `json` (a text) and `schema`,
or `error`. A search counts in `undecoded` the records that it could search only as bytes.

A `POST` request has a JSON body and the header `X-Gofka-Console: 1`. If it has an `Origin` header,
that must match `Host`. The body may have 3 MiB for a record, 1 MiB for a search or a live view, and
64 KiB for anything else.

## Console changes

A change requires console access, and the same permission as over the Kafka protocol. In addition,
`console.changes` decides who may request one:

- `auto` (the default): browsers on the broker's machine, and authenticated users whose listener
  serves other machines.
- `all`: everyone with console access. A browser that has not authenticated must address the node by
  an IP address or as `localhost`.
- `none`: nobody.
";

const REGISTRY: &str = "\
## Schema registry

Every node serves these routes unless it has `registry.enable=false` or `registry.addr.only=true`.
The port of `registry.addr` serves them without the prefix `/registry`.
[Schema registry](schema-registry.md) describes the API, and
[Schema registry access](schema-registry-access.md) says who may use it.
";

const EVERYONE: &str = "Everyone";
const METRICS: &str = "[Metrics access](#metrics-access)";
const CONSOLE: &str = "[Console access](#console-access)";
const CHANGES: &str = "[Console changes](#console-changes)";
const CONSOLE_AND_DESCRIBE: &str =
    "[Console access](#console-access), and the Describe permission on the cluster";

/// The paths of the GET routes, what they return, and who may use them. The console's static files
/// are added from its own list.
const ROUTES: &[(&[&str], &str, &str)] = &[
    (
        &["/"],
        "A list of the main routes, as plain text. A browser that may use the console, or that \
         has to authenticate for it, is redirected to `/console/`.",
        EVERYONE,
    ),
    (
        &["/metrics"],
        "The [metrics](metrics.md) in the Prometheus text format, or as OpenMetrics if the \
         `Accept` header asks for it.",
        METRICS,
    ),
    (
        &["/health", "/health/"],
        "The health of the node as JSON: `status` (`healthy`, `degraded` or `unhealthy`), `ready`, \
         and details in `components`. The HTTP status is 503 if the node is unhealthy, and 200 \
         otherwise.",
        "Everyone, but `components` requires [metrics access](#metrics-access)",
    ),
    (&["/health/live"], "Liveness probe: status 200 whenever the process responds.", EVERYONE),
    (
        &["/health/ready"],
        "Readiness probe: status 200 once the node is serving and its replicas have caught up \
         since it started, and 503 otherwise.",
        EVERYONE,
    ),
    (&["/console"], "A redirect to `/console/`.", CONSOLE),
    (&["/console/"], "The web console.", CONSOLE),
    (
        &["/console/api/cluster"],
        "The nodes, and the offline and under-replicated partitions.",
        CONSOLE,
    ),
    (
        &["/console/api/session"],
        "The browser's `user`, and in `read_only` the reason why it may not request changes.",
        CONSOLE,
    ),
    (&["/console/api/nodes"], "The same as `cluster`, with each node's log directories.", CONSOLE),
    (&["/console/api/node"], "The settings of one broker. Parameter: `id`.", CONSOLE),
    (
        &["/console/api/balancing"],
        "The replicas, leaders and bytes of each node, the moves in progress, and the state of the \
         balancer.",
        CONSOLE_AND_DESCRIBE,
    ),
    (
        &["/console/api/storage"],
        "The state of tiered storage and backups, as in `gofka storage status`.",
        CONSOLE_AND_DESCRIBE,
    ),
    (
        &["/console/api/mirrors"],
        "The state of mirrors, as in `gofka mirror list`.",
        CONSOLE_AND_DESCRIBE,
    ),
    (&["/console/api/users"], "The SCRAM users.", CONSOLE_AND_DESCRIBE),
    (&["/console/api/acls"], "All ACLs; null if authorization is disabled.", CONSOLE_AND_DESCRIBE),
    (
        &["/console/api/topics"],
        "All topics with their sizes and offsets. The optional parameter `name` selects one topic.",
        CONSOLE,
    ),
    (
        &["/console/api/topic/groups"],
        "The groups that read one topic, among the first 1,000 groups. Parameter: `name`.",
        CONSOLE,
    ),
    (
        &["/console/api/topic"],
        "The partitions and settings of one topic. Parameter: `name`.",
        CONSOLE,
    ),
    (
        &["/console/api/records"],
        "Up to 1,000 records of a topic. Parameters: `topic`, and optionally `partition`, `from` \
         (an offset or a time; by default the newest records) and `count` (by default 50). \
         Instead of `from`, `before` takes the `older` of a response, and `after` its `newer`. \
         `key_as` and `value_as` name a decoder, as in `gofka consume`.",
        CONSOLE,
    ),
    (
        &["/console/api/schemas"],
        "The first 100 subjects of the schema registry that the user may fetch. Optional \
         parameters: `topic`, and `filter` (a part of the name, or a schema ID).",
        CONSOLE,
    ),
    (
        &["/console/api/schema"],
        "One version of a subject. Parameters: `subject`, and optionally `version` (by default the \
         latest) and `compare` (the version that `diff` starts from).",
        CONSOLE,
    ),
    (&["/console/api/groups"], "All groups, with the lag of the first 200.", CONSOLE),
    (
        &["/console/api/group-list"],
        "The same groups, and a warning if some may be missing.",
        CONSOLE,
    ),
    (
        &["/console/api/group"],
        "The members, lag and recent rebalances of one group. Parameter: `name`.",
        CONSOLE,
    ),
    (
        &["/console/api/group/jobs"],
        "The first 100 jobs of each state of a share group, and its oldest 100 dead letters that \
         were not sent back. Parameter: `name`.",
        CONSOLE,
    ),
    (
        &["/console/api/denied"],
        "The actions that the user lacks the permission for. Optional parameters: `topic` or \
         `group`.",
        CONSOLE,
    ),
    (
        &["/console/api/activity"],
        "Charts of the last hour, and the slowest requests. The optional parameter `node` selects \
         one node.",
        CONSOLE_AND_DESCRIBE,
    ),
];

/// The paths of the POST routes below `/console/api/`, what they do, and who may use them.
const POST_ROUTES: &[(&str, &str, &str)] = &[
    (
        "records/search",
        "Searches a topic for up to a second. Fields: `topic`, an expression in `where` or a \
         `filter` (`text`, and optionally `field` and `match_case`) or both, and optionally \
         `partition`, `from`, `count`, `key_as` and `value_as`. To continue, add the \
         response's `cursor`, until that is null.",
        CONSOLE,
    ),
    (
        "records/follow",
        "Returns the records since the previous response's `cursor`. Fields: `topic`, and \
         optionally `partition`, `filter`, `where`, `key_as`, `value_as` and `cursor`.",
        CONSOLE,
    ),
    (
        "records/produce",
        "Writes one record. Fields: `topic`, and optionally `partition`, `key`, `value` and \
         `headers`, in the format of `gofka consume TOPIC --output json`. If the subject \
         `TOPIC-key` or `TOPIC-value` exists, text is encoded from JSON with its latest schema.",
        CHANGES,
    ),
    (
        "topic/create",
        "Creates a topic. Fields: `name`, and optionally `partitions`, `replication_factor` and \
         `settings`.",
        CHANGES,
    ),
    ("topic/add-partitions", "Adds partitions. Fields: `name`, and the new `partitions`.", CHANGES),
    (
        "topic/empty",
        "Deletes a topic's records. Fields: `name`, and optionally `dry_run`.",
        CHANGES,
    ),
    ("topic/delete", "Deletes a topic. Field: `name`.", CHANGES),
    (
        "setting",
        "Changes a setting. Fields: `owner` (`{\"topic\": NAME}`, `{\"broker\": ID}` or \
         `\"brokers\"`), `name`, and `value` (null for the default).",
        CHANGES,
    ),
    (
        "group/reset",
        "Resets a group's offsets. Fields: `group`, `to` or `shift_by`, and optionally `topic`, \
         `partition` and `dry_run`.",
        CHANGES,
    ),
    ("group/delete", "Deletes a group. Field: `name`.", CHANGES),
    (
        "user/add",
        "Creates a user. Fields: `name`, and optionally `password` and `rights`.",
        CHANGES,
    ),
    ("user/password", "Changes a password. Fields: `name`, and optionally `password`.", CHANGES),
    ("user/remove", "Removes a user. Field: `name`.", CHANGES),
    (
        "acl/add",
        "Creates ACLs. Fields: `principal`, `permission`, `operations`, `resource`, `name`, and \
         optionally `host`.",
        CHANGES,
    ),
    (
        "group/redrive",
        "Sends the dead letters of a share group back. Fields: `group`, and optionally `dry_run` \
         and `skip_missing`.",
        CHANGES,
    ),
    (
        "group/retry",
        "Sends one dead letter back. Fields: `group`, `job` (such as `mails-0:17`), and optionally \
         `dry_run`.",
        CHANGES,
    ),
    (
        "schema/delete",
        "Soft-deletes a version. Fields: `subject` and `version`. With `permanent`, it deletes a \
         soft-deleted one.",
        CHANGES,
    ),
    ("schema/compatibility", "Sets a subject's level. Fields: `subject` and `level`.", CHANGES),
    ("schema/register", "Registers a schema. Fields: `subject`, `format` and `schema`.", CHANGES),
    ("balancing/pause", "Pauses or resumes the balancer. Field: `paused`.", CHANGES),
    ("acl/remove", "Deletes one ACL, given as a row of `/console/api/acls`.", CHANGES),
];

/// The router is only inspected, so its console never connects to a broker.
struct NoListeners;

impl Listeners for NoListeners {
    fn anonymous(&self) -> Option<ClientSettings> {
        None
    }

    fn of_user(&self, _: &Principal, _: &str, _: Peer) -> Result<UserLogin, String> {
        Err("there is no listener".to_owned())
    }
}

/// The paths that a broker with a console serves. Fails if the numbers of GET and POST routes
/// differ from the tables, or if a route has another method.
///
/// Axum shows its routes only in the `Debug` output of a router.
fn served_paths() -> BTreeSet<String> {
    let flags = BTreeMap::new();
    let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
    let config = Arc::new(ServerConfig::load(&inputs).unwrap());
    let metrics = Arc::new(Metrics::new());
    let guard = Arc::new(Guard::new(config, Clock::start(), metrics.clone(), false));
    let health = || Health { components: Vec::new(), ready: true };
    let console = Console::new(ConsoleAccess::Local, ConsoleChanges::Auto, NoListeners);
    let pages = Pages::new(metrics, guard, health, || None).with_console(console);
    let text = format!("{:?}", router(&pages));
    let (routes, _) = text.split_once("fallback_router").expect("the router shows its fallback");
    let (methods, paths) = routes.split_once("paths: ").expect("the router shows its paths");
    let paths: BTreeSet<String> = paths.split('"').skip(1).step_by(2).map(str::to_owned).collect();
    let without = |method: &str| methods.matches(format!("{method}: None").as_str()).count();
    assert_eq!(without("get"), POST_ROUTES.len(), "every other route accepts GET");
    assert_eq!(without("post"), paths.len() - POST_ROUTES.len(), "no other route accepts POST");
    for method in ["delete", "options", "patch", "put"] {
        assert_eq!(without(method), paths.len(), "the page says that no route accepts {method}");
    }
    paths
}

/// The table of the registry's paths and their methods, from the registry's own routes.
fn registry_routes() -> String {
    let mut methods: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (method, path) in gofka_registry::Call::routes() {
        methods.entry(path.trim_start_matches('/')).or_default().push(method);
    }
    let row =
        |(path, methods): (&str, Vec<&str>)| [format!("`/registry/{path}`"), methods.join(", ")];
    table(["Path", "Methods"], methods.into_iter().map(row))
}

#[test]
fn generated_http_routes_page_is_current() {
    let owned = |paths: &[&str]| paths.iter().copied().map(str::to_owned).collect::<Vec<_>>();
    let files: Vec<&str> = gofka_console::file_paths().collect();
    let files = (&files[..], "The scripts and the style sheet of the console.", CONSOLE);
    let gets = ROUTES.iter().copied().chain([files]);
    let gets = gets.map(|(paths, purpose, who)| ("GET", owned(paths), purpose, who));
    let posts = POST_ROUTES
        .iter()
        .map(|&(path, purpose, who)| ("POST", vec![format!("/console/api/{path}")], purpose, who));
    let routes: Vec<_> = gets.chain(posts).collect();
    let listed: BTreeSet<String> = routes.iter().flat_map(|route| route.1.clone()).collect();
    assert_eq!(listed, served_paths(), "the tables must describe exactly the routes of the router");
    let rows = routes.into_iter().map(|(method, paths, purpose, who)| {
        [method.to_owned(), format!("`{}`", paths.join("`, `")), purpose.to_owned(), who.to_owned()]
    });
    let list = table(["Method", "Path", "Purpose", "Who may use it"], rows);
    let blocks =
        [INTRODUCTION.to_owned(), list, ACCESS.to_owned(), REGISTRY.to_owned(), registry_routes()];
    assert_current("docs/reference/http-routes.md", &page(&blocks));
}
