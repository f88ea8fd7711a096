//! Gives a restored cluster a new CA, and decides who may connect to it.
//!
//! The backup has users and ACLs, but no private key, and none of the listener or authorizer
//! settings with which the old nodes were started. Where those settings protected the original and
//! the new node lacks them, the metadata protects it instead.

use std::collections::BTreeMap;

use gofka_core::ids::Uuid;
use gofka_core::security::PlainAccess;
use gofka_core::time::TimestampMs;
use gofka_raft::MetadataImage;
use gofka_raft::image::trust::{Encryption, Installed, NodeTrust, Trust, TrustPolicy};

use crate::config::{SecurityProtocol, ServerConfig};
use crate::security::trust::certificates::PrivateKey;
use crate::security::trust::keyring::{Credentials, Keyring};
use crate::security::trust::names;

const NEW_CA: &str = "The new cluster gets a new CA. Passwords stay valid, but TLS clients need \
                      the certificate that gofka cert show --pem prints.";
const CLOSED: &str = "The original's listener or authorizer settings restricted unauthenticated \
                      clients, and the given settings do not. The new cluster refuses such \
                      clients until you run gofka listener open.";

/// How clients reach a restored cluster that had a CA, users or ACLs.
pub(super) struct Access {
    has_tls_listener: bool,
    plain: PlainAccess,
    /// Whether `plain` is stricter than in the original.
    is_tightened: bool,
}

impl Access {
    /// The access to a node with `config` that restores `backup`; `None` if it needs no CA.
    pub(super) fn of(backup: &MetadataImage, config: &ServerConfig) -> Option<Self> {
        let old = &backup.trust.policy;
        if old.signer.is_none() && !backup.has_users() && backup.acls.is_empty() {
            return None;
        }
        // Without the built-in listener, only an authorizer lets a cluster have ACLs.
        let had_authorizer = !backup.acls.is_empty() && !old.has_tls_listener;
        let lacks_authorizer = had_authorizer && config.authorizer.is_none();
        let mut endpoints = backup.brokers.values().flat_map(|broker| &broker.endpoints);
        let had_plaintext =
            endpoints.any(|it| it.security_protocol == SecurityProtocol::Plaintext as i16);
        let has_plaintext =
            config.listeners.iter().any(|it| it.protocol == SecurityProtocol::Plaintext);
        let is_tightened = old.plain != PlainAccess::Closed
            && (lacks_authorizer || (has_plaintext && !had_plaintext));
        let lacks_listener = backup.has_users() && !config.has_authenticating_listener();
        Some(Self {
            // This also makes ACLs apply to authenticated clients.
            has_tls_listener: old.has_tls_listener || lacks_listener || lacks_authorizer,
            plain: if is_tightened { PlainAccess::Closed } else { old.plain },
            is_tightened,
        })
    }

    /// What the user has to know.
    pub(super) fn notes(&self) -> impl Iterator<Item = String> + use<> {
        std::iter::once(NEW_CA).chain(self.is_tightened.then_some(CLOSED)).map(str::to_owned)
    }

    /// Creates the CA and the certificate of the node with this `directory`, and stores their keys.
    /// The node then requires TLS from other nodes from its first moment on.
    pub(super) fn create_trust(
        &self,
        config: &ServerConfig,
        directory: Uuid,
        now: TimestampMs,
    ) -> Result<Trust, String> {
        let keyring = Keyring::open(&config.raft_dir, false)?;
        let (node_key, signing_key) = (keyring.make_key()?, PrivateKey::generate());
        let signer = signing_key.authority(now);
        let subject = node_key.subject(directory, names::of_node(config));
        let certificate = signing_key.certify(&signer.fingerprint, &subject, 0, now)?;
        keyring.keep_authority_key(signer.fingerprint.clone(), signing_key)?;
        let encryption = Encryption::Required;
        let policy = TrustPolicy {
            signer: Some(signer),
            encryption,
            has_tls_listener: self.has_tls_listener,
            plain: self.plain,
            ..TrustPolicy::default()
        };
        keyring.install(Credentials::new(certificate.clone(), &policy))?;
        // The node reports the rest when it starts.
        let installed = Installed { encryption, ..Installed::default() };
        let node = NodeTrust { subject, certificate: Some(certificate), joins_by: None, installed };
        Ok(Trust { policy, nodes: BTreeMap::from([(node_key.fingerprint(), node)]) })
    }
}
