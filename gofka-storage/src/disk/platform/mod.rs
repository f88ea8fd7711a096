//! The file operations that differ between systems (docs/design/adr/0031).
//!
//! Both modules have the same functions. Called only by `disk`.

#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod lease;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod linux;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod page_cache;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
mod portable;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod writers;

#[cfg(any(not(target_os = "linux"), feature = "portable"))]
pub(crate) use portable::*;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
pub(crate) use {lease::is_only_descriptor, linux::*, page_cache::*, writers::*};
