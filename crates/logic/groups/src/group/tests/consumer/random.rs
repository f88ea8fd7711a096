//! Clients of both protocols join, leave and lose responses while the coordinator restarts. No
//! partition ever has two consumers, and in the end each has one.

use proptest::prelude::*;

use super::*;

const NEWER: [&str; 3] = ["a", "b", "c"];
const CLIENTS: usize = 6;

#[derive(Clone, Debug)]
enum Action {
    /// The client's next request, whose response may be lost.
    Step {
        client: usize,
        is_heard: bool,
    },
    Leave(usize),
    Grow,
    Restart,
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let step = (0..CLIENTS, proptest::bool::weighted(0.85));
    let action = prop_oneof![
        30 => step.prop_map(|(client, is_heard)| Action::Step { client, is_heard }),
        5 => (0..CLIENTS).prop_map(Action::Leave),
        1 => Just(Action::Grow),
        1 => Just(Action::Restart),
    ];
    proptest::collection::vec(action, 0..200)
}

/// The state of a classic client.
#[derive(Clone, Debug)]
enum Phase {
    Joins,
    AwaitsJoin(ReplyTo),
    Syncs(Vec<(MemberId, Bytes)>),
    AwaitsSync(ReplyTo),
    Reads,
}

struct Run {
    group: Group,
    newer: Vec<Option<Consumer>>,
    older: Vec<Option<(Classic, Phase)>>,
    fresh: u128,
}

impl Run {
    fn partitions(&self) -> Vec<i32> {
        (0..).take(self.group.cluster.topics[TOPIC].partitions).collect()
    }

    fn act(&mut self, action: &Action) {
        match *action {
            Action::Step { client, is_heard } if client < NEWER.len() => {
                self.beat(client, is_heard);
            }
            Action::Step { client, .. } => self.step(client - NEWER.len()),
            Action::Leave(client) if client < NEWER.len() => {
                if let Some(client) = self.newer[client].take() {
                    let _ = self.group.unheard(&Consumer { epoch: -1, ..client });
                }
            }
            Action::Leave(client) => {
                if let Some((client, _)) = self.older[client - NEWER.len()].take() {
                    self.group.world.leave(&[(client.id.as_str(), None)]);
                }
            }
            Action::Grow => self.group.make_topic(TOPIC, self.partitions().len() + 1),
            Action::Restart => self.group.restart(),
        }
    }

    fn beat(&mut self, number: usize, is_heard: bool) {
        let client = self.newer[number].get_or_insert_with(|| consumer(NEWER[number]));
        match self.group.unheard(client) {
            _ if !is_heard => {}
            Ok(reply) => (client.epoch, client.owned) = (reply.epoch.0, reply.assignment.unwrap()),
            Err(ErrorCode::FencedMemberEpoch) => *client = consumer(client.id),
            Err(error) => panic!("{client:?}: {error}"),
        }
    }

    fn step(&mut self, number: usize) {
        let partitions = self.partitions();
        let world = &mut self.group.world;
        let (client, phase) = self.older[number].get_or_insert((Classic::new(""), Phase::Joins));
        let before = std::mem::replace(phase, Phase::Joins);
        let error = match before {
            Phase::Joins => {
                self.fresh += 1;
                let fresh = Uuid::from_u128(self.fresh);
                let join = Join { fresh, knows_member_id_required: true, ..client.join() };
                *phase = Phase::AwaitsJoin(world.join(join));
                return;
            }
            Phase::Syncs(shares) => {
                return *phase = Phase::AwaitsSync(world.send(client.sync(shares)));
            }
            Phase::AwaitsJoin(to) | Phase::AwaitsSync(to) => {
                match world.replies.remove(&to) {
                    None => return *phase = before,
                    Some(Reply::Join(reply)) if reply.error == ErrorCode::None => {
                        client.joined(&reply);
                        return *phase = Phase::Syncs(lead(&reply, &partitions));
                    }
                    Some(Reply::Join(reply)) if reply.error == ErrorCode::MemberIdRequired => {
                        return client.id = reply.member;
                    }
                    Some(Reply::Sync(reply)) if reply.error == ErrorCode::None => {
                        let before = client.owned.clone();
                        client.synced(&reply.assignment);
                        // A client that has revoked partitions reports this by rejoining.
                        if before.iter().any(|it| !client.owned.contains(it)) {
                            return;
                        }
                        ErrorCode::None
                    }
                    Some(
                        Reply::Join(JoinReply { error, .. }) | Reply::Sync(SyncReply { error, .. }),
                    ) => error,
                    Some(_) => ErrorCode::NotCoordinator,
                }
            }
            Phase::Reads => world.heartbeat(&client.id, client.generation),
        };
        match error {
            ErrorCode::None => *phase = Phase::Reads,
            ErrorCode::RebalanceInProgress | ErrorCode::NotCoordinator => {}
            ErrorCode::IllegalGeneration => client.owned.clear(),
            ErrorCode::UnknownMemberId => *client = Classic::new(""),
            other => panic!("{client:?}: {other}"),
        }
    }

