//! Keeps this node's keys and certificates in line with the metadata, and does its work for the
//! cluster: a voter stores the CA key and signs, and the leader advances the cluster by one step.
//!
//! One task on every member, joined by [`TrustKeeper::stop`]. Each round does what is missing, so
//! that a round may fail at any point. Without a CA it does nothing.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use gofka_config::ServerConfig;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::NodeId;
use gofka_core::security::EXPOSED_CA_KEY;
use gofka_node::clock::Clock;
use gofka_node::log;
use gofka_node::security::trust::certificates::{PrivateKey, RENEW_AHEAD_MS};
use gofka_node::security::trust::keyring::{Credentials, Keyring};
use gofka_node::security::trust::names;
use gofka_node::security::trust::server_certificate::ServerCertificate;
use gofka_node::tasks::{Tasks, blocking};
use gofka_raft::image::trust::{CertificateAuthority, Encryption, Fingerprint, Installed, Trust};
use gofka_raft::{Controller, MetadataImage, TrustChange};
use tokio_util::sync::CancellationToken;

use super::internal::Calls;

/// Operators set the level of these lines with the logger `gofka_server.security`.
const TARGET: &str = "gofka_server::security::trust::keeper";
/// The interval between rounds without metadata changes, since certificates and tokens expire. It
/// is short, because the wall clock may jump.
const ROUND_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after a failed round.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// The time that all members have to apply a change.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(20);

/// The handle to the task, used by commands. Cheap to clone.
#[derive(Clone, Debug)]
pub struct TrustKeeper(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    controller: Controller,
    calls: Calls,
    certificate: ServerCertificate,
    config: Arc<ServerConfig>,
    clock: Clock,
    /// Looked up once there is a CA.
    names: OnceLock<Vec<String>>,
    stop: CancellationToken,
    tasks: Tasks,
}

impl TrustKeeper {
    /// Begins to follow the metadata, for the keyring that `calls` use and for `certificate`.
    pub fn start(
        controller: Controller,
        calls: Calls,
        certificate: ServerCertificate,
        config: Arc<ServerConfig>,
        clock: Clock,
    ) -> Self {
        let (stop, tasks, names) = (CancellationToken::new(), Tasks::new(), OnceLock::new());
        tasks.spawn(certificate.clone().follow(clock, stop.clone()));
        let shared =
            Arc::new(Shared { controller, calls, certificate, config, clock, names, stop, tasks });
        shared.tasks.spawn(shared.stop.clone().run_until_cancelled_owned(shared.clone().run()));
        Self(shared)
    }

    /// Ends the tasks.
    pub async fn stop(&self) {
        self.0.stop.cancel();
        self.0.tasks.close();
        self.0.tasks.wait().await;
    }

    /// This node's keys and certificates.
    pub fn keyring(&self) -> &Keyring {
        self.0.keyring()
    }

    /// The certificate that this node presents to users and browsers.
    pub fn certificate(&self) -> &ServerCertificate {
        &self.0.certificate
    }

    /// Returns once members use only TLS with each other. Creates the CA if there is none.
    pub async fn encrypt(&self) -> Result<(), ApiError> {
        if self.0.controller.image().trust.policy.signer.is_none() {
            self.make_authority(TrustChange::Found).await?;
        }
        let is_done = |installed: &Installed| installed.encryption == Encryption::Required;
        if self.0.controller.image().trust.is_encrypted() {
            return Ok(());
        }
        self.all_install("switched to TLS between nodes", is_done).await
    }

    /// Like `encrypt`, before a user, an ACL or a token is stored. If anybody could join, an
    /// operator has to request the CA, because the members at that time stay members.
    pub async fn encrypt_for_users(&self) -> Result<(), ApiError> {
        let controller = &self.0.controller;
        if controller.image().trust.policy.signer.is_none() {
            let open = controller.open_members().await;
            if !open.is_empty() {
                let text = format!(
                    "users and ACLs cannot be created while anyone who can reach raft.addr can \
                     join the cluster ({}): check that gofka cluster status lists only your \
                     nodes, then run gofka cert renew to block all other nodes",
                    listed(open)
                );
                return Err(ApiError::new(ErrorCode::PolicyViolation, text));
            }
        }
        self.encrypt().await
    }

