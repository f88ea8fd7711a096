//! Converts between a JSON number and Avro's decimal: a big-endian two's complement integer that
//! is the number times ten to the power of the scale.

use num_bigint::{BigInt, Sign};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Decimal {
    /// The number of digits in all.
    pub(super) precision: usize,
    /// The number of digits after the point.
    pub(super) scale: usize,
}

impl Decimal {
    /// Whether `size` bytes hold every value of this precision.
    pub(super) fn fits_in(self, size: usize) -> bool {
        self.precision as f64 <= (8.0 * size as f64 - 1.0) * std::f64::consts::LOG10_2
    }

    /// The number, unless it has more digits than the precision. No bytes are 0.
    pub(super) fn format(self, bytes: &[u8]) -> Option<String> {
        let number = BigInt::from_signed_bytes_be(bytes);
        // A digit has less than four bits, and printing a huge number would take long.
        if number.bits() > 4 * self.precision as u64 {
            return None;
        }
        let (is_negative, digits) = (number.sign() == Sign::Minus, number.magnitude().to_string());
        if digits.len() > self.precision {
            return None;
        }
        let digits = format!("{digits:0>width$}", width = self.scale + 1);
        let (whole, fraction) = digits.split_at(digits.len() - self.scale);
        let sign = if is_negative { "-" } else { "" };
        let point = if fraction.is_empty() { "" } else { "." };
        Some(format!("{sign}{whole}{point}{fraction}"))
    }

    /// The bytes of a JSON number: `size` of them, or else as few as possible. It returns `None`
    /// if the number has too many digits before or after the point.
    pub(super) fn parse(self, number: &str, size: Option<usize>) -> Option<Vec<u8>> {
        let sign = if number.starts_with('-') { "-" } else { "" };
        let digits = self.unscaled_digits(number.trim_start_matches('-'))?;
        let unscaled: BigInt = format!("{sign}0{digits}").parse().ok()?;
        let bytes = unscaled.to_signed_bytes_be();
        let padding = size.map_or(Some(0), |size| size.checked_sub(bytes.len()))?;
        let filler = if unscaled.sign() == Sign::Minus { 0xff } else { 0 };
        Some([vec![filler; padding], bytes].concat())
    }

    fn unscaled_digits(self, number: &str) -> Option<String> {
        let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = format!("{whole}{fraction}");
        let significant = all.trim_matches('0');
        if significant.is_empty() {
            return Some(String::new());
        }
        let trailing_zeros = all.len() - all.trim_end_matches('0').len();
        let shift = (self.scale + trailing_zeros) as i64 - fraction.len() as i64;
        let zeros = usize::try_from(shift + i64::from(exponent.parse::<i32>().ok()?)).ok()?;
        (significant.len() + zeros <= self.precision)
            .then(|| format!("{significant}{}", "0".repeat(zeros)))
    }
}