    /// The partitions being consumed, listed once per consumer.
    fn read(&self) -> Vec<i32> {
        let newer = self.newer.iter().flatten().flat_map(|client| indexes(&client.owned));
        let older = self.older.iter().flatten().flat_map(|(client, _)| client.owned.clone());
        let mut all: Vec<i32> = newer.chain(older).collect();
        all.sort_unstable();
        all
    }
}

/// A cooperative leader's assignment: round robin, without partitions that another member owns.
fn lead(reply: &JoinReply, partitions: &[i32]) -> Vec<(MemberId, Bytes)> {
    let owned = |metadata: &[u8]| metadata[SUBSCRIPTION.len() + 14..].as_chunks().0.to_vec();
    let share = |(at, member): (usize, &crate::group::reply::JoinedMember)| {
        let others = || reply.members.iter().filter(|other| other.member != member.member);
        let is_free =
            |it: &i32| others().all(|other| !owned(&other.metadata).contains(&it.to_be_bytes()));
        let own = partitions.iter().copied().skip(at).step_by(reply.members.len()).filter(is_free);
        (member.member.clone(), embedded_assignment(&own.collect::<Vec<_>>()))
    };
    reply.members.iter().enumerate().map(share).collect()
}

/// The log after compaction: the last record of each key, and no tombstones.
fn compacted(log: &[(Bytes, Option<Bytes>)]) -> Vec<(Bytes, Option<Bytes>)> {
    let last: BTreeMap<&Bytes, usize> =
        log.iter().enumerate().map(|(at, it)| (&it.0, at)).collect();
    let kept =
        log.iter().enumerate().filter(|(at, (key, value))| last[key] == *at && value.is_some());
    kept.map(|(_, record)| record.clone()).collect()
}

proptest! {
    #[test]
    fn no_partition_has_two_readers_and_in_the_end_each_has_one(actions in actions()) {
        let (newer, older) = (vec![None; NEWER.len()], vec![None; CLIENTS - NEWER.len()]);
        let mut run = Run { group: Group::new(5), newer, older, fresh: 0 };
        for action in &actions {
            run.act(action);
            prop_assert!(run.read().is_sorted_by(|one, next| one < next), "{:?}", run.read());
        }
        let id = GroupId::new(GROUP);
        let loaded = replayed(&compacted(&run.group.world.log));
        let live = run.group.world.shard.durable();
        prop_assert_eq!(loaded.consumer_group(&id), live.consumer_group(&id));
        let newer = run.newer.iter().map(Option::is_some);
        let is_there = newer.chain(run.older.iter().map(Option::is_some));
        let present: Vec<usize> = is_there.enumerate().filter(|it| it.1).map(|it| it.0).collect();
        // Long enough for the sessions of members restored by a restart to expire.
        for _ in 0..100 {
            for client in present.iter().copied() {
                run.act(&Action::Step { client, is_heard: true });
            }
            run.group.world.pass(1_000);
        }
        // A real classic leader detects new partitions itself; these clients do not.
        if run.group.described().is_some() && !present.is_empty() {
            prop_assert_eq!(run.read(), run.partitions());
            prop_assert_eq!(run.group.describe().state, "Stable");
        } else if !present.is_empty() {
            prop_assert!(run.read().starts_with(&[0, 1, 2, 3, 4]), "{:?}", run.read());
        }
    }
}
