//! Typed calls to a schema registry, over any transport.

use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::runtime::Handle;

use super::types::{RegistryError, Version};

/// The bytes to escape in a path segment or a query value: all but RFC 3986's unreserved ones.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Carries requests to a schema registry.
pub trait Transport: Send + Sync {
    /// Sends one request, and returns the HTTP status and the body of the response. `target` is a
    /// path with its query, such as `/subjects?deleted=true`. The error is a message for the user.
    #[expect(clippy::type_complexity, reason = "an async method of a trait object")]
    fn send(
        &self,
        method: &'static str,
        target: String,
        body: Vec<u8>,
    ) -> Pin<Box<dyn Future<Output = Result<(u16, Bytes), String>> + Send + '_>>;
}

/// A schema registry. Its calls block, so they must not be made on a runtime's own threads.
#[derive(Clone)]
pub struct Registry {
    transport: Arc<dyn Transport>,
    runtime: Handle,
}

/// Refuses the segments that a URL drops, because the request would apply to something else.
pub fn check_target(target: &str) -> Result<(), String> {
    let path = target.split('?').next().unwrap_or_default();
    if path.split('/').skip(1).any(|segment| matches!(segment, "" | "." | "..")) {
        return Err("the name of a subject must not be empty, . or ..".to_owned());
    }
    Ok(())
}

impl Registry {
    /// Must be called in the context of a Tokio runtime, which then drives the transport.
    pub fn new(transport: Arc<dyn Transport>) -> Self {
        Self { transport, runtime: Handle::current() }
    }

    /// Sends a request and parses the JSON response.
    pub fn call<T: DeserializeOwned>(
        &self,
        method: &'static str,
        target: &str,
        body: Option<&Value>,
    ) -> Result<T, RegistryError> {
        let body = body.map(|body| body.to_string().into_bytes()).unwrap_or_default();
        let sent = self.runtime.block_on(self.transport.send(method, target.to_owned(), body));
        let (status, body) = sent.map_err(RegistryError::Unavailable)?;
        if !(200..300).contains(&status) {
            return Err(refusal(status, &body));
        }
        let body: &[u8] = if body.is_empty() { b"null" } else { &body };
        serde_json::from_slice(body).map_err(|error| {
            RegistryError::Unavailable(format!(
                "the response to {method} {target} is not what a schema registry sends ({error}); \
                 check the registry's URL"
            ))
        })
    }

    /// Sends a GET request.
    pub fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T, RegistryError> {
        self.call("GET", target, None)
    }

    /// The sorted subjects of all contexts, also the soft-deleted ones if `deleted` is set.
    pub fn subjects(&self, deleted: bool) -> Result<Vec<String>, RegistryError> {
        let mut subjects: Vec<String> = self.get(&format!("/subjects?deleted={deleted}"))?;
        subjects.sort_unstable();
        Ok(subjects)
    }

    /// The version numbers of a subject, in ascending order.
    pub fn versions(&self, subject: &str, deleted: bool) -> Result<Vec<i32>, RegistryError> {
        let target = format!("/subjects/{}/versions?deleted={deleted}", escape(subject));
        let mut versions: Vec<i32> = self.get(&target)?;
        versions.sort_unstable();
        Ok(versions)
    }

    /// The versions that are not soft-deleted. A subject that does not exist has none.
    pub fn live_versions(&self, subject: &str) -> Result<Vec<i32>, RegistryError> {
        match self.versions(subject, false) {
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            versions => versions,
        }
    }

    /// One version as the registry stores it, or the latest one. It is not parsed.
    pub fn stored(
        &self,
        subject: &str,
        version: Option<i32>,
        deleted: bool,
    ) -> Result<Version, RegistryError> {
        let version = version.map_or_else(|| "latest".to_owned(), |number| number.to_string());
        self.get(&format!("/subjects/{}/versions/{version}?deleted={deleted}", escape(subject)))
    }

    /// The compatibility level that applies to a subject, or the global one.
    pub fn compatibility(&self, subject: Option<&str>) -> Result<String, RegistryError> {
        let path = subject.map(|subject| format!("/{}", escape(subject))).unwrap_or_default();
        let level = match self.get::<Value>(&format!("/config{path}?defaultToGlobal=true")) {
            Ok(config) => config["compatibilityLevel"].as_str().map(str::to_owned),
            Err(error) if error.is_not_found() && subject.is_some() => None,
            Err(error) => return Err(error),
        };
        match (level, subject) {
            (Some(level), _) => Ok(level),
            (None, Some(_)) => self.compatibility(None),
            (None, None) => Err(RegistryError::Unavailable(
                "the schema registry did not report a compatibility level".to_owned(),
            )),
        }
    }
}

/// `text` as one segment of a path, or as a value in a query.
pub fn escape(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn refusal(status: u16, body: &[u8]) -> RegistryError {
    #[derive(Deserialize)]
    struct Body {
        error_code: i32,
        message: String,
    }
    if let Ok(Body { error_code, message }) = serde_json::from_slice(body) {
        return RegistryError::Refused { status, code: Some(error_code), message };
    }
    let advice = match status {
        401 | 403 => "check the user and the password",
        404 => "check the registry's URL, which ends with /registry on Gofka's HTTP port",
        500.. => "try again later",
        _ => "check the registry's URL",
    };
    let message = format!("the schema registry responded with HTTP status {status}; {advice}");
    RegistryError::Refused { status, code: None, message }
}
