//! Decides which thread runs, and owns the process's time and randomness.
//!
//! A thread runs until it waits, and the seed chooses the next one. When all threads wait, the
//! simulator continues with other processes.
//!
//! **Invariant:** only the thread whose turn it is uses the scheduler, so its lock is always free.

use std::ffi::c_int;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};

use crate::kernel::{self, Conditions};
use crate::settings::SETTINGS;

/// A process that has run for this many nanoseconds lets the others catch up.
const TIME_SLICE: u64 = 500_000;
pub(crate) const NEVER: u64 = u64::MAX;

static SCHEDULER: LazyLock<Mutex<Scheduler>> = LazyLock::new(|| {
    Mutex::new(Scheduler {
        now: SETTINGS.started_at,
        // The first wait gets them from the simulator.
        conditions: Conditions::default(),
        random: SETTINGS.seed,
        threads: vec![Thread::default()],
        current: 0,
    })
});

pub(crate) struct Scheduler {
    /// In nanoseconds since the simulation began.
    now: u64,
    pub(crate) conditions: Conditions,
    random: u64,
    threads: Vec<Thread>,
    current: usize,
}

#[derive(Default)]
struct Thread {
    turn: Turn,
    waits_for: Option<(Event, u64)>,
    has_timed_out: bool,
}

/// What ends a wait before its deadline.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    Nothing,
    /// [`Scheduler::wake`] with this address.
    Wake(usize),
    Readable(c_int),
}

/// Lets one thread run. The word is zero, [`Turn::NOW`], or the ID of a thread that must end first.
#[derive(Clone, Default)]
pub(crate) struct Turn(Arc<AtomicU32>);

impl Turn {
    const NOW: u32 = u32::MAX;

    pub(crate) fn wait(&self) {
        loop {
            match self.0.swap(0, Ordering::Acquire) {
                0 => kernel::wait_on(&self.0),
                Self::NOW => return,
                // Its last steps free memory, which decides later addresses.
                ending => return kernel::wait_for_end(ending),
            }
        }
    }

    fn give(&self, word: u32) {
        self.0.store(word, Ordering::Release);
        kernel::wake(&self.0);
    }
}

pub(crate) fn scheduler() -> MutexGuard<'static, Scheduler> {
    SCHEDULER.try_lock().expect("only one thread runs")
}

/// Lets other threads run until `event` or `deadline`. Returns false at the deadline.
pub(crate) fn wait(event: Event, deadline: u64) -> bool {
    let mut state = scheduler();
    let own = state.current;
    state.threads[own].waits_for = Some((event, deadline));
    state.choose();

    if state.current != own {
        let own_turn = state.threads[own].turn.clone();
        let next_turn = state.threads[state.current].turn.clone();
        drop(state);

        next_turn.give(Turn::NOW);
        own_turn.wait();
        state = scheduler();
    }
    !state.threads[state.current].has_timed_out
}

/// Removes the calling thread, and lets the next one run once it has ended.
pub(crate) fn end_thread() {
    let mut state = scheduler();
    let own = state.current;
    state.threads.remove(own);
    state.choose();

    let next_turn = state.threads[state.current].turn.clone();
    drop(state);
    next_turn.give(kernel::thread_id());
}

impl Scheduler {
    pub(crate) fn now(&self) -> u64 {
        self.now
    }

    /// The next number of SplitMix64.
    pub(crate) fn random(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);

        let mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Adds a thread that is ready to run.
    pub(crate) fn add_thread(&mut self, turn: Turn) {
        self.threads.push(Thread { turn, ..Thread::default() });
    }

    /// Ends the waits of up to `count` threads for `address`, and returns their number.
    pub(crate) fn wake(&mut self, address: usize, count: usize) -> usize {
        let is_waiting = |thread: &&mut Thread| {
            thread.waits_for.is_some_and(|one| one.0 == Event::Wake(address))
        };

        let mut woken = 0;
        for thread in self.threads.iter_mut().filter(is_waiting).take(count) {
            thread.end_wait(false);
            woken += 1;
        }
        woken
    }

    /// Sets `current` to a thread that can run, and waits for the simulator until there is one.
    fn choose(&mut self) {
        self.now += self.conditions.step_time;
        loop {
            self.end_due_waits();

            let is_ready = |index: &usize| self.threads[*index].waits_for.is_none();
            let ready: Vec<usize> = (0..self.threads.len()).filter(is_ready).collect();
            let has_time =
                self.conditions.step_time > 0 && self.now - self.conditions.now < TIME_SLICE;
            if !ready.is_empty() && has_time {
                self.current = ready[self.random() as usize % ready.len()];
                return;
            }

            let deadlines = self.threads.iter().map(|one| one.waits_for.map_or(0, |one| one.1));
            self.conditions = kernel::idle(self.now, deadlines.min().unwrap_or(NEVER));
            self.now = self.conditions.now;
        }
    }

    fn end_due_waits(&mut self) {
        let mut descriptors = Vec::with_capacity(self.threads.len());
        for thread in &self.threads {
            // The kernel ignores a negative descriptor.
            let fd = if let Some((Event::Readable(fd), _)) = thread.waits_for { fd } else { -1 };
            descriptors.push(libc::pollfd { fd, events: libc::POLLIN, revents: 0 });
        }
        kernel::poll(&mut descriptors);

        for (thread, polled) in self.threads.iter_mut().zip(descriptors) {
            if polled.revents != 0 {
                thread.end_wait(false);
            } else if thread.waits_for.is_some_and(|(_, deadline)| deadline <= self.now) {
                thread.end_wait(true);
            }
        }
    }
}

impl Thread {
    fn end_wait(&mut self, has_timed_out: bool) {
        self.waits_for = None;
        self.has_timed_out = has_timed_out;
    }
}
