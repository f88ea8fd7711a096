//! Decides whether a binary floating-point number keeps the decimal number that it was read from.

use std::fmt::LowerExp;
use std::str::FromStr;

/// No `f64` has more significant digits.
const DIGITS_MAX: usize = 767;

/// The finite number in `text`, unless it differs in one of the written digits. So `0.1` is
/// accepted, and so is a longer print of the same number, but an `f32` refuses `16777217`.
pub(crate) fn exact<F: FromStr + Copy + LowerExp + Into<f64>>(text: &str) -> Option<F> {
    let number: F = text.parse().ok().filter(|it: &F| (*it).into().is_finite())?;
    let written = significant(text);
    let rounded = || format!("{number:.*e}", written.len().clamp(1, DIGITS_MAX) - 1);
    let is_kept =
        significant(&format!("{number:e}")) == written || significant(&rounded()) == written;
    is_kept.then_some(number)
}

fn significant(number: &str) -> String {
    let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
    let digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
    digits.trim_matches('0').to_owned()
}
