//! Which parts the gate and the search have.

use super::Subject::{Checkout, Sources};
use super::{Part, failed_seeds, work};
use crate::test::selections::{self, Selection};
use crate::test::tally::Tally;
use crate::test::{ci_tier, first_tier, portable};
use crate::{dist, fuzz};

/// The arguments of `cargo xtask faults` that together select each run on Gofka once, with the name
/// of their part and its minutes in the search.
const FAULTS: [(&str, &str, u64); 7] = [
    ("power", "power", 7),
    ("kill", "kill", 7),
    ("full", "full", 2),
    ("tiering", "tiering", 15),
    ("cluster-1", "cluster --no-kafka --slice 1/3", 17),
    ("cluster-2", "cluster --no-kafka --slice 2/3", 17),
    ("cluster-3", "cluster --no-kafka --slice 3/3", 17),
];

pub(super) fn all() -> Vec<Part> {
    gate().into_iter().chain(search()).collect()
}

/// The parts of the gate, in the order in which they start.
pub(super) fn gate() -> Vec<Part> {
    let mut parts = Vec::new();
    for (name, arguments, _) in FAULTS {
        // The search repeats each fault of a cluster three times, which would not fit here.
        let arguments = format!("{arguments} --times 1");
        parts.push(faults(&format!("faults-{name}"), arguments));
    }

    parts.push(failed_seeds::part("failed-seeds-binary", failed_seeds::OF_BINARY).fault_run());
    parts.extend(selections::GATE.map(selection));
    parts.extend([
        Part::new("packages", |_, _| work::packages()),
        Part::new("oldest-rust", |_, _| work::check_with_oldest_rust()).testing(Sources),
        failed_seeds::part("failed-seeds-sources", failed_seeds::OF_SOURCES).testing(Sources),
    ]);
    parts
}

/// The parts of the search. Those that have never run start in this order.
pub(super) fn search() -> Vec<Part> {
    let mut parts = vec![
        tier("first", first_tier).in_search(4),
        Part::new("simulator", |seed, _| work::simulate("node-sim", seed, 300))
            .testing(Sources)
            .seeded()
            .in_search(20),
        Part::new("mutations", |_, _| work::find_mutations()).testing(Sources).in_search(60),
        Part::new("operators", |seed, _| work::simulate("sim", seed, 470))
            .testing(Sources)
            .seeded()
            .in_search(5),
        Part::new("fuzz", |seed, _| fuzz::run_all(seed)).testing(Sources).seeded().in_search(16),
    ];

    for (name, arguments, minutes) in FAULTS {
        let part = faults(&format!("more-faults-{name}"), arguments.to_owned());
        parts.push(part.seeded().in_search(minutes));
    }
    for (tests, minutes) in selections::SEARCH {
        parts.push(selection(tests).in_search(minutes));
    }

    parts.extend([
        tier("ci", ci_tier).in_search(40),
        Part::new("three-nodes", |_, _| selections::three_nodes()).in_search(20),
        Part::new("features", |_, _| work::check_features()).testing(Sources).in_search(5),
        Part::new("portable-tests", |_, tally| portable::run(tally)).testing(Sources).in_search(15),
        Part::new("portable-faults", |seed, _| work::portable_faults(seed))
            .testing(Sources)
            .seeded()
            .in_search(15),
    ]);

    // What Apache Kafka's clusters lose fails no run, so one seed shows that these runs work.
    for slice in 1..=3 {
        let arguments = format!("cluster --only shipped --slice {slice}/3");
        parts.push(faults(&format!("kafka-faults-{slice}"), arguments).in_search(25));
    }
    for platform in dist::other_platforms() {
        let name = format!("dist-{}", platform.name);
        let part = Part::new(&name, move |_, _| dist::run_for(platform));
        parts.push(part.testing(Sources).in_search(35));
    }
    parts
}

fn faults(name: &str, arguments: String) -> Part {
    Part::new(name, move |seed, _| work::faults(&arguments, seed, &[])).fault_run()
}

fn selection(selection: Selection) -> Part {
    let mut part = Part::new(selection.name, move |seed, tally| {
        selection.run(&[("COMPAT_SEED", &seed.to_string())], tally)
    });

    part.is_seeded = selection.is_seeded;
    if selection.compiles_broker() { part.testing(Sources) } else { part }
}

/// A tier with other cases in its property tests, and other faults in its clusters.
fn tier(name: &str, tier: fn(&[(&str, &str)], &Tally)) -> Part {
    let part = Part::new(name, move |seed, tally| {
        let seed = seed.to_string();
        tier(&[("PROPTEST_RNG_SEED", &seed), ("COMPAT_SEED", &seed)], tally);
        Ok(())
    });
    part.testing(Checkout).seeded()
}

#[cfg(test)]
mod tests {
    use super::super::{Stage, choose};
    use super::*;

    #[test]
    fn the_name_of_a_part_selects_no_other_part() {
        let parts = all();
        for part in &parts {
            let chosen = choose(&parts, std::slice::from_ref(&part.name)).unwrap();
            assert_eq!(chosen.len(), 1, "{}", part.name);
        }
    }

    #[test]
    fn only_the_search_has_new_seeds() {
        assert!(gate().iter().all(|part| part.stage == Stage::Gate && !part.is_seeded));
        assert!(search().iter().all(|part| part.stage != Stage::Gate));
    }
}
