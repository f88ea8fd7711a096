//! Replaces the calls in which a thread of a Rust program waits.

use std::ffi::{c_int, c_long};
use std::sync::atomic::{AtomicU32, Ordering};

use libc::{clockid_t, epoll_event, timespec};

use crate::kernel::{self, fail};
use crate::scheduler::{self, Event, NEVER, scheduler};
use crate::time::{getrandom, nanoseconds, start_of};

/// The real function is variadic. On x86-64 and AArch64, that passes numbers in the same way.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: c_long,
    first: usize,
    second: usize,
    third: usize,
    fourth: usize,
    fifth: usize,
    sixth: usize,
) -> c_long {
    // SAFETY: the arguments are the caller's, in the types of each system call.
    unsafe {
        match number {
            libc::SYS_futex => {
                let timeout = fourth as *const timespec;
                futex(first, second as c_int, third as u32, timeout).into()
            }
            libc::SYS_getrandom => getrandom(first as *mut _, second, 0) as c_long,
            _ => kernel::call(number, &[first, second, third, fourth, fifth, sixth]),
        }
    }
}

unsafe fn futex(address: usize, operation: c_int, value: u32, timeout: *const timespec) -> c_int {
    let command = operation & libc::FUTEX_CMD_MASK;
    if matches!(command, libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET) {
        return scheduler().wake(address, value as usize) as c_int;
    }
    assert!(matches!(command, libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET), "futex {operation}");

    // SAFETY: a wait has the address of a word, and a timeout or null.
    let (word, timeout) = unsafe { (AtomicU32::from_ptr(address as *mut u32), timeout.as_ref()) };
    if word.load(Ordering::SeqCst) != value {
        return fail(libc::EAGAIN);
    }

    let is_wall = operation & libc::FUTEX_CLOCK_REALTIME != 0;
    let clock = if is_wall { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };
    let deadline = match timeout {
        Some(time) => deadline(time, clock, command == libc::FUTEX_WAIT_BITSET),
        None => NEVER,
    };
    if scheduler::wait(Event::Wake(address), deadline) { 0 } else { fail(libc::ETIMEDOUT) }
}

fn deadline(time: &timespec, clock: clockid_t, is_absolute: bool) -> u64 {
    if is_absolute {
        nanoseconds(time).saturating_sub(start_of(clock))
    } else {
        scheduler().now().saturating_add(nanoseconds(time))
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(
    epoll: c_int,
    events: *mut epoll_event,
    count: c_int,
    timeout_ms: c_int,
) -> c_int {
    let deadline = match u64::try_from(timeout_ms) {
        Ok(timeout_ms) => scheduler().now() + timeout_ms * 1_000_000,
        Err(_) => NEVER,
    };

    let arguments = [epoll as usize, events as usize, count as usize];
    loop {
        let is_in_time = scheduler::wait(Event::Readable(epoll), deadline);

        // SAFETY: the arguments are the caller's, with a timeout of zero.
        let found = unsafe { kernel::call(libc::SYS_epoll_pwait, &arguments) };
        if found != 0 || !is_in_time {
            return found as c_int;
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(
    clock: clockid_t,
    flags: c_int,
    time: *const timespec,
    _: *mut timespec,
) -> c_int {
    // SAFETY: the pointer is the caller's.
    let time = unsafe { &*time };

    scheduler::wait(Event::Nothing, deadline(time, clock, flags & libc::TIMER_ABSTIME != 0));
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int {
    // SAFETY: the arguments are the caller's.
    unsafe { clock_nanosleep(libc::CLOCK_MONOTONIC, 0, time, left) }
}

#[unsafe(no_mangle)]
extern "C" fn sched_yield() -> c_int {
    scheduler::wait(Event::Nothing, 0);
    0
}
