//! The query string of a request.

use percent_encoding::percent_decode_str;

use crate::error::{Code, Result};

/// The parameters of a request, in their order.
#[derive(Clone, Debug)]
pub(super) struct Query(Vec<(String, String)>);

impl Query {
    pub(super) fn parse(query: &str) -> Self {
        let decode =
            |text: &str| percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into();
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        Self(pairs.map(|(name, value)| (decode(name), decode(value))).collect())
    }

    /// All values of a parameter that may be repeated.
    pub(super) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(other, _)| other == name).map(|(_, value)| value.as_str())
    }

    /// The value of a parameter, unless it is empty.
    pub(super) fn get<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        self.all(name).next().filter(|value| !value.is_empty())
    }

    /// Whether a parameter is true. Python's client writes `True`.
    pub(super) fn is_set(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The part of `items` that `offset` and `limit` select. A negative limit means all.
    pub(super) fn page<T>(&self, items: impl Iterator<Item = T>) -> Result<Vec<T>> {
        let number = |name: &str| match self.get(name).map(str::parse::<i64>) {
            Some(Err(_)) => {
                Err(Code::BadRequest.with(format!("The parameter {name} is not a number")))
            }
            number => Ok(number.and_then(|number| usize::try_from(number.ok()?).ok())),
        };
        let (offset, limit) = (number("offset")?, number("limit")?);
        Ok(items.skip(offset.unwrap_or(0)).take(limit.unwrap_or(usize::MAX)).collect())
    }
}
