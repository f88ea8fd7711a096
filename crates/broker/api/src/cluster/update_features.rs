//! UpdateFeatures (57), versions 0-2: raises or lowers the levels of features (KIP-584).
//!
//! Behaviour: applies all updates or none; if a feature is listed twice, the last entry wins.
//! Unlike in Kafka, the feature of a group type cannot be downgraded while such a group exists, or
//! while a coordinator cannot confirm that none does: a release without the feature skips the
//! group's records, and would assign its partitions to a second owner. If such a group is created
//! during the update, those features are restored and the request fails; its other updates remain.
//!
//! ACLs: Alter on the cluster.
//!
//! Version notes: 1 adds downgrade types, which are all treated alike, and dry runs (KIP-778); 2
//! has no per-feature results.

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_node::wire::error_parts;
use gofka_raft::FeatureUpdate;
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::update_features_response::UpdatableFeatureResult;
use kafka_protocol::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::common::audit_events;
use crate::common::group_census::any_of_type;

/// This API's entry in the API table.
pub const API: Api =
    Api::new::<UpdateFeaturesRequest>(0, 2).changes(States::ROLES).sees(States::ROLES);

/// Features, each with the group type that requires it.
const OF_GROUPS: [(&str, &str); 3] =
    [("group.version", "consumer"), ("share.version", "share"), ("streams.version", "streams")];

const UPGRADE: i8 = 1;
const DOWNGRADES: [i8; 2] = [2, 3];
const RESULTS_UNTIL: i16 = 1;

/// Responds when this broker announces the new levels.
pub async fn handle(context: &RequestContext, request: UpdateFeaturesRequest) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        let mut response = UpdateFeaturesResponse::default().with_error_message(None);
        let updated = update(&context, &request).await;
        let code = updated.as_ref().err().map(|error| error.code);
        if let Err(error) = updated {
            (response.error_code, response.error_message) = error_parts(error);
        } else if context.api_version <= RESULTS_UNTIL {
            let made = |key: FeatureUpdateKey| {
                let none = Some(ErrorCode::None.name().into());
                UpdatableFeatureResult::default().with_feature(key.feature).with_error_message(none)
            };
            response.results = request.feature_updates.into_iter().map(made).collect();
        }
        context.reply(&response).with_errors(code)
    })
}

async fn update(context: &RequestContext, request: &UpdateFeaturesRequest) -> Result<(), ApiError> {
    permission::on_cluster(context, Operation::Alter)?;
    let controller = &context.broker.controller;
    let levels = controller.image().features.clone();
    let is_lower = |name: &str, level| levels.get(name).is_some_and(|now| level < *now);
    let last: BTreeMap<_, _> = request.feature_updates.iter().map(|it| (&it.feature, it)).collect();
    let mut updates = Vec::with_capacity(last.len());
    for (name, key) in last {
        let level = key.max_version_level;
        let is_downgrade =
            DOWNGRADES.contains(&key.upgrade_type) || key.allow_downgrade && is_lower(name, level);
        let update = FeatureUpdate { name: name.to_string(), level, is_downgrade };
        if !is_downgrade && key.upgrade_type != UPGRADE {
            return Err(update.refused("The upgrade type is neither an upgrade nor a downgrade."));
        }
        updates.push(update);
    }
    controller.check_features(&updates).await?;
    let before = controller.image().features.clone();
    let lowered: Vec<_> = updates.iter().filter_map(|it| Lowered::of(it, &before)).collect();
    check_groups(context, &lowered).await?;
    if request.validate_only {
        return Ok(());
    }
    set(context, &updates).await?;
    let checked = check_groups(context, &lowered).await;
    if checked.is_err() {
        let back = |it: &Lowered<'_>| FeatureUpdate {
            name: it.update.name.clone(),
            level: it.from,
            is_downgrade: false,
        };
        set(context, &lowered.iter().map(back).collect::<Vec<_>>()).await?;
    }
    checked
}

async fn set(context: &RequestContext, updates: &[FeatureUpdate]) -> Result<(), ApiError> {
    context.broker.controller.update_features(updates.to_vec()).await?;
    for update in updates {
        audit_events::feature_set(context, update);
    }
    Ok(())
}

/// An update that downgrades the feature required by groups of type `kind`.
struct Lowered<'a> {
    update: &'a FeatureUpdate,
    kind: &'static str,
    from: i16,
}

impl<'a> Lowered<'a> {
    fn of(update: &'a FeatureUpdate, levels: &BTreeMap<String, i16>) -> Option<Self> {
        let (_, kind) = OF_GROUPS.into_iter().find(|(feature, _)| *feature == update.name)?;
        let from = *levels.get(&update.name)?;
        (update.level < from).then_some(Self { update, kind, from })
    }
}

async fn check_groups(context: &RequestContext, lowered: &[Lowered<'_>]) -> Result<(), ApiError> {
    for Lowered { update, kind, .. } in lowered {
        let why = match any_of_type(&context.broker, kind).await {
            Ok(None) => continue,
            Ok(Some(group)) => {
                format!("Delete all {kind} groups first, for example {group}.")
            }
            Err(error) => {
                let error = ErrorCode::name(error);
                format!("The broker could not check whether any {kind} groups exist ({error}).")
            }
        };
        return Err(update.refused(why));
    }
    Ok(())
}
