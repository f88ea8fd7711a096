//! The limits that only Avro needs.

/// The size of a name, together with its namespace.
pub(super) const NAME_BYTES_MAX: usize = 512;

/// The number of named types and their aliases in a schema and its references.
pub(super) const NAMES_MAX: usize = 100_000;

/// A decimal with a larger precision is treated as plain bytes.
pub(super) const DECIMAL_DIGITS_MAX: usize = 1000;

/// A comparison stops after it has found this many incompatibilities.
pub(super) const INCOMPATIBILITIES_MAX: usize = 10_000;

/// The steps that remain for one comparison or one record. Defaults that contain other defaults,
/// and types that match many other types, could otherwise take far longer than their size suggests.
pub(super) struct Work {
    steps: Option<usize>,
}

impl Work {
    /// The allowance for an input of this size.
    pub(super) fn for_input(bytes: usize) -> Self {
        Self { steps: Some(2_000_000 + 8 * bytes) }
    }

    /// Uses up `steps`, and returns whether the limit allows them.
    pub(super) fn spend(&mut self, steps: usize) -> bool {
        self.steps = self.steps.and_then(|left| left.checked_sub(steps));
        !self.is_exhausted()
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.steps.is_none()
    }
}
