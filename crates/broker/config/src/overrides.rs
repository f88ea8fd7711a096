//! Merges the layers of settings, and reports where one replaces the listeners or the directories
//! of another.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use gofka_core::config::broker_setting;

use super::environment::{IMAGE, KAFKA_VARIABLES};
use super::problems::Problems;
use super::sources::{self, Layer};

const LISTENERS: [&str; 2] = ["addr", "listeners"];
const DIRECTORIES: [&str; 2] = ["log.dir", "log.dirs"];
/// Settings that say the same in two ways: the one in the stronger layer counts.
const ALTERNATIVES: [[&str; 2]; 3] = [LISTENERS, DIRECTORIES, ["node.id", "broker.id"]];

/// One map of all layers, the stronger ones winning also where they use the other name.
pub(super) fn merge(mut layers: Vec<Layer>, problems: &mut Problems) -> BTreeMap<String, String> {
    for strong in (0..layers.len()).rev() {
        for names in ALTERNATIVES {
            let [first, second] = names.map(|name| layers[strong].settings.contains_key(name));
            if first && second && names == LISTENERS {
                problems.push(format!(
                    "{}: addr and listeners are alternatives. Set only one of them",
                    layers[strong].name
                ));
            }
            if first || second {
                for weak in &mut layers[..strong] {
                    weak.settings.retain(|name, _| !names.contains(&name.as_str()));
                }
            }
        }
    }
    let mut settings = sources::merge(&layers);
    if let Some(address) = settings.remove(broker_setting::ADDR.name()) {
        settings.insert("listeners".to_owned(), format!("PLAINTEXT://{address}"));
    }
    settings
}

/// Each layer that has one of `names`, with that name and its value, the strongest first.
fn givers<'a>(
    layers: &'a [Layer],
    names: [&'static str; 2],
) -> impl Iterator<Item = (&'a Layer, &'static str, &'a String)> {
    layers.iter().rev().filter_map(move |layer| {
        names.iter().rev().find_map(|name| Some((layer, *name, layer.settings.get(*name)?)))
    })
}

/// A sentence for each value of the listeners or the directories that a stronger layer replaces.
pub(super) fn describe(layers: &[Layer]) -> Vec<String> {
    let mut sentences = Vec::new();
    for names in [LISTENERS, DIRECTORIES] {
        let mut givers = givers(layers, names);
        let Some((strong, name, value)) = givers.next() else { continue };
        sentences.extend(givers.filter(|it| it.2 != value).map(|(weak, other, replaced)| {
            let (place, other_place) = (strong.place(name), weak.place(other));
            format!("{name}={value} ({place}) overrides {other}={replaced} ({other_place})")
        }));
    }
    sentences
}

/// Up to release 0.3.0, the image's directory overrode that of a file, and `KAFKA_` variables were
/// ignored. Such a node must not start empty in their directories, which are `used`.
pub(super) fn abandoned_directory(layers: &[Layer], used: &[PathBuf]) -> Option<String> {
    let has_data = |dir: &Path| dir.join("meta.properties").exists();
    let (strong, name, value) = givers(layers, DIRECTORIES).next()?;
    let (_, _, default) = givers(layers, DIRECTORIES).find(|it| it.0.name == IMAGE)?;
    let is_abandoned = (strong.lines.contains_key(name) || strong.name == KAFKA_VARIABLES)
        && has_data(Path::new(default))
        && !used.iter().any(|dir| has_data(dir));
    is_abandoned.then(|| {
        format!(
            "{}: {name} is {value}, which has no data, but the image's directory {default} has. \
             Remove that line to keep using the data, or move the data",
            strong.place(name)
        )
    })
}
