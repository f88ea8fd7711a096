//! Converts between a JSON number and Avro's decimal: a big-endian two's complement integer that
//! is the number times ten to the power of the scale.

use std::fmt::Write;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Decimal {
    /// The number of digits in all.
    pub(super) precision: usize,
    /// The number of digits after the point.
    pub(super) scale: usize,
}

const BILLION: u64 = 1_000_000_000;

impl Decimal {
    /// Whether `size` bytes hold every value of this precision.
    pub(super) fn fits_in(self, size: usize) -> bool {
        self.precision as f64 <= (8.0 * size as f64 - 1.0) * std::f64::consts::LOG10_2
    }

    /// The number, unless the bytes are empty or have more digits than the precision.
    pub(super) fn format(self, bytes: &[u8]) -> Option<String> {
        let is_negative = *bytes.first()? >= 0x80;
        let mut magnitude = bytes.to_vec();
        if is_negative {
            negate(&mut magnitude);
        }
        // Groups of nine digits, with the lowest first.
        let mut groups = vec![0];
        for byte in magnitude {
            let mut carry = u64::from(byte);
            for group in &mut groups {
                carry += *group << 8;
                (*group, carry) = (carry % BILLION, carry / BILLION);
            }
            groups.extend((carry > 0).then_some(carry));
            if groups.len() > self.precision / 9 + 1 {
                return None;
            }
        }
        let mut digits = String::new();
        for group in groups.iter().rev() {
            _ = write!(digits, "{group:09}");
        }
        let digits = digits.trim_start_matches('0');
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
        let mut bytes = vec![0_u8];
        for digit in self.unscaled_digits(number.trim_start_matches('-'))?.bytes() {
            let mut carry = u32::from(digit - b'0');
            for byte in &mut bytes {
                carry += u32::from(*byte) * 10;
                (*byte, carry) = (carry as u8, carry >> 8);
            }
            bytes.extend((carry > 0).then_some(carry as u8));
        }
        bytes.resize(size.unwrap_or(bytes.len() + 1), 0);
        bytes.reverse();
        if number.starts_with('-') {
            negate(&mut bytes);
        }
        while size.is_none() && matches!(bytes[..], [0, ..0x80, ..] | [0xff, 0x80..=0xff, ..]) {
            bytes.remove(0);
        }
        Some(bytes)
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

fn negate(bytes: &mut [u8]) {
    let mut carry = true;
    for byte in bytes.iter_mut().rev() {
        (*byte, carry) = (!*byte).overflowing_add(u8::from(carry));
    }
}
