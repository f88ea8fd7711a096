//! Finds names that occur more than once in a request. Kafka's controller refuses every occurrence.
//!
//! Called by the handlers that change topics.

use std::collections::BTreeSet;

use gofka_core::error::{ApiError, ErrorCode};

/// The items that occur more than once in `items`.
pub(crate) fn of<T: Ord>(items: impl Iterator<Item = T>) -> BTreeSet<T> {
    let mut seen = BTreeSet::new();
    let mut twice = BTreeSet::new();
    for item in items {
        if let Some(earlier) = seen.replace(item) {
            twice.insert(earlier);
        }
    }
    twice
}

/// The items whose name occurs once, in order, and the duplicated names.
pub(crate) fn split<'a, T>(
    items: &'a [T],
    name: impl Fn(&'a T) -> &'a str,
) -> (Vec<&'a T>, BTreeSet<&'a str>) {
    let twice = of(items.iter().map(&name));
    (items.iter().filter(|item| !twice.contains(name(item))).collect(), twice)
}

/// The error for a duplicated name.
pub(crate) fn error() -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name.")
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_duplicate_is_named_once() {
        let twice = super::of(["a", "b", "a", "c", "a", "b"].into_iter());
        assert_eq!(twice.into_iter().collect::<Vec<_>>(), ["a", "b"]);
    }
}
