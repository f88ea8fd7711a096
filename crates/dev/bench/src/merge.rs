//! Merges the rows of some benchmarks into the table of all results. Running all benchmarks takes
//! hours, so they are measured a few at a time.
//!
//! The first row of a benchmark begins with the arguments that repeat it. Its other rows begin with
//! an empty cell.

/// Whether the benchmark uses a cluster, and its name.
pub(super) type Key<'a> = (bool, &'a str);

/// The `new` result with the benchmarks of the `old` one that it lacks, all in their `order`.
/// Old rows are dropped if they come from another machine or have different columns.
pub(super) fn merged(old: &str, new: &str, order: &[Key<'_>]) -> String {
    let ((old_head, mut old), (head, new)) = (parts(old), parts(new));
    if old_head != head {
        eprintln!("dropping the old rows: they come from another machine or have other columns");
        old.clear();
    }
    let rows = |key: &Key<'_>| new.iter().chain(&old).find(|(of, _)| of == key);
    order.iter().filter_map(rows).fold(head, |text, (_, rows)| text + rows)
}

/// The text above the first benchmark, and the rows of each benchmark.
fn parts(result: &str) -> (String, Vec<(Key<'_>, String)>) {
    let (mut head, mut benchmarks) = (String::new(), Vec::new());
    for line in result.lines() {
        benchmarks.extend(key(line).map(|key| (key, String::new())));
        let text = benchmarks.last_mut().map_or(&mut head, |(_, rows)| rows);
        text.extend([line, "\n"]);
    }
    (head, benchmarks)
}

fn key(line: &str) -> Option<Key<'_>> {
    let (arguments, _) = line.strip_prefix("| `")?.split_once('`')?;
    let name = arguments.split(' ').skip_while(|word| *word != "--only").nth(1)?;
    Some((arguments.starts_with("--cluster "), name))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORDER: [Key<'_>; 3] = [(false, "a"), (false, "b"), (true, "a")];
    const A: &str = "| `--only a` | 1 |\n| | 2 |\n";
    const B: &str = "| `--only b --rounds 2` | 3 |\n";
    const OF_THREE: &str = "| `--cluster --only a` | 4 |\n";

    #[test]
    fn what_was_measured_takes_its_place_among_the_rest() {
        let old = format!("head\n| `--only a --seconds 1` | 0 |\n| | 0 |\n| | 0 |\n{OF_THREE}");
        let all = merged(&old, &format!("head\n{B}{A}"), &ORDER);
        assert_eq!(all, format!("head\n{A}{B}{OF_THREE}"));
    }

    #[test]
    fn results_of_two_machines_are_not_mixed() {
        let new = format!("8 cores\n{B}");
        assert_eq!(merged(&format!("2 cores\n{A}"), &new, &ORDER), new);
    }
}
