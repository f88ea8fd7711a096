//! Prints lists: as a table on a terminal, or as TSV or JSON lines for programs.

use std::io::{self, IsTerminal as _, Write as _};

use clap::{Args, ValueEnum};
use comfy_table::{CellAlignment, presets};
use gofka_admin::List;
use gofka_admin::list::kafka_term;
use serde_json::Value;

use crate::{Stop, progress, say};

/// Table headings for columns whose names are not Kafka's terms. The names cannot change, because
/// they are JSON keys. `table.js` of the console has the same headings for the columns that it
/// shows.
const HEADINGS: &[(&str, &str)] = &[
    ("authority", "CA"),
    ("by", "DECIDED BY"),
    ("copied_percent", "COPIED %"),
    ("copies", "REPLICAS"),
    ("copy_bytes", "TO COPY"),
    ("end", "END OFFSET"),
    ("ends", "EXPIRES"),
    ("folder", "DIRECTORY"),
    ("given_up", "ARCHIVED"),
    ("in_sync", "ISR"),
    ("lacking_copies", "UNDER-REPLICATED"),
    ("lag_bytes", "LAG"),
    ("leads", "LEADERS"),
    ("local_bytes", "LOCAL SIZE"),
    ("metadata", "QUORUM ROLE"),
    ("size_bytes", "SIZE"),
    ("stored_bytes", "STORED SIZE"),
    ("verdict", "DECISION"),
];

/// The columns whose numbers tables show with a unit, such as `1.50 GiB`.
const SIZES: &[&str] = &["copy_bytes", "lag_bytes", "local_bytes", "size_bytes", "stored_bytes"];

/// How a list is written.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct Output {
    /// The output format of lists [default: table on a terminal, otherwise tsv]
    #[arg(long, value_name = "FORMAT", global = true)]
    output: Option<Format>,
}

#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// Aligned columns with headings
    Table,
    /// One JSON object per line
    Json,
    /// Tab-separated values, without headings
    Tsv,
}

impl Output {
    /// Whether the output is a table.
    pub(crate) fn is_table(self) -> bool {
        self.format() == Format::Table
    }

    /// The requested format, or the default for the output's destination.
    pub(crate) fn format(self) -> Format {
        let usual = if io::stdout().is_terminal() { Format::Table } else { Format::Tsv };
        self.output.unwrap_or(usual)
    }

    /// Writes the list to stdout.
    pub(crate) fn print(self, list: &List) -> Result<(), Stop> {
        write(&render(list, self.format()))
    }

    /// Like `print`, for search results: tells the user if nothing was found.
    pub(crate) fn print_found(self, list: &List) -> Result<(), Stop> {
        self.print_or(list, "no results")
    }

    /// Like `print`, but tells the user `if_empty` instead of showing an empty table.
    pub(crate) fn print_or(self, list: &List, if_empty: &str) -> Result<(), Stop> {
        if list.is_empty() && self.is_table() {
            say(if_empty);
            return Ok(());
        }
        self.print(list)
    }
}

/// Writes to stdout.
pub(crate) fn write(text: &str) -> Result<(), Stop> {
    progress::give_way();
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes())?;
    Ok(out.flush()?)
}

/// Writes a line to stdout.
pub(crate) fn print(line: &str) -> Result<(), Stop> {
    write(&format!("{line}\n"))
}

fn render(list: &List, format: Format) -> String {
    let lines = |line: &dyn Fn(&Vec<Value>) -> String| -> String {
        list.rows.iter().map(|row| line(row) + "\n").collect()
    };
    match format {
        Format::Table => table(list),
        Format::Tsv => lines(&|row| row.iter().map(escaped).collect::<Vec<_>>().join("\t")),
        Format::Json => lines(&|row| list.object(row).to_string()),
    }
}

