//! Replaces the clocks and the sources of randomness.

use std::ffi::{c_char, c_int, c_uint, c_void};

use libc::{clockid_t, timespec};

use crate::kernel;
use crate::scheduler::scheduler;

const SECOND: u64 = 1_000_000_000;
/// The clocks when the simulation begins. The wall clock shows the year 2040, after every file.
const MONOTONIC_START: u64 = 1_000_000 * SECOND;
const WALL_START: u64 = 2_208_988_800 * SECOND;

pub(crate) fn nanoseconds(time: &timespec) -> u64 {
    (time.tv_sec as u64).saturating_mul(SECOND).saturating_add(time.tv_nsec as u64)
}

/// What `clock` shows when the simulation begins.
pub(crate) fn start_of(clock: clockid_t) -> u64 {
    match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => WALL_START,
        _ => MONOTONIC_START,
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    let now = start_of(clock) + scheduler().now();

    // SAFETY: the pointer is the caller's.
    unsafe { *time = timespec { tv_sec: (now / SECOND) as _, tv_nsec: (now % SECOND) as _ } };
    0
}

/// Hides when a file was created. That is a real time, from which a node derives an ID.
#[unsafe(no_mangle)]
unsafe extern "C" fn statx(
    directory: c_int,
    path: *const c_char,
    flags: c_int,
    mask: c_uint,
    found: *mut libc::statx,
) -> c_int {
    let arguments =
        [directory as usize, path as usize, flags as usize, mask as usize, found as usize];

    // SAFETY: the arguments are the caller's, and the kernel has filled `found` after a success.
    unsafe {
        let result = kernel::call(libc::SYS_statx, &arguments) as c_int;
        if result == 0 {
            (*found).stx_mask &= !libc::STATX_BTIME;
        }
        result
    }
}

#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, _: c_uint) -> isize {
    let mut state = scheduler();
    for at in 0..length {
        // SAFETY: the caller's buffer has this length.
        unsafe { *buffer.cast::<u8>().add(at) = state.random() as u8 };
    }
    length as isize
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getentropy(buffer: *mut c_void, length: usize) -> c_int {
    // SAFETY: the arguments are the caller's.
    unsafe { getrandom(buffer, length, 0) };
    0
}
