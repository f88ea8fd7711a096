//! What the server does differently between systems (docs/design/adr/0031).
//!
//! `linux` has the same items as `portable` and `socket_file` together.

mod container;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod linux;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
mod portable;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
mod socket_file;

pub use container::is_in_this_container;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
pub use linux::*;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
pub use {portable::*, socket_file::NamedListener};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_files_are_counted() {
        let files: Vec<_> = (0..50).map(|_| tempfile::tempfile().unwrap()).collect();
        assert!(open_files().unwrap() > files.len() as u64);
    }
}
