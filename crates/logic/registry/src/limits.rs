//! The limits of the registry. Those of a single schema are in `gofka_schema::limits`.

/// The size of a request's body. A schema grows when it is quoted as a JSON string.
pub const BODY_BYTES_MAX: usize = 10 << 20;

/// The size of a subject's name with its context, and of a reference's name.
pub(crate) const NAME_BYTES_MAX: usize = 1_024;

/// The references of one schema, including those of its references.
pub(crate) const REFERENCES_MAX: usize = 1_000;

/// The length of a chain of references.
pub(crate) const REFERENCE_DEPTH_MAX: usize = 100;

/// The versions of all subjects, including the soft-deleted ones.
pub(crate) const VERSIONS_MAX: usize = 1_000_000;

/// The size of all schemas.
pub(crate) const STORED_BYTES_MAX: usize = 2 << 30;

/// The contexts that have ever had a schema.
pub(crate) const CONTEXTS_MAX: usize = 10_000;

/// The subjects and contexts that have a configuration or a mode of their own, counted once for
/// each of the two.
pub(crate) const SETTINGS_MAX: usize = 100_000;

/// The size of one configuration, with its metadata and rules.
pub(crate) const CONFIG_BYTES_MAX: usize = 64 << 10;

/// The size of the schemas in one response of `GET /schemas`.
pub(crate) const LISTED_BYTES_MAX: usize = 128 << 20;

/// The incompatibilities in one response.
pub(crate) const MESSAGES_MAX: usize = 1_000;
