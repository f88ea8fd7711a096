//! Reads and writes Protobuf's binary encoding, one level at a time and without recursion.

use std::collections::{BTreeMap, HashMap};

use prost::encoding::{WireType, decode_key, decode_varint, encode_key, encode_varint};
use prost_reflect::{Kind, MapKey, MessageDescriptor, Value};

/// Why bytes cannot be read. The caller adds the name of the field.
pub(super) type Fault = &'static str;

const TRUNCATED: Fault = "the data ends in the middle of a value";
const WRONG_TYPE: Fault = "the data has another wire type than the schema";

/// The value of a field, before its type is known.
#[derive(Clone, Copy, Debug)]
pub(super) enum Raw<'a> {
    Varint(u64),
    Fixed32([u8; 4]),
    Fixed64([u8; 8]),
    Bytes(&'a [u8]),
    Group(&'a [u8]),
}

/// The values of each field number in a message.
pub(super) type Fields<'a> = BTreeMap<u32, Vec<Raw<'a>>>;

/// Reads the next field.
pub(super) fn read<'a>(data: &mut &'a [u8]) -> Result<(u32, Raw<'a>), Fault> {
    let (number, wire_type) = read_key(data)?;
    if wire_type != WireType::StartGroup {
        return Ok((number, read_value(wire_type, data)?));
    }
    let start = *data;
    let mut depth = 1_usize;
    loop {
        let length = start.len() - data.len();
        match read_key(data)?.1 {
            WireType::StartGroup => depth += 1,
            WireType::EndGroup if depth == 1 => return Ok((number, Raw::Group(&start[..length]))),
            WireType::EndGroup => depth -= 1,
            other => _ = read_value(other, data)?,
        }
    }
}

fn read_key(data: &mut &[u8]) -> Result<(u32, WireType), Fault> {
    decode_key(data).map_err(|_| "the data has an invalid field tag")
}

fn read_value<'a>(wire_type: WireType, data: &mut &'a [u8]) -> Result<Raw<'a>, Fault> {
    let whole = *data;
    let (raw, rest) = match wire_type {
        WireType::Varint => return decode_varint(data).map(Raw::Varint).map_err(|_| TRUNCATED),
        WireType::ThirtyTwoBit => whole.split_first_chunk().map(|(n, r)| (Raw::Fixed32(*n), r)),
        WireType::SixtyFourBit => whole.split_first_chunk().map(|(n, r)| (Raw::Fixed64(*n), r)),
        WireType::LengthDelimited => decode_varint(data)
            .ok()
            .and_then(|length| data.split_at_checked(usize::try_from(length).ok()?))
            .map(|(bytes, rest)| (Raw::Bytes(bytes), rest)),
        WireType::StartGroup | WireType::EndGroup => return Err("a group ends before it starts"),
    }
    .ok_or(TRUNCATED)?;
    *data = rest;
    Ok(raw)
}

/// Appends a field.
pub(super) fn write(number: u32, raw: Raw<'_>, out: &mut Vec<u8>) {
    let wire_type = match raw {
        Raw::Varint(_) => WireType::Varint,
        Raw::Fixed32(_) => WireType::ThirtyTwoBit,
        Raw::Fixed64(_) => WireType::SixtyFourBit,
        Raw::Bytes(_) => WireType::LengthDelimited,
        Raw::Group(_) => WireType::StartGroup,
    };
    encode_key(number, wire_type, out);
    write_value(raw, out);
    if wire_type == WireType::StartGroup {
        encode_key(number, WireType::EndGroup, out);
    }
}

/// Appends a value without its tag.
pub(super) fn write_value(raw: Raw<'_>, out: &mut Vec<u8>) {
    match raw {
        Raw::Varint(number) => encode_varint(number, out),
        Raw::Fixed32(bytes) => out.extend(bytes),
        Raw::Fixed64(bytes) => out.extend(bytes),
        Raw::Bytes(bytes) => {
            encode_varint(bytes.len() as u64, out);
            out.extend(bytes);
        }
        Raw::Group(bytes) => out.extend(bytes),
    }
}

