//! Asks the kernel whether a file has other descriptors, by taking a write lease for a moment.
//!
//! Nothing else tells that exactly. No maintained crate wraps leases, so this file calls `fcntl`.

#![expect(unsafe_code, reason = "rustix and nix have no leases")]

use std::ffi::c_int;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

use nix::libc;
use parking_lot::Mutex;

/// The `libc` crate lacks it for glibc.
const F_SETSIG: c_int = 10;

/// The end of a lease resets the file's signal, which must not happen during another call.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Whether no process has another descriptor or mapping of `file`. False if the kernel cannot
/// tell, as for another user's file.
pub(crate) fn is_only_descriptor(file: &File) -> bool {
    let _alone = ONE_AT_A_TIME.lock();

    // A program that opens the file during the lease waits for its end, and this process gets a
    // signal. The default, SIGIO, would end the process. SIGURG is ignored.
    control(file, F_SETSIG, libc::SIGURG).is_ok()
        && control(file, libc::F_SETLEASE, libc::F_WRLCK).is_ok()
        && control(file, libc::F_SETLEASE, libc::F_UNLCK).is_ok()
}

fn control(file: &File, command: c_int, argument: c_int) -> io::Result<()> {
    // SAFETY: `file` keeps the descriptor open, and both commands take an integer, not a pointer.
    let result = unsafe { libc::fcntl(file.as_raw_fd(), command, argument) };
    if result == -1 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    #[test]
    fn another_descriptor_is_found_until_it_is_closed() {
        let own = tempfile::NamedTempFile::new().unwrap();
        assert!(is_only_descriptor(own.as_file()));

        let other = File::open(own.path()).unwrap();
        assert!(!is_only_descriptor(own.as_file()));

        drop(other);
        assert!(is_only_descriptor(own.as_file()));
    }

    #[test]
    fn the_process_survives_openings_during_a_lease() {
        let own = tempfile::NamedTempFile::new().unwrap();
        let is_done = AtomicBool::new(false);

        std::thread::scope(|scope| {
            for _ in 0..2 {
                scope.spawn(|| {
                    while !is_done.load(Ordering::Relaxed) {
                        is_only_descriptor(own.as_file());
                    }
                });
            }

            let opened = (0..5_000).filter(|_| File::open(own.path()).is_ok()).count();
            is_done.store(true, Ordering::Relaxed);
            assert_eq!(opened, 5_000);
        });
    }
}
