//! The tables of `kafka-consumer-groups`.

use std::fmt::Write as _;

pub(super) struct Table {
    /// The heading and the least width of each column. All but the last grow with their values.
    pub(super) columns: Vec<(&'static str, usize)>,
    pub(super) rows: Vec<Vec<String>>,
}

impl Table {
    pub(super) fn new(columns: &[(&'static str, usize)]) -> Self {
        Self { columns: columns.to_vec(), rows: Vec::new() }
    }

    /// Removes a column unless it is wanted.
    pub(super) fn keep(&mut self, heading: &str, is_wanted: bool) {
        if !is_wanted && let Some(at) = self.columns.iter().position(|column| column.0 == heading) {
            self.columns.remove(at);
            for row in &mut self.rows {
                row.remove(at);
            }
        }
    }

    /// The lines, without a line end after the last. An empty value is shown as a dash.
    pub(super) fn text(&self) -> String {
        let mut lines = vec![String::new(); self.rows.len() + 1];
        for (at, (heading, least)) in self.columns.iter().enumerate() {
            let values =
                self.rows.iter().map(|row| if row[at].is_empty() { "-" } else { &row[at] });
            let mut width = *least;
            if at + 1 < self.columns.len() {
                width =
                    values.clone().map(|value| value.chars().count()).fold(width, usize::max) + 1;
            }
            for (line, value) in lines.iter_mut().zip([*heading].into_iter().chain(values)) {
                let _ = write!(line, "{value:<width$}");
            }
        }
        lines.join("\n")
    }
}
