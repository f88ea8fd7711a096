//! Chaos against sequences of requests.

use super::*;
use crate::messages::Subject;
use crate::rule::Rule;
use crate::rule::tests::spec;
use crate::rule_set::RuleSet;

fn write(topics: &[&str], time_ms: i64) -> ClientRequest {
    let partitions = topics.iter().map(|topic| ((*topic).to_owned(), Some(0))).collect();
    let subject = Subject { partitions, ..Subject::default() }.with(Property::AcksAll, true);
    ClientRequest { node: 1, version: 9, time_ms, subject, ..ClientRequest::default() }
}

fn commit(group: &str, topic: &str, time_ms: i64) -> ClientRequest {
    let mut request = write(&[topic], time_ms);
    request.api = ApiKey::OffsetCommit as i16;
    request.subject.groups = vec![group.to_owned()];
    request.subject.member = Some("m".to_owned());
    request
}

fn chaos(seed: u64) -> Chaos {
    Chaos::new(seed, ChaosLimits::default(), 1)
}

/// The decisions for a write every 100 ms, for 100 s.
fn steady_writes(mut chaos: Chaos) -> Vec<Option<ChaosFault>> {
    let mut decisions = Vec::new();
    for number in 0..1_000 {
        let fault = chaos.decide(&write(&["a", "b"], number * 100));
        if fault.as_ref().is_some_and(|fault| !fault.actions().is_empty()) {
            chaos.note_end_of_action();
        }
        decisions.push(fault);
    }
    decisions
}

fn commands(chaos: Chaos) -> String {
    let faults = steady_writes(chaos).into_iter().flatten();
    faults.map(|fault| fault.command() + "\n").collect()
}

#[test]
fn each_choice_is_a_valid_rule() {
    for moment in &MOMENTS {
        for (_, effect) in moment.opening.concat().iter().chain(moment.others) {
            Rule::new(rule(moment, "name", *effect, 0)).unwrap();
        }
    }
}

#[test]
fn a_seed_gives_the_same_faults_and_so_do_the_listed_rules() {
    let decisions = steady_writes(chaos(7));
    assert_eq!(decisions, steady_writes(chaos(7)));
    assert_ne!(decisions, steady_writes(chaos(8)));
    let mut rules = RuleSet::default();
    for fault in decisions.iter().flatten() {
        rules.add(spec(fault.command().strip_prefix("gofka fault add ").unwrap())).unwrap();
    }
    for decision in decisions {
        let fired = rules.decide(&write(&["a", "b"], 0)).and_then(|fault| rules.get(fault.rule));
        assert_eq!(fired.map(|state| ChaosFault::Rule(Box::new(state.rule))), decision);
    }
}

#[test]
fn the_first_write_takes_effect_and_fails_and_a_burst_fails_only_twice() {
    for seed in 0..50 {
        let mut chaos = chaos(seed);
        let burst = (0..1_000).map(|time| chaos.decide(&write(&["a", "b", "c"], time)));
        let burst: Vec<Option<ChaosFault>> = burst.collect();
        let first = burst[0].as_ref().unwrap().command();
        assert!(first.ends_with("TIMED_OUT") || first.ends_with("AFTER_APPEND"), "{first}");
        assert_eq!(burst.iter().flatten().count(), 2);
    }
}

#[test]
fn a_disrupted_group_gets_no_fault_until_it_has_committed() {
    let mut chaos = chaos(1);
    assert!(chaos.decide(&commit("g", "a", 0)).unwrap().command().ends_with("UNKNOWN_MEMBER_ID"));
    assert_eq!((1..60).find_map(|second| chaos.decide(&commit("g", "a", second * 1_000))), None);
    chaos.note_completion(&Completion {
        api: ApiKey::OffsetCommit as i16,
        group: Some("g".to_owned()),
        commits: vec![("a".to_owned(), 0, 1)],
        ..Completion::default()
    });
    let next = (0..3).find_map(|_| chaos.decide(&commit("g", "a", 60_000)));
    assert!(next.unwrap().command().contains("--rebalance"));
}

#[test]
fn only_the_listed_topics_and_groups_get_faults() {
    let requests = [write(&["a1"], 0), write(&["b"], 0), commit("g", "b", 0), commit("h", "a1", 0)];
    for (topics, groups, expected) in [
        (vec!["a*".to_owned()], Vec::new(), [true, false, false, true]),
        (Vec::new(), vec![" g".to_owned()], [false, false, true, false]),
        (vec!["a1".to_owned()], vec!["g".to_owned()], [true, false, true, false]),
    ] {
        let mut chaos = Chaos::new(1, ChaosLimits { topics, groups, kinds: Vec::new() }, 1);
        assert_eq!(requests.each_ref().map(|request| chaos.decide(request).is_some()), expected);
    }
}

#[test]
fn errors_for_the_application_are_opt_in() {
    assert!(!commands(chaos(1)).contains("INVALID_RECORD"));
    let limits = ChaosLimits { kinds: vec![Kind::RejectedWrite], ..ChaosLimits::default() };
    let lines = commands(Chaos::new(1, limits, 3));
    assert!(!lines.is_empty() && lines.lines().all(|line| line.contains("INVALID_RECORD")));
}

#[test]
fn nodes_stop_only_if_a_majority_remains() {
    for (nodes, expected) in [(1, [false, false]), (2, [true, false]), (3, [true, true])] {
        let lines = commands(Chaos::new(1, ChaosLimits::default(), nodes));
        assert_eq!([lines.contains("move-leader a"), lines.contains("start 1")], expected);
    }
}

#[test]
fn a_rule_is_written_in_the_language_of_the_test() {
    let line = |flags, syntax| ChaosFault::Rule(Box::new(spec(flags))).line(syntax);
    assert_eq!(line("--delay 400ms", Syntax::Python), "gofka_broker.faults.add(delay=0.4)");
    assert_eq!(line("--group 'a\"'", Syntax::Python), r#"gofka_broker.faults.add(group="a\"")"#);
    let node = line("--lose-response", Syntax::Node);
    assert_eq!(node, "await broker.faults.add({ loseResponse: true })");
}
