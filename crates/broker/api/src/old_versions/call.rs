//! Passes an old request to its handler in a current version, and translates the response back.

use std::sync::Arc;

use bytes::Bytes;
use gofka_requests::{
    BoxFuture, Cost, Entry, Outcome, Reply, RequestContext, UndecodableBody, decode,
};
use gofka_wire::Part;
use gofka_wire::messages::Body;
use kafka_protocol::protocol::{Decodable, Request};

/// Turns the body of a handler's response into the client's; `None` closes the connection.
type Translation = Box<dyn FnOnce(Bytes) -> Option<Vec<Part>> + Send>;

/// The way from one old request to its handler.
pub(super) struct Call {
    entry: &'static Entry,
    /// It has the handler's version.
    pub(super) context: RequestContext,
    /// The version that the client has sent.
    pub(super) old_version: i16,
}

impl Call {
    pub(super) fn new(entry: &'static Entry, context: &RequestContext) -> Self {
        let current = RequestContext { api_version: entry.api.lowest(), ..context.clone() };
        Self { entry, context: current, old_version: context.api_version }
    }

    /// Runs the handler's stage one.
    pub(super) async fn send_encoded(&self, body: Bytes) -> Result<Outcome, UndecodableBody> {
        (self.entry.handler)(&self.context, body).await
    }

    pub(super) fn encode(&self, request: &impl Body) -> Result<Bytes, UndecodableBody> {
        let body = request.encoded(self.context.api_version);
        body.map_err(|error| UndecodableBody(error.to_string()))
    }

    /// Sends a further request for the same client request. Quotas count it separately.
    pub(super) async fn send_further(&mut self, body: Result<Bytes, UndecodableBody>) -> Reply {
        if let Some(cost) = &mut self.context.cost {
            *cost = Arc::new(Cost::new(0));
        }

        let Ok(body) = body else { return Reply::close() };
        match self.send_encoded(body).await {
            Ok(outcome) => outcome.into_reply().await,
            Err(_) => Reply::close(),
        }
    }

    /// Serves an API whose versions differ only in the fields that they have.
    pub(super) fn recode<R>(
        self,
        body: Bytes,
    ) -> BoxFuture<'static, Result<Outcome, UndecodableBody>>
    where
        R: Request<Response: Body + 'static> + Body,
    {
        self.recode_with::<R>(body, |_| {})
    }

    /// The same, with a change to the response.
    pub(super) fn recode_with<R>(
        self,
        body: Bytes,
        edit: fn(&mut R::Response),
    ) -> BoxFuture<'static, Result<Outcome, UndecodableBody>>
    where
        R: Request<Response: Body + 'static> + Body,
    {
        let request = decode::<R>(self.old_version, body).and_then(|old| self.encode(&old));
        let translation = self.translation(edit);
        self.exchange(request, translation)
    }

    /// Decodes a response, changes it with `edit`, and encodes it in the client's version.
    pub(super) fn translation<R: Body + Decodable + 'static>(
        &self,
        edit: impl FnOnce(&mut R) + Send + 'static,
    ) -> Translation {
        let version = self.context.api_version;
        let old_version = self.old_version;

        Box::new(move |body| {
            let mut response: R = decode(version, body).ok()?;
            edit(&mut response);
            Some(response.parts(old_version))
        })
    }

    /// Runs the handler, and applies `translation` to its response when that is ready.
    pub(super) fn exchange(
        self,
        request: Result<Bytes, UndecodableBody>,
        translation: Translation,
    ) -> BoxFuture<'static, Result<Outcome, UndecodableBody>> {
        Box::pin(async move {
            Ok(match self.send_encoded(request?).await? {
                Outcome::Now(reply) => Outcome::Now(translate(reply, translation)),
                Outcome::Later(reply) => {
                    Outcome::later(async move { translate(reply.await, translation) })
                }
                no_response => no_response,
            })
        })
    }
}

fn translate(reply: Reply, translation: Translation) -> Reply {
    let errors = reply.errors().to_vec();
    let waits = reply.waits();

    match reply.into_body().and_then(translation) {
        Some(parts) => Reply::parts(parts).with_errors(errors).after(waits),
        None => Reply::close(),
    }
}
