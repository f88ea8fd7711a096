//! What the user has configured, as the input of the files that derive further settings.

use std::collections::BTreeMap;

use gofka_core::config::broker_setting;

use super::variables::Variables;
use crate::listeners::Listener;
use crate::resolve::Resolver;

/// The variables, and the merged settings of all layers.
pub(super) struct Given<'a> {
    pub(super) variables: &'a Variables,
    pub(super) settings: BTreeMap<String, String>,
    /// The listeners for clients and for controllers.
    pub(super) listeners: Vec<Listener>,
}

impl Given<'_> {
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(|it| it.trim()).filter(|it| !it.is_empty())
    }

    /// The value for `listener`, or else for all listeners.
    pub(super) fn of_listener(&self, listener: &Listener, name: &str) -> Option<&str> {
        self.get(&listener_setting(listener, name)).or_else(|| self.get(name))
    }

    pub(super) fn is_for_controllers(&self, listener: &Listener) -> bool {
        let names = Resolver(&self.settings).names(broker_setting::CONTROLLER_LISTENER_NAMES);
        names.iter().any(|name| name.eq_ignore_ascii_case(&listener.name))
    }
}

pub(super) fn listener_setting(listener: &Listener, name: &str) -> String {
    format!("listener.name.{}.{name}", listener.name.to_ascii_lowercase())
}
