//! Tests of the descriptions of topologies (KIP-1331).

use super::*;
use crate::group::streams::TopologyDescription;

impl App {
    fn store(&mut self, member: &str, topology_epoch: i32, text: &str) -> Result<(), ErrorCode> {
        let member = member_of(&MemberId::new(member), -1);
        let description = Bytes::copy_from_slice(text.as_bytes());
        let sent = TopologyDescription { member, topology_epoch, description };
        match self.world.ask(Command::StoreDescription(sent)) {
            Reply::StoreDescription(outcome) => outcome.map_err(|error| error.code),
            other => panic!("no reply to a description but {other:?}"),
        }
    }

    fn description(&mut self) -> Option<Bytes> {
        self.described().unwrap().description
    }
}

#[test]
fn one_member_is_asked_and_ever_more_rarely() {
    let (mut app, mut one) = (App::new("in", "in=1"), thread("a"));
    let older = StreamsHeartbeat { is_recent: false, ..app.heartbeat_of(&thread("b")) };
    assert!(!app.send(older).unwrap().wants_description);
    let mut asked_at = Vec::new();
    for second in (0..=12_000).step_by(30) {
        asked_at.extend(app.beat(&mut one).wants_description.then_some(second));
        assert!(!app.beat(&mut one).wants_description);
        app.world.pass(30_000);
    }
    assert_eq!(asked_at, [0, 30, 90, 210, 450, 930, 1890, 3810, 7410, 11_010]);
}

#[test]
fn a_member_with_an_older_topology_is_not_asked() {
    let (mut app, mut one) = (App::new("in", "in=1"), thread("a"));
    app.topology = Arc::new(Topology { epoch: 1, ..topology("in") });
    app.beat(&mut one);
    app.world.restart();
    app.topology = Arc::new(topology("in"));
    assert!(!app.beat(&mut thread("b")).wants_description);
    assert!(app.beat(&mut one).wants_description);
}

#[test]
fn a_description_outlasts_coordinator_and_members_and_ends_with_its_group() {
    let (mut app, mut one) = (App::new("in", "in=1"), thread("a"));
    app.beat(&mut one);
    assert_eq!((app.store("a", 0, "first"), app.store("a", 0, "second")), (Ok(()), Ok(())));
    let written = app.world.log.len();
    assert_eq!((app.store("a", 0, "second"), app.world.log.len()), (Ok(()), written));
    app.world.restart();
    let reply = app.beat(&mut one);
    assert_eq!((reply.wants_description, reply.tasks), (false, None));
    app.leave(&one, -1);
    assert_eq!(app.description(), Some("second".into()));
    app.world.ask(Command::DeleteGroup(GroupId::new(GROUP)));
    assert!(app.beat(&mut thread("a")).wants_description);
    assert_eq!(app.description(), None);
}

#[test]
fn a_refused_description_keeps_the_previous_one() {
    let mut app = App::new("in", "in=1");
    assert_eq!(app.store("a", 0, "text"), Err(ErrorCode::GroupIdNotFound));
    app.beat(&mut thread("a"));
    let largest = "x".repeat(512 << 10);
    app.store("a", 0, &largest).unwrap();
    let too_large = Err(ErrorCode::StreamsTopologyDescriptionUpdateFailed);
    assert_eq!(app.store("b", 0, "text"), Err(ErrorCode::UnknownMemberId));
    assert_eq!(app.store("a", 1, "text"), Err(ErrorCode::InvalidRequest));
    assert_eq!(app.store("a", 0, &format!("{largest}x")), too_large);
    app.world.settings = Arc::new(GroupSettings { record_bytes_max: 1000, ..Default::default() });
    app.world.restart();
    assert_eq!(app.store("a", 0, &largest[..1000]), too_large);
    assert_eq!(app.description(), Some(largest.into()));
}