/// The fields of a message. Several `parts` are merged, and the last member of a oneof wins.
pub(super) fn fields<'a>(
    message: &MessageDescriptor,
    parts: &[Raw<'a>],
) -> Result<Fields<'a>, Fault> {
    let mut fields = Fields::new();
    let mut chosen = HashMap::new();
    for part in parts {
        let (Raw::Bytes(mut data) | Raw::Group(mut data)) = *part else { return Err(WRONG_TYPE) };
        while !data.is_empty() {
            let (number, raw) = read(&mut data)?;
            if let Some(oneof) = message.get_field(number).and_then(|f| f.containing_oneof())
                && let Some(earlier) = chosen.insert(oneof.path().last().copied(), number)
                && earlier != number
            {
                fields.remove(&earlier);
            }
            fields.entry(number).or_default().push(raw);
        }
    }
    Ok(fields)
}

/// The values of one field, which are none if the field is absent.
pub(super) fn values<'f, 'a>(fields: &'f Fields<'a>, number: u32) -> &'f [Raw<'a>] {
    fields.get(&number).map_or(&[], Vec::as_slice)
}

/// The items of a repeated field, whether they are packed or not.
pub(super) fn items<'a>(
    kind: &Kind,
    raws: &[Raw<'a>],
) -> impl Iterator<Item = Result<Raw<'a>, Fault>> {
    let wire_type = kind.wire_type();
    let mut raws = raws.iter();
    let mut packed: &[u8] = &[];
    std::iter::from_fn(move || {
        while packed.is_empty() {
            match *raws.next()? {
                Raw::Bytes(bytes) if wire_type != WireType::LengthDelimited => packed = bytes,
                raw => return Some(Ok(raw)),
            }
        }
        Some(read_value(wire_type, &mut packed))
    })
}

/// The value of each key of a map, in the order of the keys.
pub(super) fn entries<'a>(
    entry: &MessageDescriptor,
    raws: &[Raw<'a>],
) -> Result<BTreeMap<MapKey, Vec<Raw<'a>>>, Fault> {
    let key_kind = entry.map_entry_key_field().kind();
    let mut entries = BTreeMap::new();
    for raw in raws {
        let mut fields = fields(entry, &[*raw])?;
        let key = scalar(&key_kind, values(&fields, 1))?.into_map_key().ok_or(WRONG_TYPE)?;
        entries.insert(key, fields.remove(&2).unwrap_or_default());
    }
    Ok(entries)
}

/// The last of the values of a field that is not a message, or the default of its type.
pub(super) fn scalar(kind: &Kind, raws: &[Raw<'_>]) -> Result<Value, Fault> {
    let Some(raw) = raws.last() else { return Ok(Value::default_value(kind)) };
    Ok(match (kind, *raw) {
        (Kind::Bool, Raw::Varint(n)) => Value::Bool(n != 0),
        (Kind::Int32, Raw::Varint(n)) => Value::I32(n as i32),
        (Kind::Int64, Raw::Varint(n)) => Value::I64(n as i64),
        (Kind::Uint32, Raw::Varint(n)) => Value::U32(n as u32),
        (Kind::Uint64, Raw::Varint(n)) => Value::U64(n),
        (Kind::Sint32, Raw::Varint(n)) => Value::I32(from_zigzag(u64::from(n as u32)) as i32),
        (Kind::Sint64, Raw::Varint(n)) => Value::I64(from_zigzag(n)),
        (Kind::Enum(_), Raw::Varint(n)) => Value::EnumNumber(n as i32),
        (Kind::Fixed32, Raw::Fixed32(bytes)) => Value::U32(u32::from_le_bytes(bytes)),
        (Kind::Sfixed32, Raw::Fixed32(bytes)) => Value::I32(i32::from_le_bytes(bytes)),
        (Kind::Float, Raw::Fixed32(bytes)) => Value::F32(f32::from_le_bytes(bytes)),
        (Kind::Fixed64, Raw::Fixed64(bytes)) => Value::U64(u64::from_le_bytes(bytes)),
        (Kind::Sfixed64, Raw::Fixed64(bytes)) => Value::I64(i64::from_le_bytes(bytes)),
        (Kind::Double, Raw::Fixed64(bytes)) => Value::F64(f64::from_le_bytes(bytes)),
        (Kind::Bytes, Raw::Bytes(bytes)) => Value::Bytes(bytes.to_vec().into()),
        (Kind::String, Raw::Bytes(bytes)) => {
            Value::String(str::from_utf8(bytes).map_err(|_| "the string is not UTF-8")?.to_owned())
        }
        _ => return Err(WRONG_TYPE),
    })
}

pub(super) const fn from_zigzag(number: u64) -> i64 {
    (number >> 1) as i64 ^ -((number & 1) as i64)
}

pub(super) const fn to_zigzag(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)) as u64
}
