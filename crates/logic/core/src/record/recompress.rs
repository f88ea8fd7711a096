//! A batch's records under another codec, compressed while they are read.
//!
//! Called by `validate`, so that neither the decompressed records nor the new batch are fully in
//! memory before the batch is known to be valid.

use super::compression::{CompressionLevel, Decoder, Encoder};
use super::header::Compression;
use std::io::{self, ErrorKind, Read, Write};

/// Gives the records as they are uncompressed, and keeps them in the new codec.
pub(super) struct Recompressing<'a> {
    source: Decoder<'a>,
    /// Dropped if the result is too large.
    copy: Option<Encoder>,
}

impl<'a> Recompressing<'a> {
    /// From `source` to a codec that may take `max_out` bytes.
    pub(super) fn new(
        source: Decoder<'a>,
        (codec, level): (Compression, CompressionLevel),
        max_out: usize,
    ) -> Self {
        Self { source, copy: Some(Encoder::new(codec, level, max_out)) }
    }

    /// All that was read, compressed; `None` where that is too large.
    pub(super) fn finish(self) -> Option<Vec<u8>> {
        self.copy.and_then(|copy| copy.finish().ok())
    }
}

impl Read for Recompressing<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = self.source.read(out)?;
        let written = self.copy.as_mut().map_or(Ok(()), |copy| copy.write_all(&out[..count]));
        match written {
            // An invalid record must be reported in any case.
            Err(error) if error.kind() == ErrorKind::FileTooLarge => self.copy = None,
            written => written?,
        }
        Ok(count)
    }
}
