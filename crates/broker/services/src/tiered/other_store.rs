//! Opens a store that the cluster does not use yet, or no longer uses.

use gofka_tiered::Bucket;
use gofka_tiered::owner::Owner;

use super::connect::open_bucket;
use super::connection::{Settings, read_settings, settings_at};
use super::shared::Shared;

/// The store at `location`, as this node would use it once the cluster has left `former`.
pub(super) fn open(
    shared: &Shared,
    location: &Settings,
    former: &Settings,
) -> Result<Bucket, String> {
    open_bucket(&read_settings(settings_at(&shared.options.config.fixed, location, former))?)
}

/// Fails unless this broker finds the cluster's `owner` object at `location`.
pub(super) async fn reach(shared: &Shared, location: &Settings) -> Result<(), String> {
    let image = shared.options.controller.image();
    let bucket = open(shared, location, &image.bucket.location)?;
    let owner = Owner::read(&bucket, &image.cluster_id).await.map_err(|error| error.to_string())?;
    owner.map(drop).ok_or_else(|| "it finds another store at that location".to_owned())
}
