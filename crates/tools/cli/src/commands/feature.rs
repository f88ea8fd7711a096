//! `gofka feature`: shows and changes the feature levels of a cluster (KIP-584).

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use gofka_admin::{List, Result, all_done, check, check_operation, fail};
use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, text};
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{ApiVersionsRequest, UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::{Stop, Subcommands, confirm};

const METADATA: &str = "metadata.version";

/// Kafka's releases, each with the level of `metadata.version` that it calls IV0.
const RELEASES: [(&str, i16); 15] = [
    ("3.0", 0),
    ("3.1", 2),
    ("3.2", 3),
    ("3.3", 4),
    ("3.4", 8),
    ("3.5", 9),
    ("3.6", 12),
    ("3.7", 15),
    ("3.8", 20),
    ("3.9", 21),
    ("4.0", 22),
    ("4.1", 26),
    ("4.2", 28),
    ("4.3", 30),
    ("4.4", 31),
];
/// The highest level of the last release in [`RELEASES`].
const NAMED_LEVEL_MAX: i16 = 33;

/// The upgrade types of UpdateFeatures.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// List the features, their levels, and the levels that the queried broker supports
    ///
    /// Example: gofka feature list
    List,
    /// Raise the levels of features
    ///
    /// The command asks before it raises metadata.version, because that usually cannot be undone.
    ///
    /// Example: gofka feature upgrade transaction.version=2
    Upgrade {
        /// The features and their new levels; without a level, the highest supported one
        #[arg(value_name = "FEATURE[=LEVEL]", required = true, value_parser = optional_level)]
        levels: Vec<(String, Option<i16>)>,
        #[command(flatten)]
        options: Options,
    },
    /// Lower the levels of features
    ///
    /// Example: gofka feature downgrade transaction.version=1 --dry-run
    Downgrade {
        /// The features and their new levels
        #[arg(value_name = "FEATURE=LEVEL", required = true, value_parser = required_level)]
        levels: Vec<(String, Option<i16>)>,
        /// Allow a downgrade that loses metadata, if the cluster supports that
        #[arg(long = "unsafe")]
        is_unsafe: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Lower the levels of features to 0
    ///
    /// Example: gofka feature disable share.version
    Disable {
        /// The names of the features
        #[arg(value_name = "FEATURE", required = true)]
        features: Vec<String>,
        #[command(flatten)]
        options: Options,
    },
}

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct Options {
    /// Let the controller check the new levels without applying them
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// The finalized level of a feature, and the range that the queried broker supports.
#[derive(Clone, Copy, Default)]
struct Feature {
    level: i16,
    supported: Option<(i16, i16)>,
}

type Features = BTreeMap<String, Feature>;

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        let features = describe(&mut client)?;
        let (levels, upgrade_type, options) = match self.action {
            Action::List => return self.output.print_found(&list(&features)),
            Action::Upgrade { levels, options } => (levels, UPGRADE, options),
            Action::Downgrade { levels, is_unsafe, options } => {
                (levels, if is_unsafe { UNSAFE_DOWNGRADE } else { SAFE_DOWNGRADE }, options)
            }
            Action::Disable { features, options } => {
                let levels = features.into_iter().map(|name| (name, Some(0)));
                (levels.collect(), SAFE_DOWNGRADE, options)
            }
        };
        let levels = resolve(&features, levels)?;
        // Checked first, so that the user is not asked to confirm what the controller refuses.
        update(&mut client, &levels, upgrade_type, true)?;
        if !options.dry_run {
            if upgrade_type == UNSAFE_DOWNGRADE {
                confirm::data_loss(options.yes, "The downgrade may lose metadata. Continue?")?;
            } else if levels.get(METADATA).is_some_and(|level| *level > features[METADATA].level) {
                let risk = "raising metadata.version usually cannot be undone";
                confirm::risk(options.yes, risk)?;
            }
            update(&mut client, &levels, upgrade_type, false)?;
        }
        let mut list = List::new(&["feature", "from", "to"]);
        for (name, level) in levels {
            list.push([name.as_str().into(), features[&name].level.into(), level.into()]);
        }
        self.output.print(&list)
    }
}

fn describe(client: &mut Client) -> Result<Features> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(text("gofka"))
        .with_client_software_version(text(env!("CARGO_PKG_VERSION")));
    // Versions before 4 omit the features that can be disabled.
    let response = client.any().call(4, &request)?;
    check("features", response.error_code, None)?;
    let mut features = Features::new();
    for it in response.supported_features {
        let range = (it.min_version, it.max_version);
        features.entry(it.name.to_string()).or_default().supported = Some(range);
    }
    for it in response.finalized_features {
        features.entry(it.name.to_string()).or_default().level = it.max_version_level;
    }
    Ok(features)
}

