//! Closes the connections that authenticated with a password that was changed or deleted, or with a
//! delegation token that was deleted or now expires earlier.
//!
//! Called by `reauthentication.rs` after an authentication. One task follows the metadata, from the
//! first SCRAM authentication on. Connections are cancelled in the same way as on shutdown, so
//! revocation adds no work to requests.

use std::collections::HashMap;
use std::sync::{Arc, Once};

use gofka_auth::sasl::Proof;
use gofka_raft::MetadataImage;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::connection_context::ConnectionContext;

/// The connections that have authenticated with SCRAM.
pub(crate) struct Revocation {
    /// By connection id: the credential that it presented, and the token that closes it.
    watched: Mutex<HashMap<u64, (Proof, CancellationToken)>>,
    following: Once,
}

/// One connection's registration, removed on drop.
pub(crate) struct Watch {
    shared: Arc<ConnectionContext>,
    id: u64,
    /// Cancelled when the connection's credential is no longer valid, or the broker stops.
    pub(crate) ending: CancellationToken,
}

impl Revocation {
    pub(crate) fn new() -> Self {
        Self { watched: Mutex::default(), following: Once::new() }
    }

    fn end_revoked(&self, image: &MetadataImage) {
        for (proof, ending) in self.watched.lock().values() {
            if !proof.holds(&image.users, &image.tokens) {
                ending.cancel();
            }
        }
    }
}

impl Watch {
    /// A watch for the connection with this id.
    pub(crate) fn new(shared: &Arc<ConnectionContext>, id: u64) -> Self {
        Self { shared: shared.clone(), id, ending: shared.stopping.child_token() }
    }

    /// Records that the connection authenticated with `proof`, and must close if that is revoked.
    pub(crate) fn rests_on(&self, proof: Proof) {
        if !proof.is_revocable() {
            return;
        }
        let Self { shared, id, ending } = self;
        shared.revocation.following.call_once(|| {
            shared.tasks.spawn(follow(shared.clone()));
        });
        let mut watched = shared.revocation.watched.lock();
        // The credential may have changed during authentication. Later changes find this entry.
        let image = shared.broker.controller.image();
        if !proof.holds(&image.users, &image.tokens) {
            ending.cancel();
        }
        watched.insert(*id, (proof, ending.clone()));
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.shared.revocation.watched.lock().remove(&self.id);
    }
}

/// Checks the connections whenever users or tokens change, until the broker stops.
async fn follow(shared: Arc<ConnectionContext>) {
    let mut images = shared.broker.controller.subscribe();
    let (mut users, mut tokens) = (Arc::default(), Arc::default());
    loop {
        let image = images.borrow_and_update().clone();
        if !Arc::ptr_eq(&image.users, &users) || !Arc::ptr_eq(&image.tokens, &tokens) {
            shared.revocation.end_revoked(&image);
            (users, tokens) = (image.users.clone(), image.tokens.clone());
        }
        drop(image);
        if !matches!(shared.stopping.run_until_cancelled(images.changed()).await, Some(Ok(()))) {
            return;
        }
    }
}
