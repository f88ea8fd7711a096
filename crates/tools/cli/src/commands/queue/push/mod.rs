//! `gofka queue work --url`: posts each job to a service, and turns the response into a verdict.
//!
//! The requests run on one thread of their own, which ends with [`Push`].
//!
//! **Invariant:** a delivery reaches the service at most once. Only a failure to connect is retried
//! here, so that a restart of the service uses up no deliveries.

mod flags;
mod headers;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
pub(super) use flags::PushFlags;
use gofka_admin::{Result, clock};
use reqwest::header::{HeaderMap, RETRY_AFTER};
use reqwest::{Client, Response, Url};
use tokio::runtime::{Builder, Runtime};

use super::delivery::{Job, Outcome};
use super::session::Verdict;
use crate::{http_error, say};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
const RECONNECT_PAUSE: Duration = Duration::from_millis(250);
/// The statuses with which a service or its proxy says that it can take no job now.
const UNAVAILABLE: [u16; 3] = [429, 502, 503];
const DEFAULT_PAUSE_SECONDS: u64 = 1;
const PAUSE_SECONDS_MAX: u64 = 300;
/// How much of a response's body a message quotes.
const EXCERPT_BYTES_MAX: usize = 200;

pub(super) struct Push {
    service: Arc<Service>,
    runtime: Runtime,
}

struct Service {
    client: Client,
    url: Url,
    headers: HeaderMap,
    reject_statuses: Vec<u16>,
    timeout: Duration,
    /// Whether the user has been told of the current outage.
    is_unreachable: AtomicBool,
    is_stopping: AtomicBool,
}

impl Push {
    pub(super) fn new(flags: PushFlags, timeout: Option<Duration>) -> Result<Self> {
        if timeout == Some(Duration::ZERO) {
            return Err("every request would fail with --timeout 0; pass a longer time".into());
        }
        let url = flags.url()?;
        let service = Service {
            headers: flags.headers()?,
            client: flags.client(&url)?,
            url,
            reject_statuses: flags.reject_http_status,
            timeout: timeout.unwrap_or(DEFAULT_TIMEOUT),
            is_unreachable: AtomicBool::new(false),
            is_stopping: AtomicBool::new(false),
        };
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(|error| format!("cannot start a thread: {error}"))?;
        Ok(Self { service: Arc::new(service), runtime })
    }

    /// Starts the request for `job`, and calls `ended` from another thread.
    pub(super) fn start(
        &self,
        job: &Job<'_>,
        ended: impl FnOnce(Outcome) + Send + 'static,
    ) -> Result<()> {
        let mut headers = headers::for_job(job)?;
        headers.extend(self.service.headers.clone());
        let body = job.record.value.clone().unwrap_or_default();
        let service = self.service.clone();
        self.runtime.spawn(async move { ended(service.post(headers, body).await) });
        Ok(())
    }

    /// Returns a function that releases the jobs which still wait for a connection.
    pub(super) fn on_interrupt(&self) -> impl FnOnce() + Send + 'static {
        let service = self.service.clone();
        move || service.is_stopping.store(true, Ordering::Relaxed)
    }
}

impl Service {
    async fn post(&self, headers: HeaderMap, body: Bytes) -> Outcome {
        let start = clock::timer_now();
        loop {
            let request = self.client.post(self.url.clone()).timeout(self.timeout);
            let error = match request.headers(headers.clone()).body(body.clone()).send().await {
                Ok(response) => {
                    self.is_unreachable.store(false, Ordering::Relaxed);
                    return self.outcome(response).await;
                }
                Err(error) => error.without_url(),
            };
            let description = self.explain(&error);
            let may_wait =
                start.elapsed() < self.timeout && !self.is_stopping.load(Ordering::Relaxed);
            if !(error.is_connect() && may_wait) {
                let verdict = Verdict::Release;
                return Outcome { verdict, status: None, description, pause: Duration::ZERO };
            }
            if !self.is_unreachable.swap(true, Ordering::Relaxed) {
                say(&format!("gofka: {description}; the worker keeps trying"));
            }
            tokio::time::sleep(RECONNECT_PAUSE).await;
        }
    }

    async fn outcome(&self, response: Response) -> Outcome {
        let status = response.status().as_u16();
        let verdict = match status {
            200..300 => Verdict::Accept,
            _ if self.reject_statuses.contains(&status) => Verdict::Reject,
            _ => Verdict::Release,
        };
        let pause = pause(status, response.headers());
        let description = match excerpt(response).await.trim() {
            _ if (300..400).contains(&status) => {
                format!("HTTP status {status}; redirects are not followed, so check --url")
            }
            "" => format!("HTTP status {status}"),
            body => format!("HTTP status {status}: {body}"),
        };
        Outcome { verdict, status: Some(status.into()), description, pause }
    }

    /// Names only the origin of the URL, because the path of a webhook is often a secret.
    fn explain(&self, error: &reqwest::Error) -> String {
        if error.is_timeout() && !error.is_connect() {
            return format!("timed out after {}", humantime::format_duration(self.timeout));
        }
        let advice = match http_error::tls_cause(error) {
            Some(rustls::Error::InvalidCertificate(_)) => {
                "; use a host name that is in the certificate, and pass its CA as --url-ca"
            }
            Some(rustls::Error::InvalidMessage(_)) => "; that port may not use HTTPS",
            _ => "",
        };
        let what = if error.is_connect() { "cannot connect to" } else { "no response from" };
        let origin = self.url.origin().ascii_serialization();
        format!("{what} {origin}: {}{advice}", http_error::root_cause(error))
    }
}

/// How long the service needs a rest after this response.
fn pause(status: u16, headers: &HeaderMap) -> Duration {
    if !UNAVAILABLE.contains(&status) {
        return Duration::ZERO;
    }
    let seconds = headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    Duration::from_secs(seconds.unwrap_or(DEFAULT_PAUSE_SECONDS).min(PAUSE_SECONDS_MAX))
}

/// The start of the body, on one line. The rest is read too, which keeps the connection usable.
async fn excerpt(mut response: Response) -> String {
    let mut start: Vec<u8> = Vec::new();
    while let Ok(Some(chunk)) = response.chunk().await {
        start.extend(chunk.iter().take(EXCERPT_BYTES_MAX - start.len()));
    }
    String::from_utf8_lossy(&start).replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn only_an_unavailable_service_gets_a_pause_and_that_has_a_limit() {
        for (status, retry_after, seconds) in [
            (429, "7", 7),
            (503, "0", 0),
            (503, "86400", 300),
            (503, "Fri, 01 Jan 2027 12:00:00 GMT", 1),
            (502, "", 1),
            (500, "7", 0),
            (200, "7", 0),
        ] {
            let headers = HeaderMap::from_iter([(RETRY_AFTER, retry_after.parse().unwrap())]);
            assert_eq!(pause(status, &headers).as_secs(), seconds, "{status} {retry_after}");
        }
    }

    #[test]
    fn fuzzed_pauses_stay_within_the_limit() {
        fuzz(&["7", "Fri, 01 Jan 2027 12:00:00 GMT"], |input| {
            let value = reqwest::header::HeaderValue::from_bytes(input).ok()?;
            let headers = HeaderMap::from_iter([(RETRY_AFTER, value)]);
            assert!(pause(503, &headers).as_secs() <= PAUSE_SECONDS_MAX);
            Some(())
        });
    }
}
