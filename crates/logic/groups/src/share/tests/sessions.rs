//! Epochs, partitions and limits of share sessions.

use super::*;

fn member(name: &str) -> SessionKey {
    SessionKey { group: GroupId::new("g"), member: MemberId::new(name) }
}

#[test]
fn requests_come_in_turn() {
    let (mut sessions, a) = (ShareSessions::new(9, 9), member("a"));
    assert_eq!(sessions.fetch(&a, (7, 1), &[], &[]), Err(ErrorCode::ShareSessionNotFound));
    assert_eq!(sessions.acknowledge(&a, 0), Err(ErrorCode::InvalidShareSessionEpoch));
    assert!(sessions.fetch(&a, (7, 0), &[], &[]).is_ok());
    assert_eq!(sessions.acknowledge(&a, 1), Ok(()));
    assert_eq!(sessions.fetch(&a, (7, 1), &[], &[]), Err(ErrorCode::InvalidShareSessionEpoch));
    assert_eq!(sessions.acknowledge(&a, SESSION_CLOSES), Ok(()));
    assert_eq!((sessions.of_connection(7), sessions.of_connection(8)), (vec![a.clone()], vec![]));
    assert!(sessions.has_group(&a.group) && !sessions.has_group(&GroupId::new("f")));
}

#[test]
fn partitions_are_added_and_forgotten_and_take_turns() {
    let (mut sessions, a) = (ShareSessions::new(9, 9), member("a"));
    sessions.fetch(&a, (7, 0), &[id(0), id(1)], &[]).expect("there is room");
    let fetching = sessions.fetch(&a, (7, 1), &[id(1), id(2)], &[id(0)]);
    let Fetching { partitions, added, .. } = fetching.expect("it is its turn");
    assert_eq!((partitions, added), (vec![id(2), id(1)], [id(2)].into()));
}

#[test]
fn sessions_and_their_partitions_have_limits() {
    let mut sessions = ShareSessions::new(2, 3);
    let mut open = |name, count| {
        let named: Vec<_> = (0..count).map(id).collect();
        sessions.fetch(&member(name), (7, 0), &named, &[]).is_ok()
    };
    let opened = [open("a", 2), open("b", 2), open("b", 1), open("c", 0), open("a", 2)];
    assert_eq!(opened, [true, false, true, false, true]);
}

#[test]
fn one_session_cannot_use_up_the_limit_of_all() {
    let (mut sessions, a) = (ShareSessions::new(9, usize::MAX), member("a"));
    let named: Vec<_> = (0..50_000).map(id).collect();
    assert!(sessions.fetch(&a, (7, 0), &named, &[]).is_ok());
    let refused = sessions.fetch(&a, (7, 1), &[id(50_000)], &[]);
    assert_eq!(refused, Err(ErrorCode::ShareSessionLimitReached));
    assert_eq!(sessions.connection_of(&a), None);
}
