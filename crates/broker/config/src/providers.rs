//! Replaces the references to config providers in the layers of a start.

use gofka_core::config::providers::{PREFIX, Providers, Sources};

use super::problems::Problems;
use super::sources::{self, Layer};

/// Any of `layers` may declare a provider for the others. Removes the providers' own settings, and
/// each setting that cannot be resolved.
pub(super) fn resolve(
    layers: &mut [Layer],
    environment: &[(String, String)],
    problems: &mut Problems,
) {
    let merged = sources::merge(layers);
    let sources = Sources {
        file: &|path| std::fs::read(path),
        real_path: &|path| std::fs::canonicalize(path),
        variable: &|wanted| {
            environment.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.clone())
        },
    };
    let providers = Providers::new(&merged, sources);
    for layer in layers {
        for (name, value) in std::mem::take(&mut layer.settings) {
            if name.starts_with(PREFIX) {
                continue;
            }
            match providers.resolve(&value) {
                Ok(resolved) => drop(layer.settings.insert(name, resolved)),
                // A stronger layer replaces the value.
                Err(_) if merged.get(&name) != Some(&value) => {}
                Err(why) => problems.push(format!("{}: {name}: {why}", layer.place(&name))),
            }
        }
    }
}
