//! Reads the metrics that clients push: OpenTelemetry's `MetricsData`, in Protocol Buffers.
//!
//! Called by `mod.rs`, and by a fuzz target. Gauges and sums are read, which is all that KIP-714
//! has; other fields are passed over. Nothing is copied, and the work is linear in the input.

/// Attributes of a point that are read, with those of its resource; one with more is not shown.
pub const ATTRIBUTES_MAX: usize = 16;

/// The bytes are not what they have to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed;

/// The value of an attribute.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Scalar<'a> {
    /// A text; empty for what is no scalar.
    Text(&'a str),
    /// An integer, or 0 or 1.
    Integer(i64),
    /// A fraction.
    Double(f64),
}

/// One value of a metric.
#[derive(Debug, PartialEq)]
pub struct Point<'a> {
    /// Such as `org.apache.kafka.producer.record.send.total`.
    pub name: &'a str,
    /// It counts from the client's start on, and only rises.
    pub is_total: bool,
    /// Its resource's, then its own; at most one more than [`ATTRIBUTES_MAX`].
    pub attributes: &'a [(&'a str, Scalar<'a>)],
    /// The value.
    pub value: f64,
}

type Read = Result<(), Malformed>;

/// A field as the wire has it.
#[derive(Clone, Copy)]
enum Value<'a> {
    Varint(u64),
    Fixed(u64),
    Bytes(&'a [u8]),
}

const CUMULATIVE: u64 = 2;

/// Gives each point in `data` to `each`. Some may have been given before an error.
pub fn read(data: &[u8], each: &mut dyn FnMut(&Point<'_>)) -> Read {
    let mut attributes = Vec::new();
    nested(data, 1, &mut |resource_metrics| {
        attributes.clear();
        nested(resource_metrics, 1, &mut |resource| add_attributes(resource, 1, &mut attributes))?;
        nested(resource_metrics, 2, &mut |scope| {
            nested(scope, 2, &mut |metric| read_metric(metric, &mut attributes, each))
        })
    })
}

fn read_metric<'a>(
    metric: &'a [u8],
    attributes: &mut Vec<(&'a str, Scalar<'a>)>,
    each: &mut dyn FnMut(&Point<'_>),
) -> Read {
    let (mut name, mut points, mut is_sum) = ("", &[][..], false);
    fields(metric, &mut |number, value| {
        match (number, value) {
            (1, Value::Bytes(bytes)) => name = text(bytes)?,
            (5 | 7, Value::Bytes(bytes)) => (points, is_sum) = (bytes, number == 7),
            _ => {}
        }
        Ok(())
    })?;
    let (mut is_cumulative, mut is_monotonic) = (false, false);
    fields(points, &mut |number, value| {
        match (number, value) {
            (2, Value::Varint(temporality)) => is_cumulative = temporality == CUMULATIVE,
            (3, Value::Varint(flag)) => is_monotonic = flag != 0,
            _ => {}
        }
        Ok(())
    })?;
    let (is_total, shared) = (is_sum && is_cumulative && is_monotonic, attributes.len());
    nested(points, 1, &mut |point| {
        let mut found = None;
        fields(point, &mut |number, value| {
            match (number, value) {
                (4, Value::Fixed(bits)) => found = Some(f64::from_bits(bits)),
                (6, Value::Fixed(bits)) => found = Some(bits as i64 as f64),
                _ => {}
            }
            Ok(())
        })?;
        add_attributes(point, 7, attributes)?;
        if let Some(value) = found {
            each(&Point { name, is_total, attributes, value });
        }
        attributes.truncate(shared);
        Ok(())
    })
}

fn add_attributes<'a>(message: &'a [u8], at: u64, all: &mut Vec<(&'a str, Scalar<'a>)>) -> Read {
    nested(message, at, &mut |pair| {
        let (mut key, mut scalar) = ("", Scalar::Text(""));
        nested(pair, 1, &mut |bytes| text(bytes).map(|text| key = text))?;
        nested(pair, 2, &mut |any| {
            fields(any, &mut |number, value| {
                match (number, value) {
                    (1, Value::Bytes(bytes)) => scalar = Scalar::Text(text(bytes)?),
                    (2 | 3, Value::Varint(integer)) => scalar = Scalar::Integer(integer as i64),
                    (4, Value::Fixed(bits)) => scalar = Scalar::Double(f64::from_bits(bits)),
                    _ => {}
                }
                Ok(())
            })
        })?;
        if all.len() <= ATTRIBUTES_MAX {
            all.push((key, scalar));
        }
        Ok(())
    })
}

fn text(bytes: &[u8]) -> Result<&str, Malformed> {
    str::from_utf8(bytes).map_err(|_| Malformed)
}

/// Gives `each` the bytes of every field of `message` that has the number `wanted`.
fn nested<'a>(message: &'a [u8], wanted: u64, each: &mut dyn FnMut(&'a [u8]) -> Read) -> Read {
    fields(message, &mut |number, value| match value {
        Value::Bytes(bytes) if number == wanted => each(bytes),
        _ => Ok(()),
    })
}

fn fields<'a>(mut rest: &'a [u8], each: &mut dyn FnMut(u64, Value<'a>) -> Read) -> Read {
    while !rest.is_empty() {
        let key = varint(&mut rest)?;
        let value = match key & 7 {
            0 => Value::Varint(varint(&mut rest)?),
            1 => Value::Fixed(u64::from_le_bytes(take(&mut rest, 8)?.try_into().expect("8"))),
            2 => {
                let length = varint(&mut rest)?;
                Value::Bytes(take(&mut rest, length)?)
            }
            // Four bytes, which nothing has that is read here.
            5 => {
                take(&mut rest, 4)?;
                continue;
            }
            _ => return Err(Malformed),
        };
        each(key >> 3, value)?;
    }
    Ok(())
}

fn take<'a>(rest: &mut &'a [u8], length: u64) -> Result<&'a [u8], Malformed> {
    rest.split_off(..usize::try_from(length).map_err(|_| Malformed)?).ok_or(Malformed)
}

fn varint(rest: &mut &[u8]) -> Result<u64, Malformed> {
    let mut value = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = rest.split_off_first().ok_or(Malformed)?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(value);
        }
    }
    Err(Malformed)
}
