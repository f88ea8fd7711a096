//! The way to the real functions and system calls.

use std::ffi::{CStr, c_int, c_long, c_void};
use std::sync::LazyLock;
use std::sync::atomic::AtomicU32;

type Syscall = unsafe extern "C" fn(c_long, ...) -> c_long;

/// The C library's own function of this name.
pub(crate) fn real_function(name: &CStr) -> *mut c_void {
    // SAFETY: the name ends in NUL.
    let function = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) };
    assert!(!function.is_null(), "the C library has no {name:?}");
    function
}

/// Makes a system call. Missing arguments are zero.
///
/// # Safety
/// The arguments must be valid for that call.
pub(crate) unsafe fn call(number: c_long, arguments: &[usize]) -> c_long {
    // SAFETY: this is the type of `syscall`.
    static SYSCALL: LazyLock<Syscall> =
        LazyLock::new(|| unsafe { std::mem::transmute(real_function(c"syscall")) });

    let at = |index: usize| arguments.get(index).copied().unwrap_or(0);
    // SAFETY: the caller has checked the arguments.
    unsafe { SYSCALL(number, at(0), at(1), at(2), at(3), at(4), at(5)) }
}

/// Sets `errno`, and returns the result of a failed call.
pub(crate) fn fail(error: c_int) -> c_int {
    // SAFETY: the pointer is to this thread's `errno`.
    unsafe { *libc::__errno_location() = error };
    -1
}

/// Waits until `word` may not be zero.
pub(crate) fn wait_on(word: &AtomicU32) {
    let operation = libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG;
    // SAFETY: the reference keeps the word valid.
    unsafe { call(libc::SYS_futex, &[word.as_ptr() as usize, operation as usize]) };
}

pub(crate) fn wake(word: &AtomicU32) {
    let operation = libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
    // SAFETY: the reference keeps the word valid.
    unsafe { call(libc::SYS_futex, &[word.as_ptr() as usize, operation as usize, 1]) };
}

pub(crate) fn thread_id() -> u32 {
    // SAFETY: the call has no arguments.
    unsafe { call(libc::SYS_gettid, &[]) as u32 }
}

/// Waits until the kernel has removed a thread that is ending.
pub(crate) fn wait_for_end(thread_id: u32) {
    let thread = [std::process::id() as usize, thread_id as usize];

    // SAFETY: signal 0 only looks for the thread, and neither call takes a pointer.
    unsafe {
        while call(libc::SYS_tgkill, &thread) == 0 {
            call(libc::SYS_sched_yield, &[]);
        }
    }
}

/// Fills in `revents`, without waiting.
pub(crate) fn poll(descriptors: &mut [libc::pollfd]) {
    // SAFETY: the pointer and the length are those of the slice.
    unsafe { libc::poll(descriptors.as_mut_ptr(), descriptors.len() as libc::nfds_t, 0) };
}

/// Tells the simulator that the process waits from `now` until `deadline`, and returns the time at
/// which it continues. Standard input is a socket to the simulator.
pub(crate) fn idle(now: u64, deadline: u64) -> u64 {
    let report = [now, deadline];
    let mut resumed_at = 0_u64;

    // SAFETY: the sizes are those of the two variables.
    unsafe {
        libc::write(0, report.as_ptr().cast(), size_of_val(&report));
        if libc::read(0, (&raw mut resumed_at).cast(), size_of::<u64>()) != 8 {
            // The simulator has ended.
            libc::_exit(1);
        }
    }
    resumed_at
}
