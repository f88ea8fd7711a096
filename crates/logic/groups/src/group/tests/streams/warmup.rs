//! Tests of tasks that wait until their next member has caught up.

use super::*;

/// A thread that reports offsets, and whose standby and warm-up tasks have not started.
fn cold(id: &'static str) -> Thread {
    Thread { copied: Some(0), ..thread(id) }
}

/// Creates `tasks` stateful tasks, all running on one thread.
fn running(tasks: usize) -> (App, Thread) {
    let mut app = App::new("in|||log", &format!("in={tasks} log={tasks}"));
    let mut one = cold("a");
    app.settle(&mut [&mut one]);
    (app, one)
}

impl App {
    /// The tasks of each thread once the group is stable, separated by `|`.
    fn rest(&mut self, threads: &mut [&mut Thread]) -> String {
        for _ in 0..12 {
            for thread in &mut *threads {
                self.beat(thread);
            }
        }
        let written = self.world.log.len();
        self.settle(threads);
        assert_eq!(self.world.log.len(), written);
        threads.iter().map(|it| shown(&it.owned)).collect::<Vec<_>>().join("|")
    }
}

#[test]
fn a_task_moves_when_its_copy_is_within_the_acceptable_lag_also_under_a_new_coordinator() {
    let ((mut app, mut one), mut two) = (running(2), cold("b"));
    assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0 a1|w1");
    app.world.restart();
    two.copied = Some(END - 10_001);
    assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0 a1|w1");
    two.copied = Some(END - 10_000);
    assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0|a1");
    assert_eq!(app.world.rebalances().pop(), Some(RebalanceReason::TaskWarmedUp));
}

#[test]
fn a_copy_whose_end_is_not_known_has_not_caught_up() {
    let ((mut app, mut one), mut two) = (running(2), cold("b"));
    app.rest(&mut [&mut one, &mut two]);
    let unknown = Some(two.owned.iter().map(|it| (it.1.clone(), i64::MAX)).collect());
    let report = app.heartbeat_of(&two);
    let reply = app.send(StreamsHeartbeat {
        offsets: Option::clone(&unknown),
        end_offsets: unknown,
        ..report
    });
    assert_eq!((reply.unwrap().epoch.0, app.described().unwrap().state), (two.epoch, "Stable"));
}

#[test]
fn as_many_warm_up_at_a_time_as_the_group_allows_and_none_begins_in_vain() {
    let ((mut app, mut one), mut two, mut three) = (running(9), cold("b"), cold("c"));
    assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0 a1 a2 a3 a4 a5 a6 a7 a8|w5 w6");
    let all = app.rest(&mut [&mut one, &mut two, &mut three]);
    assert_eq!(all, "a0 a1 a2 a3 a4 a5 a6 a7 a8|w5 w6|");
    (two.copied, three.copied) = (Some(END), Some(END));
    app.rest(&mut [&mut one, &mut two, &mut three]);
    assert_eq!(shown(&one.owned), "a0 a1 a2");
    assert!(shown(&two.owned).contains("a5 a6") && three.owned.len() == 3, "{two:?}");
}

#[test]
fn nothing_waits_without_state_within_a_process_or_for_a_client_that_does_not_report() {
    for (runs, mut two) in [("in", cold("b")), ("in|||log", cold("a2")), ("in|||log", thread("b"))]
    {
        let (mut app, mut one) = (App::new(runs, "in=2 log=2"), cold("a"));
        app.settle(&mut [&mut one]);
        assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0|a1", "{runs} {two:?}");
    }
}

#[test]
fn a_new_coordinator_waits_for_no_client_of_the_first_version() {
    let ((mut app, mut one), mut two) = (running(2), cold("b"));
    app.rest(&mut [&mut one, &mut two]);
    app.world.restart();
    let older = app.heartbeat_of(&two);
    app.send(StreamsHeartbeat { is_recent: false, ..older }).unwrap();
    app.beat(&mut one);
    assert_eq!(shown(&one.owned), "a0");
}

#[test]
fn waiting_tasks_move_when_warming_up_is_turned_off() {
    let ((mut app, mut one), mut two) = (running(6), cold("b"));
    assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0 a1 a2 a3 a4 a5|w3 w4");
    app.set("num.warmup.replicas", "0");
    assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0 a1 a2|a3 a4 a5");
}

#[test]
fn a_task_that_does_not_run_yet_waits_only_where_more_than_the_lag_would_be_read_again() {
    for (restored, expected) in [(10_000, "a0|a1"), (10_001, "a0 a1|w1")] {
        let (mut app, mut one) = running(2);
        one.restored = Some(restored);
        assert_eq!(app.rest(&mut [&mut one, &mut cold("b")]), expected);
    }
}

#[test]
fn the_copy_that_would_stay_behind_is_the_one_that_warms_up() {
    let ((mut app, mut one), mut two) = (running(6), cold("b"));
    app.set("num.standby.replicas", "1");
    assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0 a1 a2 a3 a4 a5|s0 s1 s2 s5 w3 w4");
    two.copied = Some(END);
    assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0 a1 a2 s3 s4 s5|a3 a4 a5 s0 s1 s2");
}

#[test]
fn the_tasks_of_a_lost_member_run_on_their_standbys_until_a_new_member_has_caught_up() {
    let (mut app, mut one) = running(2);
    let (mut two, mut three) = (Thread { copied: Some(END), ..thread("b") }, cold("c"));
    app.set("num.standby.replicas", "1");
    assert_eq!(app.rest(&mut [&mut one, &mut two]), "a0 s1|a1 s0");
    app.set("assignment.interval.ms", "1000");
    app.beat(&mut three);
    app.leave(&one, -1);
    app.world.pass(1000);
    assert_eq!(app.rest(&mut [&mut two, &mut three]), "a0 a1|s1 w0");
}

#[test]
fn members_report_each_second_after_a_change_and_until_their_tasks_run() {
    let (mut app, mut one) = running(2);
    let mut seconds = |app: &mut App, restored| {
        one.restored = restored;
        app.beat(&mut one).offsets_interval.as_secs()
    };
    for _ in 0..2 {
        assert_eq!(seconds(&mut app, None), 1);
        app.world.pass(30_000);
    }
    assert_eq!((seconds(&mut app, Some(0)), seconds(&mut app, None)), (1, 60));
}
