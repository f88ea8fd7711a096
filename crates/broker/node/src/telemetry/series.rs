//! Converts the data points that a client has pushed to valid Prometheus series.
//!
//! Called by `mod.rs`. Clients choose names and attributes, and Prometheus rejects the whole page
//! for one invalid or duplicate line. So a metric's name becomes a label, and labels are sanitized.

use std::collections::BTreeMap;

use super::otlp::{self, ATTRIBUTES_MAX, Malformed, Point, Scalar};
use crate::metrics::PushedSeries;

/// Of the names and values of one series' labels together.
const LABEL_BYTES_MAX: usize = 512;
/// Labels that say whose a series is, and those that Prometheus has a meaning for.
const RESERVED: [&str; 7] =
    ["name", "client_id", "client_instance_id", "job", "instance", "le", "quantile"];

/// The series of the first `room` points of the metrics that `is_wanted`, and how many of their
/// points were dropped. One that is repeated takes room each time, for it costs as much.
pub fn of(
    data: &[u8],
    is_wanted: &dyn Fn(&str) -> bool,
    mut room: usize,
) -> Result<(Vec<PushedSeries>, u64), Malformed> {
    let (mut kept, mut dropped) = (BTreeMap::new(), 0);
    otlp::read(data, &mut |point| {
        if !is_wanted(point.name) {
            return;
        }
        // OpenMetrics has no counter that is negative or no number.
        let is_legal = !point.is_total || (0.0..f64::INFINITY).contains(&point.value);
        match (room > 0 && is_legal).then(|| labels(point)).flatten() {
            Some(labels) => {
                room -= 1;
                kept.insert(labels, (point.is_total, point.value));
            }
            None => dropped += 1,
        }
    })?;
    let series = |(labels, (is_total, value))| PushedSeries { labels, is_total, value };
    Ok((kept.into_iter().map(series).collect(), dropped))
}

/// Each as `name=value` and a NUL, by their names; none where they are too many or too long.
fn labels(point: &Point<'_>) -> Option<Box<str>> {
    let length = |(key, value): &(&str, Scalar<'_>)| match value {
        Scalar::Text(text) => key.len() + text.len(),
        _ => key.len(),
    };
    let bytes = point.name.len() + point.attributes.iter().map(length).sum::<usize>();
    if point.attributes.len() > ATTRIBUTES_MAX || bytes > LABEL_BYTES_MAX {
        return None;
    }
    let mut labels = BTreeMap::new();
    for (key, value) in point.attributes {
        let key = key.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        let value = match value {
            Scalar::Text(text) => (*text).to_owned(),
            Scalar::Integer(number) => number.to_string(),
            Scalar::Double(number) => format!("{number:?}"),
        };
        // To Prometheus an empty label is none.
        if key.starts_with(|first: char| first.is_ascii_alphabetic())
            && !RESERVED.contains(&key.as_str())
            && !value.is_empty()
        {
            labels.insert(key, value);
        }
    }
    labels.insert("name".to_owned(), point.name.to_owned());
    let mut text = String::new();
    for (key, value) in labels {
        text.extend([&key, "=", &printable(&value), "\0"]);
    }
    Some(text.into())
}

/// `text` without what is no letter on a page.
pub(super) fn printable(text: &str) -> String {
    text.replace(char::is_control, "?")
}