    /// Like `encrypt`, for a node that may not serve clients before, because of `setting`. Waits
    /// for the other members without a timeout, and logs why.
    pub async fn insist_on_tls(&self, setting: &str) {
        let mut logged = None;
        while self.keyring().encryption() != Encryption::Required {
            let problem = self.encrypt().await.err().and_then(|error| error.message);
            if let Some(why) = problem.as_ref().filter(|_| problem != logged) {
                log::warn!(
                    target: TARGET,
                    "because of {setting}, this node accepts no clients until the nodes use TLS \
                     with each other; {why}"
                );
            }
            logged = problem;
            if self.keyring().encryption() != Encryption::Required {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Creates a CA, stores its key on this node, and proposes it with `change`.
    pub async fn make_authority(
        &self,
        change: fn(CertificateAuthority) -> TrustChange,
    ) -> Result<(), ApiError> {
        let key = PrivateKey::generate();
        let authority = key.authority(self.0.clock.now().wall);
        let made = authority.fingerprint.clone();
        let kept = made.clone();
        self.0.write(|keyring| keyring.keep_authority_key(kept, key)).await.map_err(failed)?;
        let changed = self.0.controller.change_trust(change(authority)).await;
        let image = self.0.controller.image();
        let is_taken = image.trust.policy.authorities().any(|it| it.fingerprint == made);
        // After a timeout, the change may still be committed.
        let is_decided = !changed.as_ref().is_err_and(|it| it.code == ErrorCode::RequestTimedOut);
        if is_decided && !is_taken {
            self.0
                .write(move |keyring| keyring.delete_authority_key(&made))
                .await
                .map_err(failed)?;
        }
        changed
    }

    /// Waits until `has` is true for what each member has installed. An error names the members
    /// that do not `act` yet.
    pub async fn all_install(
        &self,
        act: &str,
        has: impl Fn(&Installed) -> bool,
    ) -> Result<(), ApiError> {
        self.wait_for_nodes(act, |image| {
            let members = self.0.controller.directories().into_iter();
            let late = members.filter(|(_, directory)| !image.trust.all_have([*directory], &has));
            late.map(|(node, _)| node).collect()
        })
        .await
    }

    /// Waits until no node is `late`. An error names the nodes that do not `act` yet.
    pub async fn wait_for_nodes(
        &self,
        act: &str,
        late: impl Fn(&MetadataImage) -> Vec<NodeId>,
    ) -> Result<(), ApiError> {
        let mut images = self.0.controller.subscribe();
        let done = async { drop(images.wait_for(|image| late(image).is_empty()).await) };
        // Ignore the timeout: what matters is which nodes are late afterwards.
        let _ = tokio::time::timeout(MEMBERS_TIMEOUT, done).await;
        let late = late(&self.0.controller.image());
        if late.is_empty() {
            return Ok(());
        }
        let text = format!(
            "not all nodes have {act} yet (waiting for {}): start them if they are stopped, or \
             check their logs for the reason",
            listed(late)
        );
        Err(ApiError::new(ErrorCode::RequestTimedOut, text))
    }
}

fn listed(nodes: impl IntoIterator<Item = NodeId>) -> String {
    nodes.into_iter().map(|node| format!("node {node}")).collect::<Vec<_>>().join(", ")
}

fn failed(why: String) -> ApiError {
    ApiError::new(ErrorCode::KafkaStorageError, why)
}

impl Shared {
    fn keyring(&self) -> &Keyring {
        self.calls.keyring()
    }

    async fn write<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Keyring) -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        let keyring = self.keyring().clone();
        blocking(move || work(&keyring)).await
    }

    async fn run(self: Arc<Self>) {
        let mut images = self.controller.subscribe();
        let (mut logged, mut was_exposed) = (None, false);
        loop {
            let trust = images.borrow_and_update().trust.clone();
            let is_exposed = trust.policy.authorities().any(|it| trust.policy.is_key_exposed(it));
            if is_exposed && !was_exposed {
                log::warn!(target: TARGET, "{EXPOSED_CA_KEY}");
            }
            was_exposed = is_exposed;
            let mut pause = Duration::MAX;
            if trust.policy.signer.is_some() {
                pause = ROUND_INTERVAL;
                let problem = self.round(&trust).await.err();
                if let Some(why) = problem.as_ref().filter(|_| problem != logged) {
                    log::warn!(
                        target: TARGET,
                        "the certificates are not up to date yet: {why}"
                    );
                }
                if !self.controller.review_trust().await || problem.is_some() {
                    pause = RETRY_PAUSE;
                }
                logged = problem;
            }
            if let Ok(Err(_)) = tokio::time::timeout(pause, images.changed()).await {
                return;
            }
        }
    }

    async fn round(&self, trust: &Trust) -> Result<(), String> {
        let key = match self.keyring().key() {
            Some(key) => key,
            None => self.write(Keyring::make_key).await?,
        };
        self.install(trust, &key).await?;
        let shared = self.share_authority_keys(trust).await;
        self.report(trust, &key).await?;
        self.sign(trust).await.and(shared)
    }

    /// Installs this node's newest certificate and the policy.
    async fn install(&self, trust: &Trust, key: &PrivateKey) -> Result<(), String> {
        let own = trust.nodes.get(&key.fingerprint()).and_then(|own| own.certificate.clone());
        let Some(wanted) = own.map(|own| Credentials::new(own, &trust.policy)) else {
            return Ok(());
        };
        let before = self.keyring().tls();
        let before = before.as_ref().map(|tls| &tls.credentials);
        if before == Some(&wanted) {
            return Ok(());
        }
        let is_new = before.is_none_or(|before| before.certificate != wanted.certificate);
        let names = wanted.certificate.names.join(", ");
        self.write(|keyring| keyring.install(wanted)).await?;
        if is_new {
            log::info!(target: TARGET, "installed a new certificate on this node for {names}");
        }
        Ok(())
    }

    /// A voter fetches the CA keys. Any other node deletes them once a voter has them.
    async fn share_authority_keys(&self, trust: &Trust) -> Result<(), String> {
        let (voters, own) = (self.controller.voters(), self.controller.node());
        let members = self.controller.directories();
        let keepers = |authority: &Fingerprint| -> Vec<NodeId> {
            let has = |installed: &Installed| installed.keeps.contains(authority);
            let others = members.iter().filter(|(node, _)| **node != own);
            others.filter(|(_, id)| trust.all_have([**id], has)).map(|(node, _)| *node).collect()
        };
        let (votes, kept) = (voters.contains(&own), self.keyring().authority_keys());
        for authority in kept.keys() {
            let is_safe = || keepers(authority).iter().any(|node| voters.contains(node));
            if trust.policy.revoked.contains(authority) || (!votes && is_safe()) {
                let authority = authority.clone();
                self.write(move |keyring| keyring.delete_authority_key(&authority)).await?;
            }
        }
        if !votes || !trust.is_encrypted() {
            return Ok(());
        }
        let signing = trust.policy.signer.iter().chain(&trust.policy.next);
        for authority in signing.map(|it| &it.fingerprint).filter(|it| !kept.contains_key(*it)) {
            self.fetch_authority_key(authority, keepers(authority)).await?;
        }
        Ok(())
    }

    /// If no member has the key, `gofka cert show` reports that.
    async fn fetch_authority_key(
        &self,
        authority: &Fingerprint,
        keepers: Vec<NodeId>,
    ) -> Result<(), String> {
        let mut fetched = Ok(());
        for address in keepers.into_iter().filter_map(|node| self.controller.address_of(node)) {
            match self.calls.authority_key(&address, authority).await {
                Ok(key) => {
                    let authority = authority.clone();
                    return self.write(|keyring| keyring.keep_authority_key(authority, key)).await;
                }
                Err(why) => {
                    fetched = Err(format!("could not get the CA key from {address}: {why}"));
                }
            }
        }
        fetched
    }

    /// Reports what this node's certificate must contain, and what the node has installed.
    async fn report(&self, trust: &Trust, key: &PrivateKey) -> Result<(), String> {
        let directory = self.controller.directories()[&self.controller.node()];
        let names = self.names.get_or_init(|| names::of_node(&self.config));
        let subject = key.subject(directory, names.clone());
        let (tls, kept) = (self.keyring().tls(), self.keyring().authority_keys());
        let credentials = tls.as_ref().map(|tls| &tls.credentials);
        let those = |has: &dyn Fn(&CertificateAuthority) -> bool| -> BTreeSet<Fingerprint> {
            trust
                .policy
                .authorities()
                .filter(|it| has(it))
                .map(|it| it.fingerprint.clone())
                .collect()
        };
        let installed = Installed {
            encryption: self.keyring().encryption(),
            shows: credentials
                .map(|own| (own.certificate.authority.clone(), own.certificate.generation)),
            trusts: those(&|it| {
                credentials.is_some_and(|own| own.authorities.contains(&it.certificate))
            }),
            keeps: those(&|it| kept.contains_key(&it.fingerprint)),
        };
        let key = key.fingerprint();
        let told = trust.nodes.get(&key);
        if told.is_some_and(|told| told.subject == subject && told.installed == installed) {
            return Ok(());
        }
        self.propose(TrustChange::Report { key, subject, installed }).await
    }

    /// If this node has the CA key, signs for each node that needs a new certificate.
    async fn sign(&self, trust: &Trust) -> Result<(), String> {
        let Some(signer) = trust.policy.signer.as_ref().map(|it| &it.fingerprint) else {
            return Ok(());
        };
        let Some(signing) = self.keyring().authority_keys().remove(signer) else { return Ok(()) };
        let (now, generation) = (self.clock.now().wall, trust.policy.generation);
        for (key, node) in &trust.nodes {
            let is_right = node.certificate.as_ref().is_some_and(|own| {
                (&own.authority, &own.names, own.generation)
                    == (signer, &node.subject.names, generation)
                    && own.ends.0 - now.0 > RENEW_AHEAD_MS
            });
            if !is_right {
                let certificate = signing.certify(signer, &node.subject, generation, now)?;
                self.propose(TrustChange::Certify { key: key.clone(), certificate }).await?;
            }
        }
        Ok(())
    }

    async fn propose(&self, change: TrustChange) -> Result<(), String> {
        self.controller.change_trust(change).await.map_err(|error| error.to_string())
    }
}
