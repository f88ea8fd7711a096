//! Snappy in both framings that are found on the wire: the xerial library's blocks (Java,
//! librdkafka, most others) and one raw block (some clients of other languages).
//!
//! ```text
//! xerial: 82 "SNAPPY" 00 | version i32 | lowest reader i32 | { length i32 | raw block } ...
//! ```

use super::super::batch::BatchError;
use super::super::header::Compression;
use super::failure;
use std::io::{self, Read, Write};

const MAGIC: &[u8; 8] = b"\x82SNAPPY\0";
const XERIAL_HEADER_SIZE: usize = 16;
/// The block size of the xerial library.
const BLOCK_SIZE: usize = 32 * 1024;
/// No element of the format yields more than 64 bytes from 3, so a longer claim is invalid.
const LARGEST_RATIO: usize = 22;

pub(super) fn decompress(input: &[u8], max_out: usize) -> Result<Vec<u8>, BatchError> {
    let mut out = Vec::new();
    let mut blocks = Blocks::new(input);
    while let Some(block) = blocks.next_block()? {
        append_block(&mut out, block, max_out)?;
    }
    Ok(out)
}

/// The raw blocks of an input in either framing.
struct Blocks<'a> {
    rest: &'a [u8],
    is_raw: bool,
    is_begun: bool,
}

impl<'a> Blocks<'a> {
    fn new(input: &'a [u8]) -> Self {
        Self { rest: input, is_raw: !input.starts_with(MAGIC), is_begun: false }
    }

    fn next_block(&mut self) -> Result<Option<&'a [u8]>, BatchError> {
        let is_first = !std::mem::replace(&mut self.is_begun, true);
        if self.is_raw {
            return Ok(is_first.then_some(self.rest));
        }
        // Concatenated streams repeat the header.
        while self.rest.starts_with(MAGIC) && (is_first || self.rest.len() >= XERIAL_HEADER_SIZE) {
            self.rest = self
                .rest
                .get(XERIAL_HEADER_SIZE..)
                .ok_or_else(|| failure(Compression::Snappy, &"the header is truncated"))?;
        }
        if self.rest.is_empty() {
            return Ok(None);
        }
        let (block, after) = split_block(self.rest)?;
        self.rest = after;
        Ok(Some(block))
    }
}

fn split_block(rest: &[u8]) -> Result<(&[u8], &[u8]), BatchError> {
    let cut = || failure(Compression::Snappy, &"a block is truncated");
    let (length, rest) = rest.split_first_chunk::<4>().ok_or_else(cut)?;
    let length = usize::try_from(i32::from_be_bytes(*length)).map_err(|_| cut())?;
    rest.split_at_checked(length).ok_or_else(cut)
}

fn append_block(out: &mut Vec<u8>, block: &[u8], max_out: usize) -> Result<(), BatchError> {
    let claimed = snap::raw::decompress_len(block).map_err(|e| failure(Compression::Snappy, &e))?;
    if claimed > block.len() * LARGEST_RATIO {
        return Err(failure(Compression::Snappy, &"the declared size is impossible"));
    }
    let start = out.len();
    if claimed > max_out - start {
        return Err(BatchError::TooLarge { limit: max_out });
    }
    out.resize(start + claimed, 0);
    let written = snap::raw::Decoder::new()
        .decompress(block, &mut out[start..])
        .map_err(|e| failure(Compression::Snappy, &e))?;
    out.truncate(start + written);
    Ok(())
}

/// Decompresses one block after the other. One alone may be as large as the format lets its input
/// become.
pub(in super::super) struct Decoder<'a> {
    blocks: Blocks<'a>,
    block: Vec<u8>,
    given: usize,
}

impl<'a> Decoder<'a> {
    pub(super) fn new(input: &'a [u8]) -> Self {
        Self { blocks: Blocks::new(input), block: Vec::new(), given: 0 }
    }
}

