//! Gives a restored cluster a new CA, and decides who may connect to it.
//!
//! The backup has users and ACLs, but no private key, and the new node does not get the listeners
//! of the old ones. A backup of release 0.3.0 lacks the authorizer's settings too. Where those
//! settings protected the original and the new node lacks them, the metadata protects it instead.

use std::collections::BTreeMap;

use gofka_config::{SecurityProtocol, ServerConfig};
use gofka_core::ids::Uuid;
use gofka_core::security::PlainAccess;
use gofka_core::time::TimestampMs;
use gofka_node::security::trust::certificates::PrivateKey;
use gofka_node::security::trust::keyring::{Credentials, Keyring};
use gofka_node::security::trust::names;
use gofka_raft::image::trust::{Encryption, Installed, NodeTrust, Trust, TrustPolicy};

use super::backups::Candidate;

const NEW_CA: &str = "The new cluster gets a new CA. Passwords stay valid, but TLS clients need \
                      the certificate that gofka cert show --pem prints.";
const CLOSED: &str = "The original's listener or authorizer settings restricted unauthenticated \
                      clients, and the given settings do not. The new cluster refuses such \
                      clients until you run gofka listener open.";
const NEEDS_AUTHORIZER: &str = "the original had an authorizer and an SSL listener. Without the \
                                authorizer, every client with a certificate could read and write \
                                all topics. Give the old nodes' settings with --config";

/// How clients reach a restored cluster that had a CA, users or ACLs.
pub(super) struct Access {
    has_tls_listener: bool,
    enforces_acls: bool,
    plain: PlainAccess,
    /// Whether `plain` is stricter than in the original.
    is_tightened: bool,
}

impl Access {
    /// The access to a node with `config` that restores `candidate`; `None` if it needs no CA. An
    /// error if the metadata cannot make up for the missing settings.
    pub(super) fn of(candidate: &Candidate, config: &ServerConfig) -> Result<Option<Self>, String> {
        let (backup, old) = (&candidate.snapshot.image, &candidate.snapshot.image.trust.policy);
        let had = |protocol: SecurityProtocol| {
            let mut endpoints = backup.brokers.values().flat_map(|broker| &broker.endpoints);
            endpoints.any(|it| it.security_protocol == protocol as i16)
        };
        let lacks_authorizer =
            candidate.snapshot.backup.has_authorizer && config.authorizer.is_none();
        if lacks_authorizer && had(SecurityProtocol::Ssl) {
            return Err(NEEDS_AUTHORIZER.to_owned());
        }
        let has_plaintext =
            config.listeners.iter().any(|it| it.protocol == SecurityProtocol::Plaintext);
        let is_tightened = old.plain != PlainAccess::Closed
            && (lacks_authorizer || (has_plaintext && !had(SecurityProtocol::Plaintext)));
        if !is_tightened && old.signer.is_none() && !backup.has_users() && backup.acls.is_empty() {
            return Ok(None);
        }
        Ok(Some(Self {
            // This also makes ACLs apply to authenticated clients, so it is not set for an original
            // that let them do everything.
            has_tls_listener: old.has_tls_listener || lacks_authorizer,
            enforces_acls: old.enforces_acls,
            plain: if is_tightened { PlainAccess::Closed } else { old.plain },
            is_tightened,
        }))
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
            enforces_acls: self.enforces_acls,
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