/// Aligned columns under their names.
pub(crate) fn table(list: &List) -> String {
    let mut table = comfy_table::Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(list.columns.iter().map(|name| heading(name)));
    for row in &list.rows {
        table.add_row(list.columns.iter().zip(row).map(|(column, value)| cell(column, value)));
    }
    for (index, column) in table.column_iter_mut().enumerate() {
        let is_number = list.rows.iter().all(|row| row[index].is_number() || row[index].is_null());
        column.set_padding((0, 2));
        if is_number && !list.rows.is_empty() {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table.lines().map(|line| line.trim_end().to_owned() + "\n").collect()
}

/// The heading of a column in a table.
fn heading(column: &str) -> String {
    match HEADINGS.iter().find(|(name, _)| *name == column) {
        Some((_, shown)) => (*shown).to_owned(),
        None => column.to_uppercase().replace('_', " "),
    }
}

/// The text of a value in a table.
fn cell(column: &str, value: &Value) -> String {
    if let Some(bytes) = value.as_u64().filter(|_| SIZES.contains(&column)) {
        return indicatif::HumanBytes(bytes).to_string();
    }
    kafka_term(column, value).map_or_else(|| escaped(value), str::to_owned)
}

/// A value in one line and one column: `-` for nothing, commas between parts.
fn escaped(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        // Names are untrusted and may contain terminal control characters.
        Value::String(text) => {
            let escaped = |char: char| match char {
                '\\' => "\\\\".to_owned(),
                char if char.is_control() => char.escape_default().to_string(),
                char => char.to_string(),
            };
            text.chars().map(escaped).collect()
        }
        Value::Array(parts) => parts.iter().map(escaped).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use gofka_admin::list::time;

    use super::*;

    #[test]
    fn times_are_dates_where_there_is_one() {
        assert_eq!(time(1_769_860_800_999), "2026-01-31T12:00:00Z");
        assert_eq!((time(-1), time(i64::MAX)), (Value::Null, i64::MAX.into()));
    }

    #[test]
    fn only_tables_use_the_headings() {
        let mut list = List::new(&["copies", "lacking_copies", "client_id"]);
        list.push([3.into(), 1.into(), "a".into()]);
        let table = render(&list, Format::Table);
        assert_eq!(table.lines().next(), Some("REPLICAS  UNDER-REPLICATED  CLIENT ID"));
        assert_eq!(render(&list, Format::Tsv), "3\t1\ta\n");
        assert_eq!(
            render(&list, Format::Json),
            "{\"client_id\":\"a\",\"copies\":3,\"lacking_copies\":1}\n"
        );
    }

    #[test]
    fn only_tables_show_sizes_with_a_unit() {
        let mut list = List::new(&["topic"]);
        list.push(["a".into()]);
        list.add_column("size_bytes", vec![1536.into()]);
        assert_eq!(render(&list, Format::Table), "TOPIC      SIZE\na      1.50 KiB\n");
        assert_eq!(render(&list, Format::Tsv), "a\t1536\n");
    }

    #[test]
    fn only_tables_replace_values_and_only_in_their_column() {
        let mut list = List::new(&["topic", "state", "metadata"]);
        list.push(["gone".into(), "gone".into(), "votes".into()]);
        let table = render(&list, Format::Table);
        assert_eq!(table.lines().nth(1), Some("gone   offline  follower"));
        assert_eq!(render(&list, Format::Tsv), "gone\tgone\tvotes\n");
        assert_eq!(
            render(&list, Format::Json),
            "{\"metadata\":\"votes\",\"state\":\"gone\",\"topic\":\"gone\"}\n"
        );
    }

    #[test]
    fn a_list_for_people_and_for_programs() {
        let mut list = List::new(&["topic", "log_end"]);
        assert_eq!(escaped(&"\\ \r\u{1b}[2J é".into()), "\\\\ \\r\\u{1b}[2J é");
        list.push(["a\tb".into(), 7.into()]);
        list.push([Value::Array(vec![1.into(), 2.into()]), Value::Null]);
        assert_eq!(render(&list, Format::Tsv), "a\\tb\t7\n1,2\t-\n");
        assert_eq!(
            render(&list, Format::Json),
            "{\"log_end\":7,\"topic\":\"a\\tb\"}\n{\"log_end\":null,\"topic\":[1,2]}\n"
        );
        assert_eq!(
            render(&list, Format::Table),
            "TOPIC  LOG END\na\\tb         7\n1,2          -\n"
        );
    }
}
