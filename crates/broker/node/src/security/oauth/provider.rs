//! The token provider of a listener: one task refreshes its signing keys, and tokens are validated
//! against them.
//!
//! Created by `broker/start.rs`; `net/connection_context.rs` starts the task. A token with an
//! unknown key triggers a refresh and waits for it, but such refreshes happen at most once per
//! [`FETCH_GAP`]. While keys cannot be fetched, the previous ones stay in use.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use gofka_auth::sasl::Bearer;
use gofka_config::{KeySource, OAuthSettings, ServerConfig};
use gofka_core::secrets::shown_path;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::keys::KeySet;
use super::{fetch, token};
use crate::clock::Clock;
use crate::log;

/// The minimum interval between fetches once keys are loaded. Files are read at this interval.
const FETCH_GAP: Duration = Duration::from_secs(2);
/// The timeout of one fetch, and of an authentication that waits for one.
const FETCH_LIMIT: Duration = Duration::from_secs(10);
/// The minimum backoff after a failure, regardless of the settings.
const BACKOFF_MIN: Duration = Duration::from_millis(10);

/// The signing keys of one listener, and the claims that it requires.
pub struct Provider {
    settings: OAuthSettings,
    known: watch::Sender<Known>,
    /// A token has named a key that is not known.
    wanted: Notify,
}

#[derive(Default)]
struct Known {
    keys: Arc<KeySet>,
    /// Why the last fetch has failed.
    problem: Option<String>,
    /// How many fetches have begun, and ended.
    begun: u64,
    ended: u64,
}

impl Provider {
    /// The providers of all OAUTHBEARER listeners, by listener name.
    pub fn all(config: &ServerConfig) -> Result<BTreeMap<String, Arc<Self>>, String> {
        let mut all = BTreeMap::new();
        for (name, settings) in &config.oauth {
            all.insert(name.clone(), Arc::new(Self::new(settings.clone())?));
        }
        Ok(all)
    }

    /// Reads the files that `settings` name. A key server may start later than the broker.
    pub(super) fn new(settings: OAuthSettings) -> Result<Self, String> {
        let mut known = Known::default();
        match &settings.keys {
            KeySource::File(path) => {
                let keys = fetch::file(path).and_then(|json| KeySet::parse(&json));
                known.keys = Arc::new(keys.map_err(|why| {
                    format!(
                        "sasl.oauthbearer.jwks.endpoint.url refers to {}: {why}",
                        shown_path(path)
                    )
                })?);
            }
            KeySource::Web(url) if url.scheme() == "https" => {
                fetch::client(url, &settings.tls)?;
            }
            KeySource::Web(_) => log::warn!(
                "sasl.oauthbearer.jwks.endpoint.url does not use HTTPS. Anyone who can modify the \
                 responses from that URL can authenticate as any user"
            ),
        }
        Ok(Self { settings, known: watch::Sender::new(known), wanted: Notify::new() })
    }

    /// Validates `token` with the keys that are known now.
    pub fn check(&self, token: &str, clock: Clock) -> Result<Bearer, token::Invalid> {
        let keys = self.known.borrow().keys.clone();
        token::check(token, &keys, &self.settings.claims, clock.now().wall)
    }

    /// Validates `token`. Returns its subject, or the reason for the rejection, for the log.
    pub async fn judge(&self, token: &str, clock: Clock) -> Result<Bearer, String> {
        let check = || self.check(token, clock);
        let mut checked = check();
        if checked.as_ref().is_err_and(|invalid| invalid.lacks_key) {
            let mut known = self.known.subscribe();
            // A running fetch may have started before the key existed; then wait for the next one.
            let awaited = {
                let known = known.borrow();
                [known.ended, known.begun]
            };
            self.wanted.notify_one();
            for fetches in awaited {
                let fetched = async { known.wait_for(|it| it.ended > fetches).await.is_ok() };
                let is_in_time = timeout(FETCH_LIMIT, fetched).await.is_ok();
                checked = check();
                if checked.is_ok() || !is_in_time {
                    break;
                }
            }
        }
        checked.map_err(|invalid| match &self.known.borrow().problem {
            Some(problem) if invalid.lacks_key => {
                format!("{}, and the key set cannot be fetched: {problem}", invalid.why)
            }
            _ => invalid.why,
        })
    }

    /// Keeps the keys up to date, until it is dropped.
    pub async fn follow(&self) {
        let [first, longest] = self.settings.backoff.map(|pause| pause.max(BACKOFF_MIN));
        let refresh = match self.settings.keys {
            KeySource::File(_) => FETCH_GAP,
            KeySource::Web(_) => self.settings.refresh.max(FETCH_GAP),
        };
        let mut backoff = first.min(longest);
        loop {
            let pause = if self.renew().await {
                backoff = first.min(longest);
                refresh
            } else {
                let next = backoff.saturating_mul(2).min(longest);
                std::mem::replace(&mut backoff, next)
            };
            let wanted = async {
                sleep(FETCH_GAP).await;
                self.wanted.notified().await;
            };
            // The pause is over, or a token cuts it short.
            let _ = timeout(pause, wanted).await;
        }
    }

    /// Fetches the keys and logs what has changed. Returns whether the fetch succeeded.
    async fn renew(&self) -> bool {
        self.known.send_modify(|known| known.begun += 1);
        let fetched = timeout(FETCH_LIMIT, self.fetch()).await;
        let fetched = fetched.unwrap_or_else(|_| Err("the request timed out".to_owned()));
        let has_got = fetched.is_ok();
        self.known.send_modify(|known| {
            known.ended += 1;
            match fetched {
                Ok(keys) => {
                    let ids = keys.ids();
                    if known.problem.take().is_some() || ids != known.keys.ids() {
                        log::info!(from = ?self, ?ids, "loaded these OAuth signing keys");
                    }
                    known.keys = Arc::new(keys);
                }
                Err(why) if known.problem.as_ref() == Some(&why) => {}
                Err(why) => {
                    let kept = known.keys.0.len();
                    log::warn!(from = ?self, kept, "cannot fetch the OAuth key set: {why}");
                    known.problem = Some(why);
                }
            }
        });
        has_got
    }

    async fn fetch(&self) -> Result<KeySet, String> {
        let json = match &self.settings.keys {
            KeySource::File(path) => {
                let path = path.clone();
                let read = tokio::task::spawn_blocking(move || fetch::file(&path)).await;
                read.map_err(|error| error.to_string())??
            }
            KeySource::Web(url) => {
                // A new client for each fetch picks up a renewed key store or trust store.
                let (target, tls) = (url.clone(), self.settings.tls.clone());
                let made = tokio::task::spawn_blocking(move || fetch::client(&target, &tls)).await;
                fetch::get(&made.map_err(|error| error.to_string())??, url).await?
            }
        };
        KeySet::parse(&json)
    }
}

/// Prints the location of the keys without the query, which may contain a secret.
impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.settings.keys {
            KeySource::File(path) => write!(f, "{}", path.display()),
            KeySource::Web(url) => {
                write!(f, "{}{}", url.host_str().unwrap_or_default(), url.path())
            }
        }
    }
}
