//! One kind of number for comparisons and arithmetic, because JSON has only one.

use std::cmp::Ordering;

use cel::common::types::{CelDouble, CelInt, CelString, CelUInt};
use cel::common::value::Val;

use crate::json::Value;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Number {
    Integer(i128),
    Double(f64),
}

impl Number {
    /// The number that `text` is in JSON's syntax.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let double = text.parse::<serde_json::Number>().ok()?.as_f64()?;
        Some(text.parse().map_or(Self::Double(double), Self::Integer))
    }

    /// The number that `value` is, or that it holds as a string.
    pub(crate) fn from_value(value: &dyn Val) -> Option<Self> {
        if let Some(signed) = value.downcast_ref::<CelInt>() {
            Some(Self::Integer((*signed.inner()).into()))
        } else if let Some(unsigned) = value.downcast_ref::<CelUInt>() {
            Some(Self::Integer((*unsigned.inner()).into()))
        } else if let Some(double) = value.downcast_ref::<CelDouble>() {
            Some(Self::Double(*double.inner()))
        } else {
            Self::parse(value.downcast_ref::<CelString<'_>>()?.inner())
        }
    }

    /// An integer beyond 64 bits becomes a string, because a double would lose its digits.
    pub(crate) fn into_value(self) -> Value<'static> {
        match self {
            Self::Double(double) => Box::new(CelDouble::from(double)),
            Self::Integer(integer) => match (i64::try_from(integer), u64::try_from(integer)) {
                (Ok(signed), _) => Box::new(CelInt::from(signed)),
                (_, Ok(unsigned)) => Box::new(CelUInt::from(unsigned)),
                _ => Box::new(CelString::from(integer.to_string())),
            },
        }
    }

    pub(crate) fn to_double(self) -> f64 {
        match self {
            Self::Integer(integer) => integer as f64,
            Self::Double(double) => double,
        }
    }

    pub(crate) fn compare(self, other: Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Integer(left), Self::Integer(right)) => Some(left.cmp(&right)),
            _ => self.to_double().partial_cmp(&other.to_double()),
        }
    }
}
