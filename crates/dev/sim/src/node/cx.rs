//! The context of an event: a process's view of the world, and the effects that it requests.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{BrokerEpoch, Offset, Uuid};
use gofka_core::replica::IsrChange;
use gofka_core::tiered::StoredLog;
use gofka_core::time::Now;

use crate::Mutation;
use crate::fact::Fact;
use crate::messages::{Address, Call, Message, PartitionId};
use crate::plan::Plan;
use crate::random::Random;

/// Why a process wakes up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Timer {
    /// Every few dozen milliseconds.
    Tick,
    /// The disk is done with a log.
    Sync(PartitionId),
    /// The wait of a task of tiered storage has ended.
    Task(Call),
}

/// Something to be done in the world, in order.
#[derive(Debug)]
pub(crate) enum Effect {
    Send(Address, Message),
    /// After this long by the process's own clock.
    Wake(Duration, Timer),
    Tell(Fact),
}

/// Numbers that are given once in a world.
#[derive(Debug, Default)]
pub(crate) struct Numbers {
    calls: Cell<Call>,
    ids: Cell<u128>,
}

impl Numbers {
    pub(crate) fn call(&self) -> Call {
        self.calls.set(self.calls.get() + 1);
        self.calls.get()
    }

    pub(crate) fn id(&self) -> Uuid {
        self.ids.set(self.ids.get() + 1);
        Uuid::from_u128(self.ids.get())
    }
}

pub(crate) struct Cx<'a> {
    /// By the clocks of the machine.
    pub(crate) now: Now,
    pub(crate) plan: &'a Plan,
    pub(crate) random: &'a mut Random,
    pub(crate) numbers: &'a Numbers,
    pub(crate) effects: Vec<Effect>,
    /// The registration of the node's broker, once it has one.
    pub(crate) broker_epoch: Option<BrokerEpoch>,
    /// Changes of in-sync replicas that the controller is to be asked for.
    pub(crate) changes: Vec<(PartitionId, IsrChange)>,
    /// The offsets that reads need from the object store.
    pub(crate) downloads: Vec<(PartitionId, Offset, Arc<StoredLog>)>,
}

impl<'a> Cx<'a> {
    pub(crate) fn new(
        now: Now,
        plan: &'a Plan,
        random: &'a mut Random,
        numbers: &'a Numbers,
    ) -> Self {
        let (effects, changes, downloads) = Default::default();
        Self { now, plan, random, numbers, effects, broker_epoch: None, changes, downloads }
    }

    pub(crate) fn send(&mut self, to: Address, message: Message) {
        self.effects.push(Effect::Send(to, message));
    }

    pub(crate) fn wake(&mut self, after: Duration, timer: Timer) {
        self.effects.push(Effect::Wake(after, timer));
    }

    pub(crate) fn tell(&mut self, fact: Fact) {
        self.effects.push(Effect::Tell(fact));
    }

    pub(crate) fn call(&self) -> Call {
        self.numbers.call()
    }

    /// Whether this deliberate fault is switched on.
    pub(crate) fn has(&self, mutation: Mutation) -> bool {
        self.plan.mutation == Some(mutation)
    }
}
