//! A leader that parks followers and gets ticks only on request decides like one that sees every
//! fetch and every tick.

use proptest::prelude::*;

use super::*;

#[derive(Clone, Copy, Debug)]
enum Event {
    Append,
    /// Of the first follower or the second, which has copied all that there is, or nothing more.
    Fetch {
        follower: usize,
        has_copied: bool,
    },
    Park(usize),
    Unpark(usize),
    Tick(u64),
    /// The controller responds to the last request.
    IsrResponse(Result<(), ErrorCode>),
    /// The controller takes a follower out by itself.
    TakeOut(usize),
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let follower = || 0..2_usize;
    let answers = [Ok(()), Err(ErrorCode::IneligibleReplica), Err(ErrorCode::RequestTimedOut)];
    let event = prop_oneof![
        2 => Just(Event::Append),
        8 => (follower(), any::<bool>())
            .prop_map(|(follower, has_copied)| Event::Fetch { follower, has_copied }),
        4 => follower().prop_map(Event::Park),
        1 => follower().prop_map(Event::Unpark),
        6 => prop::sample::select(&[1, 1_000, LAG_MAX / 2][..]).prop_map(Event::Tick),
        2 => prop::sample::select(answers.to_vec()).prop_map(Event::IsrResponse),
        1 => follower().prop_map(Event::TakeOut),
    ];
    prop::collection::vec(event, 0..200)
}

struct Pair {
    /// Sees every event.
    plain: Leader,
    parking: Leader,
    sessions: [SessionTime; 2],
    is_parked: [bool; 2],
    offsets: [i64; 2],
    end: i64,
    now: MonotonicMs,
    epoch: i32,
    asked: Option<IsrChange>,
}

fn id(follower: usize) -> i32 {
    follower as i32 + 2
}

impl Pair {
    fn new() -> Self {
        let leader = Case::new(&[1, 2, 3]).leader;
        Self {
            plain: leader.clone(),
            parking: leader,
            sessions: Default::default(),
            is_parked: [false; 2],
            offsets: [8; 2],
            end: 10,
            now: MonotonicMs(0),
            epoch: 7,
            asked: None,
        }
    }

    fn both(&mut self, event: impl Fn(&mut Leader) -> Step) {
        let step = event(&mut self.plain);
        assert_eq!(event(&mut self.parking), step);
        self.asked = step.isr_change.or(self.asked.take());
    }

    fn set_isr(&mut self, isr: &[i32]) {
        self.epoch += 1;
        let (now, members) = (self.now, members(self.epoch, isr));
        self.both(|leader| leader.members_changed(now, &members));
        self.is_parked = [0, 1].map(|at| self.is_parked[at] && isr.contains(&id(at)));
    }

    fn fetch(&mut self, at: usize, has_copied: bool) {
        self.offsets[at] = if has_copied { self.end } else { self.offsets[at] };
        let (now, fetch) = (self.now, fetch(id(at), self.offsets[at]));
        self.sessions[at].fetched(now);
        if self.is_parked[at] {
            assert_eq!(self.plain.fetched(now, fetch), Ok(Step::default()));
        } else {
            self.both(|leader| leader.fetched(now, fetch).unwrap());
        }
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Append => {
                (self.end, self.is_parked) = (self.end + 1, [false; 2]);
                let end = Offset(self.end);
                self.both(|leader| leader.own_progress(end, end));
            }
            Event::Fetch { follower, has_copied } => self.fetch(follower, has_copied),
            Event::Park(at) => {
                let (replica, offset) = (NodeId(id(at)), Offset(self.offsets[at]));
                self.is_parked[at] |= self.parking.park(replica, offset, &self.sessions[at]);
            }
            Event::Unpark(at) => {
                self.parking.unpark(&self.sessions[at]);
                self.is_parked[at] = false;
            }
            Event::Tick(after) => {
                let now = MonotonicMs(self.now.0 + after);
                self.now = now;
                if self.parking.wants_time() {
                    self.both(|leader| leader.tick(now));
                } else {
                    assert_eq!(self.plain.tick(now), Step::default());
                }
            }
            Event::IsrResponse(answer) => {
                let Some(change) = self.asked.take() else { return };
                let is_stale = change.partition_epoch.0 != self.epoch;
                let answer = if is_stale { Err(ErrorCode::InvalidUpdateVersion) } else { answer };
                self.both(|leader| leader.altered(&change, answer));
                if answer.is_ok() {
                    self.set_isr(&change.isr.iter().map(|(id, _)| id.0).collect::<Vec<_>>());
                }
            }
            Event::TakeOut(at) => {
                let isr = self.plain.isr().iter().map(|member| member.0);
                self.set_isr(&isr.filter(|member| *member != id(at)).collect::<Vec<_>>());
            }
        }
    }
}

proptest! {
    #[test]
    fn parking_and_resting_change_no_decision(events in events()) {
        let mut pair = Pair::new();
        for event in events {
            pair.happen(event);
            prop_assert_eq!(pair.parking.parked(), pair.is_parked.iter().filter(|is| **is).count());
            for ago in [0, 1_000, LAG_MAX] {
                let since = MonotonicMs(pair.now.0.saturating_sub(ago));
                prop_assert_eq!(pair.parking.is_followed(since), pair.plain.is_followed(since));
            }
        }
    }
}

#[test]
fn only_a_member_that_has_all_is_parked_and_lets_the_leader_rest() {
    let (mut case, session) = (Case::new(&[1, 2]), SessionTime::default());
    let park = |case: &mut Case, id| case.leader.park(NodeId(id), Offset(10), &session);
    assert!(!park(&mut case, 2), "it has not fetched yet");
    case.fetch(2, 10);
    let change = case.join(3, 10).unwrap();
    assert!(park(&mut case, 2) && !park(&mut case, 3) && case.leader.wants_time());
    case.accept(&change);
    assert!(park(&mut case, 3) && !case.leader.wants_time());
    case.own(11);
    assert!(case.leader.parked() == 0 && case.leader.wants_time());
}
