//! Registers this broker with the controller: its endpoints, its features, and the data that
//! remains from its previous run.

use std::time::Duration;

use gofka_config::ServerConfig;
use gofka_core::config::broker_setting;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{Offset, PartitionIndex, TopicId, Uuid};
use gofka_core::security::PlainAccess;
use gofka_node::log;
use gofka_node::security::policy::{of_cluster, of_node};
use gofka_raft::{
    AGREED_SETTINGS, BACKUP_FEATURE, BrokerEpoch, BrokerRegistration, ConfigResource, Controller,
    Endpoint, FeatureRange, GROUP_FEATURE, METADATA_VERSION_MAX, MIRROR_FEATURE, MIRROR_LEVEL_MAX,
    MetadataImage, RECOVERY_FEATURE, RECOVERY_LEVEL_MAX, SHARE_FEATURE, STREAMS_FEATURE,
    TIERING_FEATURE, began_to_sync,
};
use gofka_storage::LogDirs;

use super::{RunError, missing_dirs};
use crate::endpoint_names::is_of_tls_listener;

const RETRY_PAUSE: Duration = Duration::from_millis(300);

/// A broker that registers with this feature serves the tunnels of the REST API. The feature is
/// never finalized, because nothing on disk depends on it.
pub const REST_FEATURE: &str = "gofka.rest.version";

/// The feature levels that this broker supports. It also registers with these levels.
pub const SUPPORTED_FEATURES: &[(&str, FeatureRange)] = &[
    ("eligible.leader.replicas.version", FeatureRange { min: 0, max: 1 }),
    (GROUP_FEATURE, FeatureRange { min: 0, max: 1 }),
    ("kraft.version", FeatureRange { min: 0, max: 1 }),
    ("metadata.version", FeatureRange { min: 7, max: METADATA_VERSION_MAX }),
    (SHARE_FEATURE, FeatureRange { min: 0, max: 2 }),
    (STREAMS_FEATURE, FeatureRange { min: 0, max: 1 }),
    ("transaction.version", FeatureRange { min: 0, max: 2 }),
];

/// Registers this broker, and tells a person where its settings do not fit the cluster's.
pub(super) async fn register(
    config: &ServerConfig,
    controller: &Controller,
    dirs: &LogDirs,
    mut endpoints: Vec<Endpoint>,
) -> Result<BrokerEpoch, RunError> {
    // The listener for users opens a moment later, and nearly always where it was.
    let before = controller.image().brokers.get(&controller.node()).cloned();
    let before = before.iter().flat_map(|before| &before.endpoints);
    endpoints.extend(before.filter(|endpoint| is_of_tls_listener(endpoint)).cloned());
    let missing = missing_dirs::check(config, controller, dirs)?;
    let registration = of(config, controller, dirs, endpoints, missing);
    let epoch = loop {
        // The controller recognizes a repeated registration by its incarnation.
        match controller.register_broker(registration.clone()).await {
            Err(error) if error.code == ErrorCode::RequestTimedOut => {
                log::warn!("waiting for an active controller to register this broker: {error}");
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            registered => break registered.map_err(RunError::new)?,
        }
    };
    dirs.note_registration(epoch.0).map_err(RunError::new)?;
    tell_agreed(&controller.image(), config);
    tell_unguarded(&controller.image(), config);
    Ok(epoch)
}

/// What this broker says of itself when it starts.
fn of(
    config: &ServerConfig,
    controller: &Controller,
    dirs: &LogDirs,
    endpoints: Vec<Endpoint>,
    missing: Vec<(TopicId, PartitionIndex)>,
) -> BrokerRegistration {
    let (image, previous_epoch) = (controller.image(), dirs.previous_epoch());
    let is_synced =
        |epoch: &i64| !began_to_sync(&image, Offset(*epoch)) || dirs.sync_what_was_left();
    let settings = AGREED_SETTINGS.iter().filter_map(|name| {
        let value = config.fixed.0.get(*name)?;
        Some(((*name).to_owned(), value.clone()))
    });
    let fresh = Uuid::new_v4();
    BrokerRegistration {
        id: controller.node(),
        // A restored directory may hold the id of an earlier process.
        incarnation: if image.compares_logs() { fresh } else { dirs.incarnation(fresh) },
        endpoints,
        rack: Some(config.text(broker_setting::BROKER_RACK)).filter(|rack| !rack.is_empty()),
        features: SUPPORTED_FEATURES
            .iter()
            .chain([&(RECOVERY_FEATURE, FeatureRange { min: 0, max: RECOVERY_LEVEL_MAX })])
            .chain([&(BACKUP_FEATURE, FeatureRange { min: 0, max: 2 })])
            .chain([&(MIRROR_FEATURE, FeatureRange { min: 0, max: MIRROR_LEVEL_MAX })])
            .chain([&(REST_FEATURE, FeatureRange { min: 0, max: 1 })])
            .chain(
                config
                    .object_store
                    .as_ref()
                    .map(|_| &(TIERING_FEATURE, FeatureRange { min: 0, max: 1 })),
            )
            .map(|(name, range)| ((*name).to_owned(), *range))
            .collect(),
        log_dirs: dirs.describe().iter().map(|dir| dir.id).collect(),
        previous_epoch: previous_epoch.map(BrokerEpoch),
        synced_at: previous_epoch.filter(is_synced).map(|_| image.offset),
        missing,
        settings: settings.collect(),
        unfenced: controller.is_alone(),
        clean_shutdown_epoch: dirs.clean_shutdown_epoch().map(BrokerEpoch),
    }
}

/// A broker without an authorizer asks for no rights, unless `gofka user add` has opened its port.
fn tell_unguarded(image: &MetadataImage, config: &ServerConfig) {
    let policy = &image.trust.policy;
    let exposed = config.exposed_listeners().map(|listener| listener.address.to_string());
    let exposed = exposed.collect::<Vec<_>>().join(" and ");
    let requires_acls = config.authorizer.is_some() || policy.enforces_acls;
    if !requires_acls && !exposed.is_empty() && policy.plain == PlainAccess::Open {
        let has_users = of_node(config, &|| Some(of_cluster(image))).can_authenticate();
        let helps = if has_users { "gofka listener close" } else { "gofka user add" };
        log::warn!(
            "anyone who can reach {exposed} can read, write and delete all topics without \
             authenticating: run {helps} to restrict access"
        );
    }
    if config.authorizer.is_none() && !policy.has_tls_listener && !image.acls.is_empty() {
        log::warn!(
            "this node has no authorizer, so it enforces only the Deny ACLs of gofka acl list, and \
             its clients have all other permissions: set authorizer.class.name and super.users, \
             to the same values on all nodes"
        );
    }
}

/// All nodes have the same of some settings, those of the first one which was started with any.
fn tell_agreed(image: &MetadataImage, config: &ServerConfig) {
    for name in AGREED_SETTINGS {
        let agreed = image.configs_of(&ConfigResource::all_brokers()).get(name);
        match (agreed, config.fixed.0.get(name)) {
            (Some(agreed), Some(own)) if agreed != own => log::warn!(
                "this node was started with {name}={own}, but the cluster-wide value {agreed} \
                 applies; to change it on all nodes, run: gofka config set --brokers {name}={own}"
            ),
            _ => {}
        }
    }
}
