//! Kerberos (GSSAPI) authentication, in a build with the feature `gssapi`.
//!
//! Called by `net/sasl_exchange.rs`. `gofka-auth` has the message sequence, and `library.rs` the
//! keys. The library reads the keytab and writes its replay cache for each ticket, so it is called
//! on blocking threads. It does not contact a KDC.

mod library;

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_auth::sasl::{Negotiation, Refusal, Step, TicketRules};
use gofka_config::{KerberosSettings, ServerConfig};
use gofka_core::containment::contain;
use library::{Context, Keys};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

/// Blocking threads that unauthenticated clients can occupy per listener. Disk IO needs the rest.
const THREADS_MAX: usize = 4;

/// Accepts the Kerberos tickets of one listener.
#[derive(Debug)]
pub struct Acceptor {
    keys: Keys,
    rules: Arc<TicketRules>,
    threads: Arc<Semaphore>,
}

/// The state of one client's authentication. A context is for one thread at a time.
#[derive(Default)]
pub struct Progress(Mutex<Option<Box<Negotiation<Context>>>>);

impl Acceptor {
    /// One for each GSSAPI listener, by listener name. Fails if a keytab has no key.
    pub fn all(config: &ServerConfig) -> Result<BTreeMap<String, Arc<Self>>, String> {
        let one = |(name, settings): (&String, _)| Ok((name.clone(), Self::new(settings)?.into()));
        config.kerberos.iter().map(one).collect()
    }

    fn new(settings: &KerberosSettings) -> Result<Self, String> {
        let KerberosSettings { setting, principal, keytab, service, short_names } = settings;
        let keys = Keys::new(principal, keytab).map_err(|why| {
            let keytab = keytab.display();
            format!(
                "{setting}: no key for {principal} was found in {keytab} ({why}). Check that klist \
                 -k {keytab} lists the key when run as the system user of this node"
            )
        })?;
        // A node that only accepts tickets needs no krb5.conf.
        let own_realm = || principal.split_once('@').map(|(_, realm)| realm.to_owned());
        let default_realm = library::default_realm().or_else(own_realm).unwrap_or_default();
        let (service, short_names) = (service.clone(), short_names.clone());
        let rules = Arc::new(TicketRules { service, default_realm, short_names });
        Ok(Self { keys, rules, threads: Arc::new(Semaphore::new(THREADS_MAX)) })
    }

    /// Processes a client's message and returns the next step.
    pub async fn take(&self, progress: &mut Progress, received: &[u8]) -> Result<Step, Refusal> {
        let thread = self.threads.clone().acquire_owned().await.expect("it is never closed");
        let begin = || Box::new(Negotiation::new(self.keys.context(), self.rules.clone()));
        let (mut negotiation, received) =
            (progress.0.get_mut().take().unwrap_or_else(begin), received.to_vec());
        let taken = tokio::task::spawn_blocking(move || {
            // The permit is kept here, because the call continues if the client disconnects.
            let _thread = thread;
            let step = contain(|| negotiation.take(&received));
            (negotiation, step)
        });
        let (negotiation, step) = taken.await.map_err(|_| Refusal::out_of_turn())?;
        *progress.0.get_mut() = Some(negotiation);
        step
    }
}
