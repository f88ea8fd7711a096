//! Ends the connections that have logged in with a password which has changed, or is gone.
//!
//! Called by `session.rs` after a login. One task follows the metadata, from the first login with
//! SCRAM on. A connection hears of its end as it hears of the broker's stop, so that no request
//! does any work for it.

use std::collections::HashMap;
use std::sync::{Arc, Once};

use gofka_core::sasl::{Proof, ScramUsers, UsedPassword};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::connection_context::ConnectionContext;

/// The connections that have logged in with SCRAM.
pub(super) struct Revocation {
    /// By the id of each: its password, and what ends it.
    watched: Mutex<HashMap<u64, (UsedPassword, CancellationToken)>>,
    following: Once,
}

/// One connection's place there, until it is dropped.
pub(super) struct Watch {
    shared: Arc<ConnectionContext>,
    id: u64,
    /// Cancelled when its password holds no more, or the broker stops.
    pub(super) ending: CancellationToken,
}

impl Revocation {
    pub(super) fn new() -> Self {
        Self { watched: Mutex::default(), following: Once::new() }
    }

    fn end_others_than(&self, users: &ScramUsers) {
        for (password, ending) in self.watched.lock().values() {
            if !password.holds(users) {
                ending.cancel();
            }
        }
    }
}

impl Watch {
    /// Of the connection with this id.
    pub(super) fn new(shared: &Arc<ConnectionContext>, id: u64) -> Self {
        Self { shared: shared.clone(), id, ending: shared.stopping.child_token() }
    }

    /// The connection has logged in with `proof`, and lasts no longer than that.
    pub(super) fn rests_on(&self, proof: Proof) {
        let Proof::Password(password) = proof else { return };
        let Self { shared, id, ending } = self;
        shared.revocation.following.call_once(|| {
            shared.tasks.spawn(follow(shared.clone()));
        });
        let mut watched = shared.revocation.watched.lock();
        // It may have changed since the login began. Later changes find the connection listed.
        if !password.holds(&shared.broker.controller.image().users) {
            ending.cancel();
        }
        watched.insert(*id, (password, ending.clone()));
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.shared.revocation.watched.lock().remove(&self.id);
    }
}

/// Looks at the connections whenever users have changed, until the broker stops.
async fn follow(shared: Arc<ConnectionContext>) {
    let mut images = shared.broker.controller.subscribe();
    let mut known = Arc::default();
    loop {
        let users = images.borrow_and_update().users.clone();
        if !Arc::ptr_eq(&users, &known) {
            shared.revocation.end_others_than(&users);
            known = users;
        }
        if !matches!(shared.stopping.run_until_cancelled(images.changed()).await, Some(Ok(()))) {
            return;
        }
    }
}
