//! Decides who may use the web console, and with which identity it calls the brokers.
//!
//! Runs before the routes of `gofka-console`, for each request. Until there are users,
//! `console.access` controls access. From then on, all but local browsers have to authenticate.
//! `console.changes` decides which of the admitted browsers may request changes, and each change is
//! audited here, because the brokers see only the console's address.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use gofka_auth::access::{Action, ConsoleAccess, ConsoleChanges, Identity};
use gofka_auth::authorizer::Operation;
use gofka_auth::principal::Principal;
use gofka_console::Transport;
use gofka_console::{AuditEvent, ClientSettings, Visitor};
use gofka_core::topic_name::SCHEMAS;
use gofka_node::audit;
use gofka_node::log;

use super::guard::{Credentials, Guard, Refusal};
use super::origin::{is_local, may_be_proxied, names_address};
use super::{Pages, Peer, Registry};

/// How long the console waits for the schema registry. Records can be shown without it.
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(5);

/// The meaning of a value of `console.access`; `None` if it turns the console off.
pub fn access_of(setting: &str) -> Option<ConsoleAccess> {
    match setting {
        "local" => Some(ConsoleAccess::Local),
        "localhost" => Some(ConsoleAccess::Localhost),
        "all" => Some(ConsoleAccess::All),
        "login" => Some(ConsoleAccess::Login),
        _ => None,
    }
}

/// The meaning of a value of `console.changes`.
pub fn changes_of(setting: &str) -> ConsoleChanges {
    match setting {
        "auto" => ConsoleChanges::Auto,
        "all" => ConsoleChanges::All,
        _ => ConsoleChanges::None,
    }
}

/// How the console connects to the brokers for one user.
pub struct UserLogin {
    /// The listener's address and the user's credentials.
    pub settings: ClientSettings,
    /// Whether the user could connect in the same way from any machine, with the same permissions.
    pub works_from_any_machine: bool,
}

/// How the console connects to the brokers.
pub trait Listeners: Send + Sync + 'static {
    /// Anonymous settings, if a plaintext listener admits local clients.
    fn anonymous(&self) -> Option<ClientSettings>;

    /// Settings for `user`, who sent this password from `peer`. An error is shown to that user.
    fn of_user(&self, user: &Principal, password: &str, peer: Peer) -> Result<UserLogin, String>;
}

/// The console of one broker.
#[derive(Clone)]
pub struct Console {
    access: ConsoleAccess,
    changes: ConsoleChanges,
    listeners: Arc<dyn Listeners>,
}

/// A browser that may open the console.
struct Admitted {
    /// `None` if the browser has not authenticated.
    user: Option<Principal>,
    settings: ClientSettings,
    /// Whether a Kafka client on any machine could connect with these settings.
    works_from_any_machine: bool,
}

impl Console {
    /// For the browsers that have `access`, and for users.
    pub fn new(access: ConsoleAccess, changes: ConsoleChanges, listeners: impl Listeners) -> Self {
        Self { access, changes, listeners: Arc::new(listeners) }
    }

    /// Whether a browser is admitted or asked to authenticate.
    pub(super) fn is_for(&self, pages: &Pages, peer: Peer, headers: &HeaderMap) -> bool {
        pages.guard.can_authenticate() || self.admits_anonymous(pages, peer, headers)
    }

    fn admits_anonymous(&self, pages: &Pages, peer: Peer, headers: &HeaderMap) -> bool {
        let (access, names_localhost, has_tls) = (self.access, is_local(headers), peer.has_tls);
        let open = Action::OpenConsole { access, names_localhost, has_tls };
        pages.guard.decide(Identity::Anonymous, peer, open)
    }

    /// Whether a request with these headers gets in without credentials.
    pub(super) fn is_open_to(&self, pages: &Pages, peer: Peer, headers: &HeaderMap) -> bool {
        matches!(self.without_login(pages, peer, headers), Ok(Some(_)))
    }

