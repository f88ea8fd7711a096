//! Valid bodies with one very long array, for the tests of limits and of the time that they take.
//!
//! The arrays around the long one have one element. So has the first array in each of its elements,
//! such as the partitions of a topic. All others are empty.

use super::program::{Field, Program, Shape, Structure};
use super::sample::write_length;

/// A body in which the array with the index `array` is long; `None` if there is no such array.
pub(super) fn body(program: &Program, array: usize, count: u32) -> Option<Vec<u8>> {
    let mut writer = Writer { out: Vec::new(), flexible: program.flexible, count };
    (array < arrays_in(&program.body)).then(|| {
        writer.structure(&program.body, Some(array), None);
        writer.out
    })
}

fn arrays_in(structure: &Structure) -> usize {
    structure.fields.iter().map(|field| arrays_of(&field.shape)).sum()
}

fn arrays_of(shape: &Shape) -> usize {
    match shape {
        Shape::Array(element) => 1 + arrays_of(element),
        Shape::Structure(structure) => arrays_in(structure),
        Shape::Fixed(_) | Shape::Text | Shape::Blob => 0,
    }
}

struct Writer {
    out: Vec<u8>,
    flexible: bool,
    count: u32,
}

impl Writer {
    /// `long` is the index of the long array among those of `structure`. `number` is that of an
    /// element of the long array.
    fn structure(&mut self, structure: &Structure, mut long: Option<usize>, number: Option<u32>) {
        let mut has_room_for_array = number.is_some();

        for Field { shape, nullable } in &structure.fields {
            if *nullable && matches!(shape, Shape::Structure(_)) {
                self.out.push(1);
            }

            let arrays = arrays_of(shape);
            let own = long.filter(|index| *index < arrays);
            match shape {
                Shape::Array(element) if own.is_none() => {
                    self.length(shape, has_room_for_array.into());
                    if std::mem::take(&mut has_room_for_array) {
                        self.shape(element, None, None);
                    }
                }
                _ => self.shape(shape, own, number),
            }
            long = long.and_then(|index| index.checked_sub(arrays));
        }

        if self.flexible {
            self.out.push(0);
        }
    }

    fn shape(&mut self, shape: &Shape, long: Option<usize>, number: Option<u32>) {
        match shape {
            Shape::Fixed(size) => {
                let start = self.out.len();
                self.out.resize(start + size, 0);
                if let (Some(number), 4..) = (number, size) {
                    self.out[start..start + 4].copy_from_slice(&number.to_be_bytes());
                }
            }
            Shape::Text | Shape::Blob => {
                let text = format!("t{}", number.unwrap_or(0));
                self.length(shape, text.len() as u32);
                self.out.extend(text.as_bytes());
            }
            Shape::Array(element) if long == Some(0) => {
                self.length(shape, self.count);
                for number in 0..self.count {
                    self.shape(element, None, Some(number));
                }
            }
            Shape::Array(element) => {
                self.length(shape, 1);
                self.shape(element, long.map(|index| index - 1), None);
            }
            Shape::Structure(structure) => self.structure(structure, long, number),
        }
    }

    fn length(&mut self, shape: &Shape, length: u32) {
        write_length(&mut self.out, self.flexible, shape, Some(length.into()));
    }
}
