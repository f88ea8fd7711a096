//! Converts Avro's binary encoding to JSON.
//!
//! The value of a union is plain, unless `encode` could not tell its branch from it. Then it has
//! the wrapper of Avro's JSON encoding, such as `{"long":1}`.

use super::fault::{Fault, deeper};
use super::json::{Json, JsonType, write_string};
use super::model::{Kind, Model, Primitive, Record, Type, Union};
use super::scalar::{bytes_to_json, float_to_json, integer_to_json};
use crate::limits::DECODED_BYTES_MAX;

pub(super) fn decode(model: &Model, data: &[u8]) -> Result<String, Fault> {
    let root = &model.types[model.root];
    let mut decoder = Decoder { model, input: Input(data), out: String::new() };
    if root.kind == Kind::Primitive(Primitive::Bytes) {
        // Confluent's serializers write no length if the whole schema is `bytes`.
        bytes_to_json(root, decoder.input.take(data.len())?)?.write(&mut decoder.out, None);
    } else {
        decoder.value(root, 0)?;
    }
    decoder.check_room(0)?;
    match decoder.input.0.len() {
        0 => Ok(decoder.out),
        left => Err(Fault::new(format!(
            "{left} of the {} bytes are left after the value, so the data has another schema",
            data.len()
        ))),
    }
}

/// The data that has not been read yet.
#[derive(Clone, Copy)]
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], Fault> {
        self.0.split_off(..count).ok_or_else(|| Fault::new("the data ends before the value does"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Fault> {
        let mut bytes = [0; N];
        bytes.copy_from_slice(self.take(N)?);
        Ok(bytes)
    }

    fn long(&mut self) -> Result<i64, Fault> {
        let mut zigzag = 0_u64;
        for shift in (0..64).step_by(7) {
            let byte = self.take(1)?[0];
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 && (shift < 63 || byte <= 1) {
                return Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
        }
        Err(Fault::new("a number has more than 64 bits"))
    }

    fn bytes(&mut self) -> Result<&'a [u8], Fault> {
        let length = usize::try_from(self.long()?);
        self.take(length.map_err(|_| Fault::new("a length is negative"))?)
    }

    fn string(&mut self) -> Result<&'a str, Fault> {
        str::from_utf8(self.bytes()?).map_err(|_| Fault::new("a string is not valid UTF-8"))
    }

    /// Reads a position, and returns that symbol of an enum or that branch of a union.
    fn choice<'c, T>(&mut self, choices: &'c [T], what: &str) -> Result<&'c T, Fault> {
        let position = self.long()?;
        usize::try_from(position).ok().and_then(|position| choices.get(position)).ok_or_else(|| {
            Fault::new(format!("the data selects {what} {position}, which the schema lacks"))
        })
    }

    /// The number of items in the next block of an array or a map. Zero ends the collection.
    fn block(&mut self) -> Result<usize, Fault> {
        let count = self.long()?;
        if count < 0 {
            // The block's size in bytes follows, for readers that skip it.
            self.long()?;
        }
        Ok(usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX))
    }

    fn scalar(&mut self, of: &Type) -> Result<Json, Fault> {
        Ok(match &of.kind {
            Kind::Primitive(Primitive::Boolean) => match self.take(1)?[0] {
                byte @ (0 | 1) => Json::Bool(byte == 1),
                byte => return Err(Fault::new(format!("a boolean is {byte} instead of 0 or 1"))),
            },
            Kind::Primitive(Primitive::Int) => match i32::try_from(self.long()?) {
                Ok(value) => integer_to_json(of, value.into()),
                Err(_) => return Err(Fault::new("an int has more than 32 bits")),
            },
            Kind::Primitive(Primitive::Long) => integer_to_json(of, self.long()?),
            Kind::Primitive(Primitive::Float) => float_to_json(f32::from_le_bytes(self.array()?)),
            Kind::Primitive(Primitive::Double) => float_to_json(f64::from_le_bytes(self.array()?)),
            Kind::Primitive(Primitive::String) => self.string()?.into(),
            Kind::Primitive(Primitive::Bytes) => bytes_to_json(of, self.bytes()?)?,
            Kind::Fixed(size) => bytes_to_json(of, self.take(*size)?)?,
            Kind::Enum(definition) => self.choice(&definition.symbols, "symbol")?.as_str().into(),
            _ => Json::Null,
        })
    }
}

