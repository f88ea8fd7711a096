//! Replaces the start and the end of threads, so that the scheduler knows each one.

use std::ffi::{CStr, c_char, c_int, c_void};
use std::mem::transmute;
use std::sync::LazyLock;

use libc::{pthread_attr_t, pthread_key_t, pthread_t};

use crate::kernel::real_function;
use crate::scheduler::{self, Event, NEVER, Turn, scheduler};

/// This thread waits in a raw system call, which cannot be replaced. Without it, a node finds
/// another program's edit of a segment at the next read.
const NEVER_RUNS: &CStr = c"segment-edits";

type Routine = unsafe extern "C" fn(*mut c_void) -> *mut c_void;
type Create =
    unsafe extern "C" fn(*mut pthread_t, *const pthread_attr_t, Routine, *mut c_void) -> c_int;

/// Its destructor runs after those of Rust's thread-local values, which may still wait.
static END_KEY: LazyLock<pthread_key_t> = LazyLock::new(|| {
    let mut key = 0;
    // SAFETY: the pointer is to a variable.
    assert_eq!(unsafe { libc::pthread_key_create(&raw mut key, Some(end)) }, 0);
    key
});

struct Start {
    routine: Routine,
    argument: *mut c_void,
    turn: Turn,
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    thread: *mut pthread_t,
    attributes: *const pthread_attr_t,
    routine: Routine,
    argument: *mut c_void,
) -> c_int {
    let turn = Turn::default();
    let start = Box::into_raw(Box::new(Start { routine, argument, turn: turn.clone() }));

    // SAFETY: the type is that of the real function, and `begin` takes the box.
    let error = unsafe {
        let create = transmute::<*mut c_void, Create>(real_function(c"pthread_create"));
        create(thread, attributes, begin, start.cast())
    };
    if error == 0 {
        scheduler().add_thread(turn);
    }
    error
}

unsafe extern "C" fn begin(start: *mut c_void) -> *mut c_void {
    // SAFETY: the pointer is the box of `pthread_create`, with the caller's routine and argument.
    unsafe {
        let start = Box::from_raw(start.cast::<Start>());
        start.turn.wait();

        libc::pthread_setspecific(*END_KEY, std::ptr::dangling());
        (start.routine)(start.argument)
    }
}

extern "C" fn end(_: *mut c_void) {
    // SAFETY: the function has no arguments.
    let own = unsafe { libc::pthread_self() };

    scheduler().wake(own as usize, usize::MAX);
    scheduler::end_thread();
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(thread: pthread_t, result: *mut *mut c_void) -> c_int {
    loop {
        // SAFETY: the arguments are the caller's.
        match unsafe { libc::pthread_tryjoin_np(thread, result) } {
            libc::EBUSY => scheduler::wait(Event::Wake(thread as usize), NEVER),
            error => return error,
        };
    }
}

/// Rust's threads name themselves before they run anything else.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_setname_np(_: pthread_t, name: *const c_char) -> c_int {
    // SAFETY: the caller's name ends in NUL.
    if unsafe { CStr::from_ptr(name) } == NEVER_RUNS {
        scheduler::wait(Event::Nothing, NEVER);
    }

    // SAFETY: the same.
    unsafe { libc::prctl(libc::PR_SET_NAME, name) }
}