impl Read for Decoder<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let reason = |problem| match problem {
            BatchError::Decompression { reason, .. } => io::Error::other(reason),
            problem => io::Error::other(problem),
        };
        while self.given == self.block.len() {
            let Some(block) = self.blocks.next_block().map_err(reason)? else { return Ok(0) };
            self.block.clear();
            self.given = 0;
            append_block(&mut self.block, block, usize::MAX).map_err(reason)?;
        }
        let count = (&self.block[self.given..]).read(out)?;
        self.given += count;
        Ok(count)
    }
}

/// Writes the xerial library's framing.
pub(super) struct Encoder<W> {
    out: W,
    raw: snap::raw::Encoder,
    is_begun: bool,
    /// Less than a block.
    pending: Vec<u8>,
}

impl<W: Write> Encoder<W> {
    pub(super) fn new(out: W) -> Self {
        Self { out, raw: snap::raw::Encoder::new(), is_begun: false, pending: Vec::new() }
    }

    pub(super) fn finish(mut self) -> io::Result<W> {
        self.begin()?;
        if !self.pending.is_empty() {
            let last = std::mem::take(&mut self.pending);
            self.write_block(&last)?;
        }
        Ok(self.out)
    }

    fn begin(&mut self) -> io::Result<()> {
        if !std::mem::replace(&mut self.is_begun, true) {
            self.out.write_all(MAGIC)?;
            self.out.write_all(&1i32.to_be_bytes())?;
            self.out.write_all(&1i32.to_be_bytes())?;
        }
        Ok(())
    }

    fn write_block(&mut self, block: &[u8]) -> io::Result<()> {
        self.begin()?;
        let packed = self.raw.compress_vec(block).map_err(io::Error::other)?;
        self.out.write_all(&(packed.len() as i32).to_be_bytes())?;
        self.out.write_all(&packed)
    }
}

impl<W: Write> Write for Encoder<W> {
    fn write(&mut self, input: &[u8]) -> io::Result<usize> {
        if self.pending.is_empty() && input.len() >= BLOCK_SIZE {
            self.write_block(&input[..BLOCK_SIZE])?;
            return Ok(BLOCK_SIZE);
        }
        let count = input.len().min(BLOCK_SIZE - self.pending.len());
        self.pending.extend_from_slice(&input[..count]);
        if self.pending.len() == BLOCK_SIZE {
            let mut block = std::mem::take(&mut self.pending);
            self.write_block(&block)?;
            block.clear();
            self.pending = block;
        }
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::{CompressionLevel, compress};
    use super::*;

    fn compress_xerial(input: &[u8]) -> Vec<u8> {
        compress(Compression::Snappy, CompressionLevel::Default, input)
    }

    #[test]
    fn raw_and_xerial_framing_are_read() {
        let text: Vec<u8> = (0..40_000u32).flat_map(u32::to_le_bytes).collect();
        let raw = snap::raw::Encoder::new().compress_vec(&text).unwrap();
        let xerial = compress_xerial(&text);
        for input in [&raw, &xerial, &[&xerial[..], &compress_xerial(b"")].concat()] {
            assert_eq!(decompress(input, text.len()).as_ref(), Ok(&text));
            let mut streamed = Vec::new();
            Decoder::new(input).read_to_end(&mut streamed).unwrap();
            assert_eq!(streamed, text);
        }
    }

    #[test]
    fn a_claim_that_cannot_be_is_refused_before_memory_is_taken() {
        let claims_4_gib = [0xff, 0xff, 0xff, 0xff, 0x0f, 0x00];
        assert!(matches!(
            decompress(&claims_4_gib, usize::MAX),
            Err(BatchError::Decompression { .. })
        ));
    }

    #[test]
    fn cut_framing_is_refused() {
        let whole = compress_xerial(&[7; 1000]);
        for end in [9, 15, 18, 20, whole.len() - 1] {
            assert!(decompress(&whole[..end], 10_000).is_err(), "cut at {end}");
        }
    }
}
