//! What the table knows about one API: its versions, and how its requests are ordered.

use std::fmt;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_wire::ApiKey;
use gofka_wire::grammar::Refusal;
use kafka_protocol::protocol::{HeaderVersion, Message, Request};

use crate::{Reply, RequestContext, States};

/// What the table says about one API.
pub struct Api {
    key: ApiKey,
    lowest: i16,
    highest: i16,
    changes: States,
    sees: States,
    refusal: Option<fn(&RequestContext, ApiError) -> Reply>,
    request_header_version: fn(i16) -> i16,
    response_header_version: fn(i16) -> i16,
}

impl Api {
    /// An API that supports versions `lowest..=highest`. A version that the codec cannot handle in
    /// both directions does not compile.
    pub const fn new<R: Request>(lowest: i16, highest: i16) -> Self {
        let request = R::VERSIONS;
        let response = <R::Response as Message>::VERSIONS;
        assert!(lowest <= highest);
        assert!(lowest >= request.min && lowest >= response.min);
        assert!(highest <= request.max && highest <= response.max);
        Self {
            key: ApiKey::of(R::KEY).expect("it is one of Kafka's APIs"),
            lowest,
            highest,
            changes: States::NONE,
            sees: States::NONE,
            refusal: None,
            request_header_version: <R as HeaderVersion>::header_version,
            response_header_version: <R::Response as HeaderVersion>::header_version,
        }
    }

    /// Declares that a request changes `states` until its response is ready.
    pub const fn changes(mut self, states: States) -> Self {
        self.changes = states;
        self
    }

    /// Declares that a request waits for the connection's earlier requests that change `states`.
    pub const fn sees(mut self, states: States) -> Self {
        self.sees = states;
        self
    }

    /// Responds with `refusal` to a request that exceeds the grammar's limits. For APIs without
    /// one, the connection is closed.
    pub const fn refuses_with(mut self, refusal: fn(&RequestContext, ApiError) -> Reply) -> Self {
        self.refusal = Some(refusal);
        self
    }

    /// The response to a request that the grammar has refused, if there is one.
    pub fn refuse(&self, context: &RequestContext, why: Refusal) -> Option<Reply> {
        let refusal = self.refusal.filter(|_| why == Refusal::Memory)?;
        let why = format!("Request too large: {why}.");
        Some(refusal(context, ApiError::new(ErrorCode::InvalidRequest, why)))
    }

    /// The states that a request changes until its response is ready.
    pub const fn changed(&self) -> States {
        self.changes
    }

    /// The states in which a request must see the changes of earlier requests.
    pub const fn seen(&self) -> States {
        self.sees
    }

    /// The API's number on the wire.
    pub const fn key(&self) -> i16 {
        self.key as i16
    }

    /// The API's name.
    pub const fn api_key(&self) -> ApiKey {
        self.key
    }

    /// The handler's lowest version. `gofka_api::old_versions` translates lower ones.
    pub const fn lowest(&self) -> i16 {
        self.lowest
    }

    /// Highest supported and advertised version.
    pub const fn highest(&self) -> i16 {
        self.highest
    }

    /// Whether requests of `version` reach the handler.
    pub const fn serves(&self, version: i16) -> bool {
        self.lowest <= version && version <= self.highest
    }

    /// Whether an unsupported version still gets a response, from which clients learn the supported
    /// versions (KIP-511).
    pub const fn answers_any_version(&self) -> bool {
        matches!(self.key, ApiKey::ApiVersions)
    }

    /// The version of the header before a request of `version`.
    pub fn request_header_version(&self, version: i16) -> i16 {
        (self.request_header_version)(version)
    }

    /// The version of the header before the response to a request of `version`.
    pub fn response_header_version(&self, version: i16) -> i16 {
        (self.response_header_version)(version)
    }
}

impl fmt::Debug for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}..={}", self.api_key(), self.lowest, self.highest)
    }
}
