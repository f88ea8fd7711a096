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

/// How the machine behaves until the process next waits for the simulator. Times are in
/// nanoseconds. `process.rs` in `gofka-node-sim` sends the fields in this order.
#[derive(Clone, Copy, Default)]
#[repr(C)]
pub(crate) struct Conditions {
    pub(crate) now: u64,
    /// What each wait takes, so that no loop stops the time. Reading the clock takes none, because
    /// the allocator reads it too, depending on sizes such as that of an inode number.
    pub(crate) step_time: u64,
    pub(crate) sync_time: u64,
    pub(crate) byte_time: u64,
    pub(crate) disk_hangs_until: u64,
    /// The process gets this signal now, unless it is zero.
    signal: u64,
}

/// Tells the simulator that the process waits from `now` until `deadline`, and returns when it
/// continues. Standard input is a socket to the simulator.
pub(crate) fn idle(now: u64, deadline: u64) -> Conditions {
    let report = [now, deadline];
    let mut conditions = Conditions::default();
    let size = size_of::<Conditions>();

    // SAFETY: the sizes are those of the two variables, for which any bytes are valid.
    unsafe {
        libc::write(0, report.as_ptr().cast(), size_of_val(&report));
        if libc::read(0, (&raw mut conditions).cast(), size) != size as isize {
            // The simulator has ended.
            libc::_exit(1);
        }
        if conditions.signal != 0 {
            libc::raise(conditions.signal as c_int);
        }
    }
    conditions
}