struct Decoder<'a> {
    model: &'a Model,
    input: Input<'a>,
    out: String,
}

impl Decoder<'_> {
    fn check_room(&self, more_bytes: usize) -> Result<(), Fault> {
        if self.out.len().saturating_add(more_bytes) <= DECODED_BYTES_MAX {
            return Ok(());
        }
        Err(Fault::limit(format!("the JSON exceeds the limit of {DECODED_BYTES_MAX} bytes")))
    }

    fn value(&mut self, of: &Type, depth: usize) -> Result<(), Fault> {
        let types = &self.model.types;
        match &of.kind {
            Kind::Record(record) => self.record(record, deeper(depth)?)?,
            Kind::Array(items) => self.array(&types[*items], deeper(depth)?)?,
            Kind::Map(values) => self.map(&types[*values], deeper(depth)?)?,
            Kind::Union(union) => self.union(union, depth)?,
            _ => self.input.scalar(of)?.write(&mut self.out, None),
        }
        self.check_room(0)
    }

    /// Starts an item or a member.
    fn separate(&mut self, key: Option<&str>) {
        if !self.out.ends_with(['[', '{']) {
            self.out.push(',');
        }
        if let Some(key) = key {
            write_string(&mut self.out, key);
            self.out.push(':');
        }
    }

    fn record(&mut self, record: &Record, depth: usize) -> Result<(), Fault> {
        self.out.push('{');
        for field in &record.fields {
            self.separate(Some(&field.name));
            let of = &self.model.types[field.type_id];
            self.value(of, depth).map_err(|fault| fault.in_field(&field.name))?;
        }
        self.out.push('}');
        Ok(())
    }

    fn array(&mut self, items: &Type, depth: usize) -> Result<(), Fault> {
        self.out.push('[');
        let mut index = 0;
        while let count @ 1.. = self.input.block()? {
            for remaining in (0..count).rev() {
                let (unread, written) = (self.input.0.len(), self.out.len());
                self.separate(None);
                self.value(items, depth).map_err(|fault| fault.in_item(index))?;
                // Items such as null take no bytes, so the end of the data would not stop them.
                if self.input.0.len() == unread {
                    self.check_room(remaining.saturating_mul(self.out.len() - written))?;
                }
                index += 1;
            }
        }
        self.out.push(']');
        Ok(())
    }

    fn map(&mut self, values: &Type, depth: usize) -> Result<(), Fault> {
        self.out.push('{');
        while let count @ 1.. = self.input.block()? {
            for _ in 0..count {
                let key = self.input.string()?;
                self.separate(Some(key));
                self.value(values, depth).map_err(|fault| fault.in_entry(key))?;
            }
        }
        self.out.push('}');
        Ok(())
    }

    fn union(&mut self, union: &Union, depth: usize) -> Result<(), Fault> {
        let branch = &self.model.types[*self.input.choice(&union.branches, "union branch")?];
        if !self.needs_wrapper(union, branch)? {
            return self.value(branch, depth);
        }
        self.out.push('{');
        self.separate(Some(branch.name.full()));
        self.value(branch, deeper(depth)?)?;
        self.out.push('}');
        Ok(())
    }

    /// Looks at the next value, without consuming it.
    fn needs_wrapper(&self, union: &Union, branch: &Type) -> Result<bool, Fault> {
        let json_type = branch.json_type();
        if union.with_json_type(json_type).len() > 1 {
            return Ok(true);
        }
        // An object whose only key names a branch would itself be read as a wrapper.
        let names_branch = |key: &str| union.positions.contains_key(key);
        let mut input = self.input;
        Ok(match &branch.kind {
            Kind::Record(record) => matches!(&record.fields[..], [one] if names_branch(&one.name)),
            Kind::Map(_) => input.block()? > 0 && names_branch(input.string()?),
            _ if json_type == JsonType::Array || union.only_value_branch().is_some() => false,
            _ => input.scalar(branch)?.json_type() != json_type,
        })
    }
}
