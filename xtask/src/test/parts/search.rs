//! `cargo xtask test --search MINUTES`: runs parts with new seeds, one at a time, beginning with
//! the one that ran longest ago.

use std::time::Instant;

use super::history::History;
use super::inputs::{Binary, Sources};
use super::report::{self, Row};
use super::runner::{self, Runner};
use super::{Part, Stage, Subject, catalog, choose};
use crate::builds;
use crate::test::Options;

pub(in crate::test) fn run(options: &Options, minutes: u64) -> Result<(), String> {
    let parts = catalog::search();
    let mut chosen = choose(&parts, &options.names)?;
    if options.list {
        let binary = options.binary().as_deref().map(Binary::open).transpose()?;
        return list(&mut chosen, binary.as_ref());
    }

    let mut candidates = Vec::new();
    for &part in &chosen {
        if estimate(part) <= minutes {
            candidates.push(part);
        } else {
            println!("{} is left out: it takes about {} minutes", part.name, estimate(part));
        }
    }
    if candidates.is_empty() {
        return Err(format!("no part fits into --search {minutes}: give it more minutes"));
    }

    let runner = Runner::new()?;
    let mut history = runner::history()?;
    let binary = binary_for(&candidates, options)?;
    runner.prepare()?;

    let earlier = history.runs.len();
    let ended = search(&runner, candidates, binary.as_ref(), minutes, &mut history);
    let runs = &history.runs[earlier..];

    let mut rows: Vec<Row> =
        runs.iter().map(|run| Row { part: &run.part, runs: vec![run] }).collect();
    chosen.retain(|part| runs.iter().all(|run| run.part != part.name));
    rows.extend(chosen.iter().map(|part| Row { part: &part.name, runs: Vec::new() }));
    report::print(binary.as_ref(), &rows);

    ended?;
    if runs.iter().all(|run| run.has_passed) {
        return Ok(());
    }
    Err("the search has found a failure. If it has a seed, add the command that repeats it to \
         xtask/src/test/parts/failed_seeds.rs, with the fix"
        .to_owned())
}

/// The given binary, or else the release build if a part needs one.
fn binary_for(parts: &[&Part], options: &Options) -> Result<Option<Binary>, String> {
    let path = match options.binary() {
        Some(path) => path,
        None if parts.iter().any(|part| part.subject == Subject::Binary) => {
            builds::release_build()?;
            builds::release_binary()
        }
        None => return Ok(None),
    };
    Binary::open(&path)?.keep().map(Some)
}

/// A part that has started runs to its end, because half a run has no result.
fn search(
    runner: &Runner,
    mut parts: Vec<&Part>,
    binary: Option<&Binary>,
    minutes: u64,
    history: &mut History,
) -> Result<(), String> {
    let begin = Instant::now();
    loop {
        let minutes_left = minutes.saturating_sub(begin.elapsed().as_secs().div_ceil(60));
        let Some(part) = next(&parts, history, minutes_left) else { return Ok(()) };

        let key = Sources::read()?.key(part.subject, binary);
        let run = runner.run(part, binary, runner::seed_for(part, &key, history))?;
        if !part.is_seeded || !run.has_passed {
            parts.retain(|other| other.name != part.name);
        }
        history.add(run)?;
    }
}

/// Of the parts that fit into the time, the one that ran longest ago.
fn next<'a>(parts: &[&'a Part], history: &History, minutes_left: u64) -> Option<&'a Part> {
    let fitting = parts.iter().copied().filter(|part| estimate(part) <= minutes_left);
    fitting.min_by_key(|part| history.last_position(&part.name))
}

fn estimate(part: &Part) -> u64 {
    match part.stage {
        Stage::Search { minutes } => minutes,
        Stage::Gate => unreachable!("the search has no part of the gate"),
    }
}

fn list(parts: &mut [&Part], binary: Option<&Binary>) -> Result<(), String> {
    let history = runner::history()?;
    let sources = Sources::read()?;
    parts.sort_by_key(|part| history.last_position(&part.name));

    let mut lines = vec![format!("{:24}minutes  last result", "next part")];
    for part in parts {
        let key = sources.key(part.subject, binary);
        let result = match history.open_failure(&part.name, &key) {
            Some(run) => format!("FAILED: {}", run.command),
            None if history.has_passed(&part.name, &key) => "passed".to_owned(),
            None if history.last_position(&part.name).is_none() => "not run".to_owned(),
            None => "passed with another binary or other sources".to_owned(),
        };
        lines.push(format!("{:24}{:7}  {result}", part.name, estimate(part)));
    }
    report::write(&(lines.join("\n") + "\n"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::history::tests::run;
    use super::super::tests::part;
    use super::*;

    fn next_after(ran: &[&str], minutes_left: u64) -> Option<String> {
        let parts = [part("a").in_search(5), part("soak").in_search(125), part("b").in_search(5)];
        let mut history = History::default();
        history.runs.extend(ran.iter().map(|name| run(name, true)));
        next(&Vec::from_iter(&parts), &history, minutes_left).map(|part| part.name.clone())
    }

    #[test]
    fn the_part_that_ran_longest_ago_is_next() {
        assert_eq!(next_after(&[], 200).unwrap(), "a");
        assert_eq!(next_after(&["a", "soak"], 200).unwrap(), "b");
        assert_eq!(next_after(&["a", "b", "soak", "a"], 200).unwrap(), "b");
    }

    #[test]
    fn a_part_that_does_not_fit_is_first_in_a_longer_search() {
        assert_eq!(next_after(&["a"], 124).unwrap(), "b");
        assert_eq!(next_after(&["a", "b"], 125).unwrap(), "soak");
        assert_eq!(next_after(&[], 4), None);
    }
}
