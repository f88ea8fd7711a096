//! The codecs as streams, so that what a batch holds need not be in memory as a whole.
//!
//! Called by `stream` for the batches that are opened, and by whatever compresses records.

use super::super::batch::BatchError;
use super::super::header::Compression;
use super::{CompressionLevel, clamp_zstd, decompress_zstd, failure, snappy};
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;
use lz4_flex::frame::{BlockMode, BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use std::io::{self, ErrorKind, Read, Write};

/// So little zstd is decompressed at once: the window that a stream needs costs more than the rest.
const AT_ONCE: usize = 4 << 10;
/// Unless it becomes more than this.
const AT_ONCE_MAX: usize = 64 << 10;
/// The largest window that a stream of zstd may keep: that of the highest level, as in Kafka. It
/// takes as much memory as it is filled.
const WINDOW_LOG_MAX: u32 = 27;

/// Gives the records of a batch as they are uncompressed.
pub(in super::super) enum Decoder<'a> {
    Plain(&'a [u8]),
    Gzip(Box<MultiGzDecoder<&'a [u8]>>),
    Snappy(snappy::Decoder<'a>),
    Lz4(Box<FrameDecoder<&'a [u8]>>),
    Zstd(Box<zstd::stream::read::Decoder<'static, &'a [u8]>>),
    Loaded(io::Cursor<Vec<u8>>),
}

impl<'a> Decoder<'a> {
    /// Fails only if memory runs out.
    pub(in super::super) fn open(codec: Compression, input: &'a [u8]) -> Result<Self, BatchError> {
        Ok(match codec {
            Compression::None => Self::Plain(input),
            Compression::Gzip => Self::Gzip(Box::new(MultiGzDecoder::new(input))),
            Compression::Snappy => Self::Snappy(snappy::Decoder::new(input)),
            Compression::Lz4 => Self::Lz4(Box::new(FrameDecoder::new(input))),
            Compression::Zstd => {
                if input.len() <= AT_ONCE {
                    match decompress_zstd(input, AT_ONCE_MAX) {
                        Err(BatchError::TooLarge { .. }) => {}
                        loaded => return loaded.map(|all| Self::Loaded(io::Cursor::new(all))),
                    }
                }
                let broken = |error: io::Error| failure(codec, &error);
                let mut decoder =
                    zstd::stream::read::Decoder::with_buffer(input).map_err(broken)?;
                decoder.window_log_max(WINDOW_LOG_MAX).map_err(broken)?;
                Self::Zstd(Box::new(decoder))
            }
        })
    }
}

impl Read for Decoder<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(input) => input.read(out),
            Self::Gzip(decoder) => decoder.read(out),
            Self::Snappy(decoder) => decoder.read(out),
            Self::Lz4(decoder) => decoder.read(out),
            Self::Zstd(decoder) => decoder.read(out),
            Self::Loaded(all) => all.read(out),
        }
    }
}

/// Takes records piece by piece and compresses them, as Kafka's producers do.
pub struct Encoder(Kind);

enum Kind {
    Plain(Bounded),
    Gzip(Box<GzEncoder<Bounded>>),
    Snappy(Box<snappy::Encoder<Bounded>>),
    Lz4(Box<FrameEncoder<Bounded>>),
    Zstd(Box<zstd::stream::write::Encoder<'static, Bounded>>),
}

impl Encoder {
    /// Gives no more than `max_out` bytes: beyond them, writing fails with `FileTooLarge`.
    pub fn new(codec: Compression, level: CompressionLevel, max_out: usize) -> Self {
        let out = Bounded { bytes: Vec::new(), limit: max_out };
        Self(match codec {
            Compression::None => Kind::Plain(out),
            Compression::Gzip => {
                let level = match level {
                    CompressionLevel::Level(level @ 0..=9) => {
                        flate2::Compression::new(level as u32)
                    }
                    _ => flate2::Compression::default(),
                };
                Kind::Gzip(Box::new(GzEncoder::new(out, level)))
            }
            Compression::Snappy => Kind::Snappy(Box::new(snappy::Encoder::new(out))),
            Compression::Lz4 => {
                // Java's reader requires independent blocks, and no client uses content checksums.
                let frame = FrameInfo::new()
                    .block_mode(BlockMode::Independent)
                    .block_size(BlockSize::Max64KB)
                    .block_checksums(false)
                    .content_checksum(false);
                Kind::Lz4(Box::new(FrameEncoder::with_frame_info(frame, out)))
            }
            Compression::Zstd => {
                let level = match level {
                    CompressionLevel::Default => zstd::DEFAULT_COMPRESSION_LEVEL,
                    CompressionLevel::Level(level) => clamp_zstd(level),
                };
                let encoder = zstd::stream::write::Encoder::new(out, level);
                Kind::Zstd(Box::new(encoder.expect("a level within the range")))
            }
        })
    }

    /// Returns the compressed bytes.
    pub fn finish(self) -> io::Result<Vec<u8>> {
        let out = match self.0 {
            Kind::Plain(out) => out,
            Kind::Gzip(encoder) => encoder.finish()?,
            Kind::Snappy(encoder) => encoder.finish()?,
            Kind::Lz4(encoder) => encoder.finish()?,
            Kind::Zstd(encoder) => encoder.finish()?,
        };
        Ok(out.bytes)
    }
}

impl Write for Encoder {
    fn write(&mut self, input: &[u8]) -> io::Result<usize> {
        match &mut self.0 {
            Kind::Plain(out) => out.write(input),
            Kind::Gzip(encoder) => encoder.write(input),
            Kind::Snappy(encoder) => encoder.write(input),
            Kind::Lz4(encoder) => encoder.write(input),
            Kind::Zstd(encoder) => encoder.write(input),
        }
    }

    /// Nothing to do: a block that ends early would only be larger.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl std::fmt::Debug for Encoder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Encoder").finish_non_exhaustive()
    }
}

/// Memory that does not grow beyond a limit.
pub(super) struct Bounded {
    bytes: Vec<u8>,
    limit: usize,
}

impl Write for Bounded {
    fn write(&mut self, input: &[u8]) -> io::Result<usize> {
        if input.len() > self.limit - self.bytes.len() {
            return Err(ErrorKind::FileTooLarge.into());
        }
        self.bytes.extend_from_slice(input);
        Ok(input.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::compress;
    use super::*;

    #[test]
    fn zstd_of_every_level_is_read_in_bounded_memory() {
        let codec = Compression::Zstd;
        let text: Vec<u8> = (0..50_000_u32).flat_map(|n| n.to_string().into_bytes()).collect();
        for level in [1, 19, 22] {
            let packed = compress(codec, CompressionLevel::Level(level), &text);
            let mut read = Vec::new();
            Decoder::open(codec, &packed).unwrap().read_to_end(&mut read).unwrap();
            assert!(read == text, "level {level}");
        }
        // 300 blocks that repeat a byte 128 KiB times, and then an empty one.
        let frame = |window_log: u8| {
            let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, (window_log - 10) << 3];
            frame.extend([0x02, 0, 0x10, 0].repeat(300));
            frame.extend([0x01, 0, 0]);
            io::copy(&mut Decoder::open(codec, &frame).unwrap(), &mut io::sink()).ok()
        };
        assert_eq!(frame(27), Some(300 << 17));
        assert_eq!(frame(28), None, "it would take 256 MiB");
    }
}
