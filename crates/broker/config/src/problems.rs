//! Collects the errors in the settings, so that one start reports all of them.

use gofka_core::config::SettingError;

#[derive(Debug, Default)]
pub(super) struct Problems(pub(super) Vec<SettingError>);

impl Problems {
    pub(super) fn push(&mut self, problem: impl Into<SettingError>) {
        self.0.push(problem.into());
    }

    pub(super) fn extend(&mut self, problems: impl IntoIterator<Item = impl Into<SettingError>>) {
        self.0.extend(problems.into_iter().map(Into::into));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
