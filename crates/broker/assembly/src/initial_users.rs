//! Creates the SCRAM users that Kafka's image would have written when it formatted the directory.
//!
//! Called by `metadata.rs`, before the node accepts clients. As in Kafka, this happens once in the
//! life of a cluster, so a restart neither resets a password nor restores a deleted user.

use std::collections::BTreeSet;
use std::time::Duration;

use gofka_auth::sasl::{ScramCredential, ScramMechanism};
use gofka_cluster::trust_keeper::TrustKeeper;
use gofka_config::{BITNAMI_DEFAULT, InitialUser};
use gofka_core::error::ApiError;
use gofka_node::log;
use gofka_raft::{Controller, MetadataImage, UserChange};

/// Before the controller is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(300);

/// Waits for the other nodes without a timeout, and logs why.
pub(super) async fn create(users: &[InitialUser], controller: &Controller, trust: &TrustKeeper) {
    let mut logged = None;
    while !users.is_empty() && controller.image().users.is_empty() {
        match try_to_create(users, controller, trust).await {
            Ok(()) => return warn_about_default_password(&controller.image()),
            Err(error) if logged.as_ref() == Some(&error) => {}
            Err(error) => {
                let why = logged.insert(error);
                log::warn!("this node accepts no clients until it has created its users: {why}");
            }
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    let image = controller.image();
    let missing = users.iter().filter(|user| !image.users.contains_key(&user.name));
    let missing: BTreeSet<&str> = missing.map(|user| user.name.as_str()).collect();
    if !missing.is_empty() {
        log::warn!(
            "these SCRAM users do not exist, and are not created because the cluster has had users \
             before: {missing:?}. Create them with gofka user add"
        );
    }
    if !users.is_empty() {
        warn_about_default_password(&image);
    }
}

/// Other variables at a later start do not change a stored password.
fn warn_about_default_password(image: &MetadataImage) {
    let (name, password) = BITNAMI_DEFAULT;
    let is_default = |(mechanism, stored): (&ScramMechanism, &ScramCredential)| {
        let salted = mechanism.salted(password, &stored.salt, stored.iterations);
        *stored == ScramCredential::new(*mechanism, &salted, stored.salt.clone(), stored.iterations)
    };
    if image.users.get(name).is_some_and(|credentials| credentials.iter().any(is_default)) {
        log::warn!(
            "the SCRAM user {name} was created with the password of Bitnami's image, which \
             everyone knows. No variable changes it later. Run: gofka user passwd {name}"
        );
    }
}

async fn try_to_create(
    users: &[InitialUser],
    controller: &Controller,
    trust: &TrustKeeper,
) -> Result<(), ApiError> {
    trust.encrypt_for_users().await?;
    // Another node may have created them in the meantime.
    controller.refresh().await?;
    if !controller.image().users.is_empty() {
        return Ok(());
    }
    let change = |user: &InitialUser| UserChange {
        user: user.name.clone(),
        mechanism: user.mechanism,
        credential: Some(user.credential.clone()),
    };
    let results = controller.alter_users(users.iter().map(change).collect()).await;
    results.into_iter().collect::<Result<(), _>>()?;
    let names: BTreeSet<&str> = users.iter().map(|user| user.name.as_str()).collect();
    log::info!("created the SCRAM users {names:?}");
    Ok(())
}
