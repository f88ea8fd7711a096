//! The long tests, in named parts: the gate of a release, and the search for new bugs (ADR 28).
//!
//! `catalog` lists the parts, and `work` has those that are no selection of tests. `gate` and
//! `search` choose parts, and `runner` starts each as `cargo xtask test --part NAME`. `history`
//! stores the results with the hashes of their `inputs`, and `report` prints them.

mod catalog;
mod failed_seeds;
pub(super) mod gate;
mod history;
mod inputs;
mod report;
mod runner;
pub(super) mod search;
mod work;

use super::tally::Tally;

/// Gets the seed of the run. A failed test counts in the tally, and is no error.
type Work = Box<dyn Fn(u64, &Tally) -> Result<(), String> + Sync>;

struct Part {
    name: String,
    work: Work,
    stage: Stage,
    subject: Subject,
    /// Whether another seed gives another test.
    is_seeded: bool,
    /// Fault runs write at a fixed rate and need most loop devices, so only one runs at a time.
    is_fault_run: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Gate,
    /// With an estimate of its time on 2 cores, without builds and installations.
    Search {
        minutes: u64,
    },
}

/// What a part tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Subject {
    /// The binary that `GOFKA_BIN` names.
    Binary,
    /// The broker's sources, which the part compiles.
    Sources,
    /// Those and the docs.
    Checkout,
}

impl Part {
    /// A part of the gate that tests the binary.
    fn new(name: &str, work: impl Fn(u64, &Tally) -> Result<(), String> + Sync + 'static) -> Self {
        Self {
            name: name.to_owned(),
            work: Box::new(work),
            stage: Stage::Gate,
            subject: Subject::Binary,
            is_seeded: false,
            is_fault_run: false,
        }
    }

    fn in_search(self, minutes: u64) -> Self {
        Self { stage: Stage::Search { minutes }, ..self }
    }

    fn testing(self, subject: Subject) -> Self {
        Self { subject, ..self }
    }

    fn seeded(self) -> Self {
        Self { is_seeded: true, ..self }
    }

    fn fault_run(self) -> Self {
        Self { is_fault_run: true, ..self }
    }
}

/// Runs one part in this process.
pub(super) fn run(name: &str, seed: Option<u64>, tally: &Tally) -> Result<(), String> {
    let parts = catalog::all();
    let Some(part) = parts.iter().find(|part| part.name == name) else {
        return Err(format!("no part is called {name}. The parts are {}", names_of(&parts)));
    };
    if seed.is_some() && !part.is_seeded {
        return Err(format!("the part {name} takes no seed: remove --seed"));
    }

    (part.work)(seed.unwrap_or(1), tally)
}

/// The parts whose names start with one of `names`, or all parts if there is no name.
fn choose<'a>(parts: &'a [Part], names: &[String]) -> Result<Vec<&'a Part>, String> {
    for name in names {
        if parts.iter().any(|part| part.name.starts_with(name)) {
            continue;
        }
        if name.contains('/') {
            return Err(format!("{name} is no part. To test that file, put --binary before it"));
        }
        return Err(format!("no part starts with {name}. Choose from {}", names_of(parts)));
    }

    let mut chosen: Vec<&Part> = parts.iter().collect();
    if !names.is_empty() {
        chosen.retain(|part| names.iter().any(|name| part.name.starts_with(name)));
    }
    Ok(chosen)
}

fn names_of(parts: &[Part]) -> String {
    parts.iter().map(|part| part.name.as_str()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn part(name: &str) -> Part {
        Part::new(name, |_, _| Ok(()))
    }

    #[test]
    fn a_name_that_matches_no_part_is_refused_even_beside_one_that_does() {
        let parts = [part("faults-kill"), part("faults-power"), part("http")];
        assert_eq!(choose(&parts, &[]).unwrap().len(), 3);
        assert_eq!(choose(&parts, &["faults".into()]).unwrap().len(), 2);

        let error = choose(&parts, &["http".into(), "kill".into()]).err().unwrap();
        assert_eq!(error, "no part starts with kill. Choose from faults-kill, faults-power, http");
    }
}
