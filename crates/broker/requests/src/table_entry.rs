//! A row of the API table, which is in `gofka-api`.

use bytes::Bytes;
use kafka_protocol::protocol::Decodable;

use crate::{Api, BoxFuture, Outcome, RequestContext, UndecodableBody};

/// Decodes a body that the grammar has accepted, and runs stage one of its handler.
pub type Handler =
    for<'a> fn(&'a RequestContext, Bytes) -> BoxFuture<'a, Result<Outcome, UndecodableBody>>;

/// One row of the table.
#[derive(Debug)]
pub struct Entry {
    /// Key and versions.
    pub api: &'static Api,
    /// Stage one.
    pub handler: Handler,
}

/// The [`Entry`] of a module that has `API` and `handle`.
#[macro_export]
macro_rules! entry {
    ($($module:ident)::+) => {{
        fn run(
            context: &$crate::RequestContext,
            body: bytes::Bytes,
        ) -> $crate::BoxFuture<'_, Result<$crate::Outcome, $crate::UndecodableBody>> {
            Box::pin(async move {
                let request = $crate::decode(context.api_version, body)?;
                Ok($($module)::+::handle(context, request).await)
            })
        }
        $crate::Entry { api: &$($module)::+::API, handler: run }
    }};
}

/// Decodes a body that the grammar has accepted.
pub fn decode<R: Decodable>(version: i16, mut body: Bytes) -> Result<R, UndecodableBody> {
    R::decode(&mut body, version).map_err(|error| UndecodableBody(error.to_string()))
}
