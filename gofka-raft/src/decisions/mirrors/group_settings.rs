//! Applies the source's changes of group settings.

use std::collections::BTreeMap;

use gofka_mirror::source_state::Settings;

use super::Edit;
use crate::decisions::alter_configs;
use crate::image::ConfigResource;
use crate::request_types::{AlterOp, ConfigAlteration};

impl Edit<'_> {
    /// Returns what it could not copy.
    pub(super) fn copy_group_settings(
        &mut self,
        source: &BTreeMap<String, Settings>,
    ) -> Vec<String> {
        let mut notes = Vec::new();
        if !self.before.mirror.follows() {
            return notes;
        }
        let mut all = BTreeMap::new();
        for (group, settings) in source {
            let copied = self.copy_settings_of(group, settings, &mut notes);
            if !copied.is_empty() {
                all.insert(group.clone(), copied);
            }
        }
        self.change_mirror(|mirror| mirror.group_settings = all);
        notes
    }

    /// A value that this cluster's operator has chosen stays. Returns the settings to remember.
    fn copy_settings_of(
        &mut self,
        group: &str,
        source: &Settings,
        notes: &mut Vec<String>,
    ) -> Settings {
        let mut copied = self.before.mirror.group_settings.get(group).cloned().unwrap_or_default();
        let resource = ConfigResource::group(group);
        let names: Vec<_> = source.keys().chain(copied.keys()).cloned().collect();
        // One by one, so that a value that is invalid here does not keep the others out.
        for name in names {
            let here = self.draft.image.configs_of(&resource).get(&name);
            let value = source.get(&name);
            if here != value && here == copied.get(&name) {
                let operation = if value.is_some() { AlterOp::Set } else { AlterOp::Delete };
                let changes = vec![(name.clone(), operation, value.cloned())];
                let alteration =
                    [ConfigAlteration::Incremental { resource: resource.clone(), changes }];
                let mut decision =
                    alter_configs(&self.draft.image, self.environment, &alteration, false);
                self.draft.add(decision.records);
                if let Some(Err(error)) = decision.answer.pop() {
                    notes.push(format!("group {group}: {name} is not copied: {error}"));
                    continue;
                }
            }
            match value {
                Some(value) => copied.insert(name, value.clone()),
                None => copied.remove(&name),
            };
        }
        copied
    }
}
