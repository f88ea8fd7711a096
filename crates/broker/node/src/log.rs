//! The log macros of the broker's crates: `tracing`'s, with targets that begin with `gofka_server`.
//!
//! Operators set levels by these names and filter lines by them, so a module's crate must not show.

#[doc(hidden)]
pub use tracing;

pub use crate::{log_debug as debug, log_error as error, log_info as info, log_warn as warn};

/// The target of a module's lines, built at compile time.
pub struct Target {
    bytes: [u8; 80],
    len: usize,
}

impl Target {
    /// Replaces the crate's name in `module_path`.
    pub const fn new(module_path: &str) -> Self {
        let path = module_path.as_bytes();
        let mut end = 0;
        while end < path.len() && path[end] != b':' {
            end += 1;
        }
        let (crate_name, modules) = path.split_at(end);
        let prefix = match crate_name {
            b"gofka_api" | b"gofka_requests" => "gofka_server::api",
            b"gofka_assembly" => "gofka_server::broker",
            b"gofka_cluster" => "gofka_server::cluster",
            _ => "gofka_server",
        };
        let mut bytes = [0; _];
        let (first, rest) = bytes.split_at_mut(prefix.len());
        first.copy_from_slice(prefix.as_bytes());
        rest.split_at_mut(modules.len()).0.copy_from_slice(modules);
        Self { bytes, len: prefix.len() + modules.len() }
    }

    pub const fn as_str(&self) -> &str {
        match str::from_utf8(self.bytes.split_at(self.len).0) {
            Ok(text) => text,
            Err(_) => unreachable!(),
        }
    }
}

#[doc(hidden)]
#[macro_export]
macro_rules! log_line {
    ($level:ident, target: $($line:tt)+) => {
        $crate::log::tracing::$level!(target: $($line)+)
    };
    ($level:ident, $($line:tt)+) => {{
        const MODULE_TARGET: &$crate::log::Target = &$crate::log::Target::new(module_path!());
        $crate::log::tracing::$level!(target: MODULE_TARGET.as_str(), $($line)+)
    }};
}

#[macro_export]
macro_rules! log_debug {
    ($($line:tt)+) => { $crate::log_line!(debug, $($line)+) };
}

#[macro_export]
macro_rules! log_info {
    ($($line:tt)+) => { $crate::log_line!(info, $($line)+) };
}

#[macro_export]
macro_rules! log_warn {
    ($($line:tt)+) => { $crate::log_line!(warn, $($line)+) };
}

#[macro_export]
macro_rules! log_error {
    ($($line:tt)+) => { $crate::log_line!(error, $($line)+) };
}

#[cfg(test)]
mod tests {
    use super::Target;

    #[test]
    fn a_target_does_not_name_the_crate() {
        for (module, expected) in [
            ("gofka_listeners::net::reader", "gofka_server::net::reader"),
            ("gofka_requests::records::produce", "gofka_server::api::records::produce"),
            ("gofka_api", "gofka_server::api"),
            ("gofka_assembly::join", "gofka_server::broker::join"),
            ("gofka_cluster::lifecycle", "gofka_server::cluster::lifecycle"),
            ("gofka_server::http", "gofka_server::http"),
        ] {
            assert_eq!(Target::new(module).as_str(), expected);
        }
    }
}
