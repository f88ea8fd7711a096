//! Typed names of settings, and how a broker setting is read with one.
//!
//! `constants.rs` declares them. A reader takes the constant, so a misspelt name, a wrong type or
//! a topic setting in place of a broker setting does not compile.

use std::fmt;
use std::marker::PhantomData;
use std::str::FromStr;

use super::effective::ConfigLayers;

/// Marks a setting of brokers.
pub enum OfBroker {}
/// Marks a setting of topics.
pub enum OfTopic {}
/// Marks a setting of groups.
pub enum OfGroup {}

/// The type of a setting whose value is a comma-separated list.
pub type List = Vec<String>;

/// The types of settings whose value is a number.
pub trait Numeric {}
impl Numeric for i64 {}
impl Numeric for f64 {}

/// The name of a setting whose values have the type `T`. It is displayed as that name.
pub struct Setting<T, Scope = OfBroker> {
    name: &'static str,
    types: PhantomData<fn() -> (T, Scope)>,
}

impl<T, Scope> Setting<T, Scope> {
    pub(super) const fn new(name: &'static [u8]) -> Self {
        let Ok(name) = std::str::from_utf8(name) else { panic!("a setting's name is ASCII") };
        Self { name, types: PhantomData }
    }

    /// The name in Kafka's form, such as `log.retention.ms`.
    pub const fn name(self) -> &'static str {
        self.name
    }
}

// A derived implementation would require `T: Copy`.
impl<T, Scope> Copy for Setting<T, Scope> {}

impl<T, Scope> Clone for Setting<T, Scope> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T, Scope> fmt::Display for Setting<T, Scope> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// Turns `LOG_DIR` into `log.dir`. `N` is the length of `constant`.
pub(super) const fn dotted<const N: usize>(constant: &str) -> [u8; N] {
    let mut name = [b'.'; N];
    let mut index = 0;
    while index < N {
        let byte = constant.as_bytes()[index];
        if byte != b'_' {
            name[index] = byte.to_ascii_lowercase();
        }
        index += 1;
    }
    name
}

impl ConfigLayers<'_> {
    /// The number in force; `None` if the setting has no value or the value does not fit `N`.
    pub fn number<N: FromStr>(&self, setting: Setting<impl Numeric>) -> Option<N> {
        self.broker_value(setting.name)?.trim().parse().ok()
    }

    /// Whether the value in force is `true`.
    pub fn is_on(&self, setting: Setting<bool>) -> bool {
        self.text(setting) == "true"
    }

    /// The value in force as text; empty if the setting has no value.
    pub fn text<T>(&self, setting: Setting<T>) -> String {
        self.broker_value(setting.name).unwrap_or_default()
    }
}
