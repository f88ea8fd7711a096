//! One kind of number for comparisons and arithmetic, because JSON has only one.

use std::cmp::Ordering;
use std::fmt;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Number {
    Integer(i128),
    Double(f64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

impl Number {
    /// The number that `text` is in JSON's syntax.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let number: serde_json::Number = text.parse().ok()?;
        match number.as_i128().or_else(|| text.parse().ok()) {
            Some(integer) => Some(Self::Integer(integer)),
            None => number.as_f64().map(Self::Double),
        }
    }

    /// The number in a string, which may also have a plus or leading zeros.
    pub(crate) fn from_string(text: &str) -> Option<Self> {
        match text.parse() {
            Ok(integer) => Some(Self::Integer(integer)),
            Err(_) => text.parse().ok().filter(|double: &f64| double.is_finite()).map(Self::Double),
        }
    }

    pub(crate) fn to_double(self) -> f64 {
        match self {
            Self::Integer(integer) => integer as f64,
            Self::Double(double) => double,
        }
    }

    /// Without its fraction; `None` if that is no integer of 128 bits.
    pub(crate) fn truncated(self) -> Option<i128> {
        match self {
            Self::Integer(integer) => Some(integer),
            Self::Double(double) => (double.abs() < i128::MAX as f64).then_some(double as i128),
        }
    }

    pub(crate) fn compare(self, other: Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Integer(left), Self::Integer(right)) => Some(left.cmp(&right)),
            // A large integer is rounded on its way to a double.
            _ => match self.to_double().partial_cmp(&other.to_double())? {
                Ordering::Equal => Some(self.truncated().cmp(&other.truncated())),
                order => Some(order),
            },
        }
    }

    /// `None` for a division by zero, and for a result that is too large.
    pub(crate) fn calculate(self, operator: Arithmetic, other: Self) -> Option<Self> {
        if let (Self::Integer(left), Self::Integer(right)) = (self, other)
            // 150 / 100 must equal 150.0 / 100.
            && (operator != Arithmetic::Divide || left.checked_rem(right)? == 0)
        {
            let result = match operator {
                Arithmetic::Add => left.checked_add(right),
                Arithmetic::Subtract => left.checked_sub(right),
                Arithmetic::Multiply => left.checked_mul(right),
                Arithmetic::Divide => left.checked_div(right),
                Arithmetic::Remainder => left.checked_rem(right),
            };
            return result.map(Self::Integer);
        }

        let (left, right) = (self.to_double(), other.to_double());
        let result = match operator {
            Arithmetic::Add => left + right,
            Arithmetic::Subtract => left - right,
            Arithmetic::Multiply => left * right,
            Arithmetic::Divide => left / right,
            Arithmetic::Remainder => left % right,
        };
        result.is_finite().then_some(Self::Double(result))
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Integer(integer) => integer.fmt(f),
            Self::Double(double) => double.fmt(f),
        }
    }
}