fn list(features: &Features) -> List {
    let mut list = List::new(&["feature", "level", "min_level", "max_level", "level_name"]);
    for (name, Feature { level, supported }) in features {
        let (min, max) = supported.unzip();
        let level_name = level_name(*level).filter(|_| name == METADATA);
        list.push([
            name.as_str().into(),
            (*level).into(),
            min.into(),
            max.into(),
            level_name.into(),
        ]);
    }
    list
}

/// Checks the names, and replaces a missing level with the highest supported one.
fn resolve(
    features: &Features,
    levels: Vec<(String, Option<i16>)>,
) -> Result<BTreeMap<String, i16>> {
    let mut resolved = BTreeMap::new();
    for (name, level) in levels {
        let name = name.trim().to_ascii_lowercase();
        let feature = features.get(&name).ok_or_else(|| {
            format!("feature {name} does not exist; gofka feature list shows the features")
        })?;
        let level = level.unwrap_or(feature.supported.map_or(feature.level, |(_, max)| max));
        if resolved.insert(name.clone(), level).is_some_and(|other| other != level) {
            return fail!("feature {name} is given with two levels; give only one");
        }
    }
    Ok(resolved)
}

fn update(
    client: &mut Client,
    levels: &BTreeMap<String, i16>,
    upgrade_type: i8,
    validate_only: bool,
) -> Result<()> {
    let updates = levels.iter().map(|(name, level)| {
        FeatureUpdateKey::default()
            .with_feature(text(name))
            .with_max_version_level(*level)
            .with_upgrade_type(upgrade_type)
    });
    let request = UpdateFeaturesRequest::default()
        .with_timeout_ms(CHANGE_MS)
        .with_feature_updates(updates.collect())
        .with_validate_only(validate_only);
    let response = client
        .send_to_controller(2, &request, |it: &UpdateFeaturesResponse| vec![it.error_code])?;
    let message = response.error_message.as_ref();
    check_operation(Operation::Alter, "features", response.error_code, message)?;
    // Only versions before 2 have a result for each feature.
    all_done(response.results.iter().map(|it| {
        check(&format!("feature {}", it.feature), it.error_code, it.error_message.as_ref())
    }))
}

/// Kafka's name for a level of `metadata.version`, such as `4.3-IV0`.
fn level_name(level: i16) -> Option<String> {
    let (release, first) = RELEASES.iter().rfind(|(_, first)| *first <= level)?;
    (1..=NAMED_LEVEL_MAX).contains(&level).then(|| format!("{release}-IV{}", level - first))
}

/// Parses `FEATURE` or `FEATURE=LEVEL`.
fn optional_level(text: &str) -> Result<(String, Option<i16>)> {
    if text.contains('=') { required_level(text) } else { Ok((text.to_owned(), None)) }
}

/// Parses `FEATURE=LEVEL`. A level of `metadata.version` may also be given by its name.
fn required_level(text: &str) -> Result<(String, Option<i16>)> {
    let (name, level) = text.split_once('=').ok_or("expected FEATURE=LEVEL")?;
    let level = level.trim().to_ascii_uppercase();
    let named = (1..=NAMED_LEVEL_MAX).find(|it| level_name(*it).as_ref() == Some(&level));
    let named = named.filter(|_| name.trim().eq_ignore_ascii_case(METADATA));
    let level = level.parse().ok().filter(|level| *level >= 0).or(named);
    let why = "the level must be a number or, for metadata.version, a name such as 4.3-IV0";
    Ok((name.to_owned(), Some(level.ok_or(why)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_levels_of_the_metadata_version_have_names() {
        for (text, expected) in [
            ("metadata.version=3.0-IV1", Some(1)),
            ("metadata.version=3.7-iv4", Some(19)),
            ("metadata.version=4.4-IV2", Some(33)),
            ("metadata.version=40", Some(40)),
            ("metadata.version=4.3-IV1", None),
            ("metadata.version=4.3", None),
            ("group.version=4.3-IV0", None),
            ("group.version=-1", None),
        ] {
            assert_eq!(required_level(text).ok().and_then(|it| it.1), expected, "{text}");
        }
        assert_eq!([0, 34].map(level_name), [None, None]);
    }
}
