//! Tells the user of a command that is stuck that the controller quorum has no leader.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use gofka_admin::ConnectionSettings;
use gofka_admin::cluster_status::{LOST, is_quorum_lost};

use crate::say;

/// Set while the brokers are asked, and for good once the loss is reported.
static IS_BUSY: AtomicBool = AtomicBool::new(false);

/// Asks the brokers in the background, because they may respond slowly.
pub(crate) fn report(access: &ConnectionSettings) {
    if IS_BUSY.swap(true, Relaxed) {
        return;
    }
    let access = access.clone();
    // Ends with the process.
    std::thread::spawn(move || {
        if access.connect().is_ok_and(|mut client| is_quorum_lost(&mut client)) {
            say(&format!("gofka: still trying, but {LOST}"));
        } else {
            IS_BUSY.store(false, Relaxed);
        }
    });
}