    /// The routes below `/console`.
    pub(super) fn router(&self, pages: &Pages) -> Router {
        let admission = middleware::from_fn_with_state((self.clone(), pages.clone()), admit);
        gofka_console::router().route_layer(admission)
    }

    /// The settings for a browser that need not authenticate.
    fn without_login(
        &self,
        pages: &Pages,
        peer: Peer,
        headers: &HeaderMap,
    ) -> Result<Option<ClientSettings>, Refusal> {
        // The decision comes second, so that a user who is added in between closes the console.
        let can_authenticate = pages.guard.can_authenticate();
        let is_admitted = self.admits_anonymous(pages, peer, headers);
        if can_authenticate {
            return Ok(self.listeners.anonymous().filter(|_| is_admitted));
        }
        if self.access == ConsoleAccess::Login {
            let why = "the console requires a user, because the node has console.access=login. \
                       Create one with gofka user add";
            return Err(Refusal::new(StatusCode::FORBIDDEN, why));
        }
        if !is_admitted {
            let why = "the console shows every record, so it is only available at localhost on \
                       this machine. To sign in from another machine, create a user with gofka \
                       user add. While no user exists, console.access=all allows anyone who can \
                       reach this port";
            return Err(Refusal::new(StatusCode::FORBIDDEN, why));
        }
        let why = "the console requires a PLAINTEXT listener or a user. Create a user with gofka \
                   user add";
        self.listeners.anonymous().map(Some).ok_or_else(|| Refusal::new(StatusCode::FORBIDDEN, why))
    }

    /// The settings for a browser that has to authenticate.
    async fn after_login(
        &self,
        pages: &Pages,
        peer: Peer,
        headers: &HeaderMap,
        is_proxied: bool,
    ) -> Result<Admitted, Refusal> {
        let credentials = Credentials::of(headers);
        let Some(shown @ Credentials::Password { password, .. }) = &credentials else {
            return Err(if peer.is_private() {
                Refusal::new(
                    StatusCode::UNAUTHORIZED,
                    "the console requires a user name and a password",
                )
            } else {
                let why = "the console requires a password, but this node has no TLS certificate \
                           to protect the password. Create a certificate with gofka cert renew";
                Refusal::new(StatusCode::FORBIDDEN, why)
            });
        };
        let user = pages.guard.log_in(peer, shown).await?;
        // A proxy on this machine may forward for a browser on any machine.
        let browser = Peer { is_same_machine: peer.is_same_machine && !is_proxied, ..peer };
        let login = self.listeners.of_user(&user, password, browser);
        let login = login.map_err(|why| Refusal::new(StatusCode::FORBIDDEN, why))?;
        let UserLogin { settings, works_from_any_machine } = login;
        Ok(Admitted { user: Some(user), settings, works_from_any_machine })
    }

    /// What the console's routes need to know about an admitted browser.
    fn visitor(&self, pages: &Pages, peer: Peer, request: &Request, it: Admitted) -> Visitor {
        let (Admitted { user, settings, works_from_any_machine }, headers) =
            (it, request.headers());
        let is_here = peer.is_same_machine && (user.is_some() || is_local(headers));
        let reaches_listener = works_from_any_machine || (is_here && !may_be_proxied(request));
        let name = user.as_ref().map(|user| user.name().to_owned());
        let identity = name.as_deref().map_or(Identity::Anonymous, Identity::User);
        let names_address = names_address(headers);
        let change =
            Action::ChangeInConsole { changes: self.changes, names_address, reaches_listener };
        let may_change = pages.guard.decide(identity, peer, change);
        let read_only = (!may_change).then(|| why_read_only(self.changes, identity));
        let registry = pages.registry.clone().map(|registry| {
            Arc::new(RegistryCaller { registry, user: user.clone(), peer }) as Arc<dyn Transport>
        });
        let has_schemas_topic = pages.guard.image().is_ok_and(|it| it.topic(SCHEMAS).is_some());
        let principal = user.unwrap_or_else(|| Principal::anonymous().clone());
        let guard = pages.guard.clone();
        let audit = Arc::new(move |event: AuditEvent<'_>| record(&guard, &principal, peer, event));
        Visitor { settings, registry, has_schemas_topic, user: name, read_only, audit }
    }
}

/// Calls the schema registry inside this process, with the identity of an admitted browser.
struct RegistryCaller {
    registry: Registry,
    user: Option<Principal>,
    peer: Peer,
}

impl Transport for RegistryCaller {
    fn send(
        &self,
        method: &'static str,
        target: String,
        body: Vec<u8>,
    ) -> Pin<Box<dyn Future<Output = Result<(u16, Bytes), String>> + Send + '_>> {
        let (method, body) = (method.to_owned(), body.into());
        let request = gofka_registry::Request { method, target, body, omits_guid: false };
        Box::pin(async move {
            let served = self.registry.serve_admitted(self.user.as_ref(), self.peer, request);
            let response = tokio::time::timeout(REGISTRY_TIMEOUT, served).await.map_err(|_| {
                format!(
                    "the schema registry did not respond within {} seconds. The leader of the \
                     topic _schemas may be down; check the cluster with gofka doctor",
                    REGISTRY_TIMEOUT.as_secs()
                )
            })?;
            Ok((response.status, response.body))
        })
    }
}

