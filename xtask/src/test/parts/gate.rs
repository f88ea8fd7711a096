//! `cargo xtask test --gate`: runs the parts that one binary has not passed yet. `--full` adds one
//! run of each part of the search.

use std::path::Path;
use std::sync::mpsc;
use std::thread;

use super::history::History;
use super::inputs::{Binary, Sources};
use super::report::{self, Row};
use super::runner::{self, Runner};
use super::{Part, Stage, Subject, catalog, choose};
use crate::test::Options;
use crate::{dist, step};

/// Most parts often wait, but more of them overload 2 cores, and their clusters then fail over.
const PARTS_AT_A_TIME: usize = 2;

pub(in crate::test) fn run(options: &Options) -> Result<(), String> {
    let parts = if options.full { catalog::all() } else { catalog::gate() };
    let chosen = choose(&parts, &options.names)?;
    let given = options.binary().as_deref().map(open_dist_binary).transpose()?;
    if options.list {
        if given.is_none() {
            println!("To see the results of a binary, add --binary FILE.");
        }
        return print_table(&chosen, given.as_ref(), &runner::history()?);
    }

    let runner = Runner::new()?;
    let mut history = runner::history()?;
    let binary = match given {
        Some(binary) => Some(binary.keep()?),
        None if chosen.iter().any(|part| part.subject == Subject::Binary) => Some(build()?),
        None => None,
    };
    let binary = binary.as_ref();

    let waiting = not_passed(&chosen, binary, &history)?;
    let passed = chosen.len() - waiting.len();
    runner.progress.say(&format!("{passed} of {} parts have already passed", chosen.len()));
    if !waiting.is_empty() {
        runner.prepare()?;
    }
    let ended = run_parts(&runner, waiting, binary, &mut history);

    print_table(&Vec::from_iter(&parts), binary, &history)?;
    ended?;
    match not_passed(&chosen, binary, &history)?.len() {
        0 => Ok(()),
        count => Err(format!("{count} of the {} chosen parts did not pass", chosen.len())),
    }
}

fn open_dist_binary(path: &Path) -> Result<Binary, String> {
    let binary = Binary::open(path)?;
    dist::check_for_host(&binary.path).map_err(|problems| {
        format!(
            "the gate tests only a binary that can be released, and {problems}. To try another \
             build, run `GOFKA_BIN=FILE cargo xtask test --part NAME`"
        )
    })?;
    Ok(binary)
}

fn build() -> Result<Binary, String> {
    let binary = open_dist_binary(&dist::compile_for_host()?)?.keep()?;

    // A binary names its commit, so the next commit gives another one.
    let path = step::quote(&binary.path.to_string_lossy());
    println!("To continue with this binary after a commit, add --binary {path}");
    Ok(binary)
}

fn not_passed<'a>(
    parts: &[&'a Part],
    binary: Option<&Binary>,
    history: &History,
) -> Result<Vec<&'a Part>, String> {
    let sources = Sources::read()?;
    let mut parts = parts.to_vec();
    parts.retain(|part| !history.has_passed(&part.name, &sources.key(part.subject, binary)));
    Ok(parts)
}

/// A failed part does not stop the others. After an error, no further part starts.
fn run_parts(
    runner: &Runner,
    mut waiting: Vec<&Part>,
    binary: Option<&Binary>,
    history: &mut History,
) -> Result<(), String> {
    let sources = Sources::read()?;
    let mut running: Vec<&Part> = Vec::new();
    let mut result = Ok(());
    let (sender, ends) = mpsc::channel();

    thread::scope(|scope| {
        while !waiting.is_empty() || !running.is_empty() {
            if let Some(index) = waiting.iter().position(|part| may_start(part, &running)) {
                let part = waiting.remove(index);
                let seed = runner::seed_for(part, &sources.key(part.subject, binary), history);
                let sender = sender.clone();
                running.push(part);
                scope.spawn(move || sender.send((&part.name, runner.run(part, binary, seed))).ok());
                continue;
            }

            let (name, run) = ends.recv().expect("this thread has a sender");
            running.retain(|part| part.name != *name);
            if let Err(error) = run.and_then(|run| history.add(run)) {
                waiting.clear();
                result = Err(error);
            }
        }
    });
    result
}

/// A part of the search runs alone, because some replace the test build or need the whole machine.
fn may_start(part: &Part, running: &[&Part]) -> bool {
    running.len() < PARTS_AT_A_TIME
        && running.iter().all(|other| {
            part.stage == Stage::Gate
                && other.stage == Stage::Gate
                && !(part.is_fault_run && other.is_fault_run)
        })
}

fn print_table(parts: &[&Part], binary: Option<&Binary>, history: &History) -> Result<(), String> {
    let sources = Sources::read()?;
    let mut rows = Vec::new();
    for part in parts {
        let runs = history.runs_with(&part.name, &sources.key(part.subject, binary));
        rows.push(Row { part: &part.name, runs });
    }

    report::print(binary, &rows);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::tests::part;
    use super::*;

    #[test]
    fn two_parts_run_at_a_time_but_only_one_fault_run() {
        let plain = part("plain");
        let faults = part("faults").fault_run();
        assert!(may_start(&plain, &[&faults]));
        assert!(may_start(&faults, &[&plain]));
        assert!(!may_start(&faults, &[&faults]));
        assert!(!may_start(&plain, &[&plain, &faults]));
    }

    #[test]
    fn a_part_of_the_search_runs_alone() {
        let gate = part("gate");
        let search = part("search").in_search(1);
        assert!(may_start(&search, &[]));
        assert!(!may_start(&search, &[&gate]));
        assert!(!may_start(&gate, &[&search]));
    }
}
