//! Checks the settings of the object store. Called by `load.rs`.

use std::collections::BTreeMap;

use gofka_core::config::{ConfigLayers, SettingError, StaticConfig, broker_setting};
use gofka_tiered::store::StoreSettings;

use super::Role;
use super::problems::Problems;

/// The object store of a broker, if it has one. A dedicated controller never uses the store.
pub(super) fn settings(
    settings: &BTreeMap<String, String>,
    role: Role,
    problems: &mut Problems,
) -> Option<StoreSettings> {
    if role == Role::Controller {
        return None;
    }
    let (none, fixed) = (&BTreeMap::new(), &StaticConfig::new(settings.clone()));
    let layers = ConfigLayers { own: none, broker: none, cluster: none, fixed, replicas: 1 };
    let store =
        StoreSettings::read(settings.clone()).map_err(|problem| problems.push(problem)).ok()?;
    let (backups, default) =
        (broker_setting::REMOTE_BACKUP_INTERVAL_MS, broker_setting::LOG_REMOTE_STORAGE_ENABLE);
    let has_backups = layers.number::<u64>(backups).is_some_and(|ms| ms > 0);
    for (name, is_on) in [(backups.name(), has_backups), (default.name(), layers.is_on(default))] {
        if is_on && store.is_none() {
            problems.push(SettingError::new(
                name,
                format!("{name} requires an object store. Set remote.storage.url"),
            ));
        }
    }
    store
}