fn why_read_only(changes: ConsoleChanges, identity: Identity<'_>) -> &'static str {
    match (changes, identity) {
        (ConsoleChanges::None, _) => {
            "the console is read-only, because the node has console.changes=none"
        }
        (ConsoleChanges::All, _) => {
            "the console is read-only under this host name, which could belong to another website. \
             Open the console by the node's IP address, or as localhost"
        }
        (ConsoleChanges::Auto, Identity::Anonymous) => {
            "the console is read-only for browsers on other machines that have not signed in. \
             Create a user with gofka user add, or set console.changes=all"
        }
        (ConsoleChanges::Auto, _) => {
            "the console is read-only on this machine, because the user's listener or ACLs depend \
             on the client's address. Use a browser on the node's machine, or set \
             console.changes=all"
        }
    }
}

/// Writes a change, or a refused request for one, to the audit log.
fn record(guard: &Guard, principal: &Principal, peer: Peer, event: AuditEvent<'_>) {
    match event {
        AuditEvent::Refused { path } => guard.tell_denied(principal, peer, Operation::Alter, path),
        AuditEvent::Finished { change, error } => {
            let (principal, peer) = (audit::who(principal), peer.address);
            let outcome = if error.is_some() { "failed" } else { "made" };
            log::info!(
                target: audit::TARGET, change, error, principal, %peer, "console change {outcome}"
            );
        }
    }
}

/// Attaches a [`Visitor`] to the request, or rejects it.
async fn admit(
    State((console, pages)): State<(Console, Pages)>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    let headers = request.headers();
    let is_proxied = may_be_proxied(&request);
    let decided = console.without_login(&pages, peer, headers).transpose();
    let can_encrypt = !peer.is_private() && (pages.tls)().is_some();
    let admitted = match (decided, by_https(headers, request.uri()).filter(|_| can_encrypt)) {
        (Some(decided), _) => {
            decided.map(|settings| Admitted { user: None, settings, works_from_any_machine: false })
        }
        (None, Some(address)) => return Redirect::temporary(&address).into_response(),
        (None, None) => console.after_login(&pages, peer, headers, is_proxied).await,
    };
    match admitted {
        Ok(admitted) => {
            let visitor = console.visitor(&pages, peer, &request, admitted);
            request.extensions_mut().insert(visitor);
            next.run(request).await
        }
        Err(refusal) => refusal.with(axum::Json(serde_json::json!({ "error": refusal.why }))),
    }
}

/// The same page at the same port, with TLS.
fn by_https(headers: &HeaderMap, page: &Uri) -> Option<String> {
    let host = headers.get(header::HOST)?.to_str().ok()?;
    let address = Uri::builder().scheme("https").authority(host);
    Some(address.path_and_query(page.path_and_query()?.clone()).build().ok()?.to_string())
}
