//! Merges the rows of some benchmarks into the table of all results. Running all benchmarks takes
//! hours, so they are measured a few at a time.
//!
//! The first row of a benchmark begins with the arguments that repeat it. Its other rows begin with
//! an empty cell.

/// Whether the benchmark uses a cluster, and its name.
pub(super) type Key<'a> = (bool, &'a str);

/// The `new` result with the benchmarks of the `old` one that it lacks, all in their `order`.
/// Old rows are dropped if they come from another machine or have different columns. The last
/// columns are left out while they are empty, as those of Kafka are if only Gofka was measured.
pub(super) fn merged(old: &str, new: &str, order: &[Key<'_>]) -> String {
    let old = with_last_columns_of(new, old);
    let (old_head, mut old) = parts(&old);
    let (head, new) = parts(new);
    if old_head != head {
        eprintln!("dropping the old rows: they come from another machine or have other columns");
        old.clear();
    }
    let rows = |key: &Key<'_>| new.iter().chain(&old).find(|(of, _)| of == key);
    let all = order.iter().filter_map(rows).fold(head, |text, (_, rows)| text + rows);
    without_empty_last_columns(&all)
}

/// The cells of a row, each with the bar that ends it. The first bar counts as one.
fn cells(row: &str) -> Vec<&str> {
    row.split_inclusive('|').collect()
}

fn table_rows(result: &str) -> impl Iterator<Item = &str> {
    result.lines().filter(|line| line.starts_with('|'))
}

fn without_empty_last_columns(result: &str) -> String {
    let has_value = |cell: &&str| !cell.trim_matches([' ', '-', '|']).is_empty();
    let rows = table_rows(result).skip_while(|row| key(row).is_none());
    let last = rows.filter_map(|row| cells(row).iter().rposition(has_value)).max();
    let Some(last) = last else { return result.to_owned() };
    let mut text = String::new();
    for line in result.lines() {
        text.extend(cells(line).into_iter().take(last + 1));
        text.push('\n');
    }
    text
}

/// The `old` result with the columns that `without_empty_last_columns` has removed from it.
fn with_last_columns_of(new: &str, old: &str) -> String {
    let titles = table_rows(new).zip(table_rows(old)).next();
    let missing = titles.and_then(|(new, old)| new.strip_prefix(old)).unwrap_or_default();
    let count = cells(missing).len();
    let mut head_endings = [missing.to_owned(), "---|".repeat(count)].into_iter();
    let mut text = String::new();
    for line in old.lines() {
        text.push_str(line);
        if line.starts_with('|') {
            text.push_str(&head_endings.next().unwrap_or_else(|| " |".repeat(count)));
        }
        text.push('\n');
    }
    text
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
    fn an_empty_last_column_is_left_out_until_it_has_a_value() {
        let head = "2 cores\n| Arguments | Gofka | Kafka |\n|---|---|---|\n";
        let alone = merged("", &format!("{head}| `--only a` | 1 | - |\n| | 2 | |\n"), &ORDER);
        assert_eq!(alone, format!("2 cores\n| Arguments | Gofka |\n|---|---|\n{A}"));
        let both = "| `--only b` | 3 | 4 |\n";
        let all = merged(&alone, &format!("{head}{both}"), &ORDER);
        assert_eq!(all, format!("{head}| `--only a` | 1 | |\n| | 2 | |\n{both}"));
    }

    #[test]
    fn results_of_two_machines_are_not_mixed() {
        let new = format!("8 cores\n{B}");
        assert_eq!(merged(&format!("2 cores\n{A}"), &new, &ORDER), new);
    }
}
