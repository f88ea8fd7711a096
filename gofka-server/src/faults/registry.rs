//! Applies the injector's decisions to the HTTP requests of the schema registry.

use std::time::Duration;

use gofka_assembly::Broker;
use gofka_faults::{
    ClientRequest, Completion, DEV_CLIENT_ID, Effect, Fault, NodeMessage, REGISTRY_API, Subject,
};
use gofka_registry::{Call, Request, Response};
use gofka_requests::BoxFuture;

/// The response to `request`, or `None` if the connection must close without one. `handling` gives
/// the real response. The user agent serves as the client ID.
pub(crate) async fn intercept(
    broker: &Broker,
    user_agent: &str,
    request: Request,
    handling: BoxFuture<'_, Response>,
) -> Option<Response> {
    let Some(faults) = broker.faults.get().filter(|_| user_agent != DEV_CLIENT_ID) else {
        return Some(handling.await);
    };
    let node = broker.node.0;
    let client_id = user_agent.to_owned();
    let schema_subject =
        Call::parse(request).ok().and_then(|call| call.subject().map(str::to_owned));
    let begin = NodeMessage::Begin(ClientRequest {
        node,
        api: REGISTRY_API,
        client_id: client_id.clone(),
        time_ms: broker.clock.now().wall.0,
        subject: Subject { schema_subject, ..Subject::default() },
        ..ClientRequest::default()
    });
    let Ok(Some(Fault { rule, effect, .. })) = faults.link.call(begin).await else {
        return Some(handling.await);
    };
    let response = match effect {
        Effect::Disconnect => None,
        Effect::Status(status) => {
            let message = format!("Fault rule {rule} has made this request fail");
            Some(Response::with_status(status, &message))
        }
        _ => Some(handling.await),
    };
    let rule = Some((rule, effect));
    let done = Completion { node, api: REGISTRY_API, client_id, rule, ..Completion::default() };
    let _ = faults.link.call::<()>(NodeMessage::End(done)).await;
    if let Effect::Delay(millis) = effect {
        let delay = tokio::time::sleep(Duration::from_millis(millis.into()));
        broker.stopping.run_until_cancelled(delay).await;
    }
    response.filter(|_| effect != Effect::LoseResponse)
}
