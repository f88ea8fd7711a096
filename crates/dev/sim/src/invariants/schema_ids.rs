//! An id that a client has seen never names another schema, even after a permanent delete. A
//! schema whose registration was acknowledged is found, with the same id and version, until a
//! client asks to delete it. A soft delete does not affect a lookup by id.

use std::collections::BTreeMap;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::schemas::{Schema, SchemaRequest, SchemaResponse};

/// An acknowledged registration.
#[derive(Clone, Debug)]
struct Registration {
    subject: String,
    schema: Schema,
    id: i64,
    version: Option<i64>,
}

#[derive(Default)]
pub(super) struct SchemaIds {
    /// The schema of each id that any response has named.
    seen: BTreeMap<i64, Schema>,
    registrations: Vec<Registration>,
    /// The subjects that a client has asked to delete, and whether permanently. Such a request may
    /// take effect at any later time.
    deletions: BTreeMap<String, bool>,
    /// The last request of each client, and the number of registrations that came before it.
    asked: BTreeMap<u32, (SchemaRequest, usize)>,
}

impl Invariant for SchemaIds {
    fn name(&self) -> &'static str {
        "a schema keeps its id"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::AsksRegistry { client, request } => {
                if let SchemaRequest::Delete { subject, is_permanent, .. } = request {
                    *self.deletions.entry(subject.clone()).or_default() |= is_permanent;
                }
                self.asked.insert(*client, (request.clone(), self.registrations.len()));
                Ok(())
            }
            Fact::RegistryResponded { client, response } => {
                let (request, earlier) = self.asked.remove(client).expect("the client has asked");
                self.check_found(&request, *response, earlier)?;
                self.note(request, *response)
            }
            _ => Ok(()),
        }
    }
}

impl SchemaIds {
    /// Compares a response with the first `earlier` registrations.
    fn check_found(
        &self,
        request: &SchemaRequest,
        response: SchemaResponse,
        earlier: usize,
    ) -> CheckResult {
        let must_be_found = |known: &&Registration| {
            let deletion = self.deletions.get(&known.subject);
            match request {
                SchemaRequest::Register { subject, schema }
                | SchemaRequest::Find { subject, schema } => {
                    known.subject == *subject && known.schema == *schema && deletion.is_none()
                }
                SchemaRequest::Fetch { id } => known.id == *id && deletion != Some(&true),
                SchemaRequest::Delete { .. } => false,
            }
        };
        let Some(known) = self.registrations[..earlier].iter().find(must_be_found) else {
            return Ok(());
        };
        let is_same = matches!(response, SchemaResponse::Found { id, version, .. }
            if id == known.id && (version.is_none() || version == known.version));
        holds(is_same, || format!("{request:?} gets {response:?} after {known:?}"))
    }

    fn note(&mut self, request: SchemaRequest, response: SchemaResponse) -> CheckResult {
        let SchemaResponse::Found { id, schema, version } = response else { return Ok(()) };
        let first = *self.seen.entry(id).or_insert(schema);
        holds(first == schema, || format!("id {id} has named {first:?}, and now {schema:?}"))?;
        if let SchemaRequest::Register { schema: sent, .. }
        | SchemaRequest::Find { schema: sent, .. } = &request
        {
            holds(*sent == schema, || format!("{request:?} gets the id of {schema:?}"))?;
        }
        if let SchemaRequest::Register { subject, .. } = request {
            self.registrations.push(Registration { subject, schema, id, version });
        }
        Ok(())
    }
}
