//! Message formats 0 and 1, from before Kafka 0.11. No log may hold them, but they are recognized
//! so that recovery does not truncate them as corrupt. `old_records` parses them.
//!
//! ```text
//! 0 offset i64 | 8 size i32 | 12 CRC-32 u32 | 16 magic i8 | 17 attributes i8
//! format 1: timestamp i64 | then key and value, each with its length i32
//! ```
//! The size counts what follows it, the checksum covers everything from the magic on.
//! Source: Kafka's protocol guide, "Old Message Format".

use super::batch::BatchError;
use super::header::LENGTH_PREFIX_SIZE;

const MAGIC_AT: usize = 16;
/// Bytes after the size of a message without key and value.
const SIZE_MIN: i32 = 14;

/// A message of format 0 or 1, as far as its first bytes tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OldMessage {
    /// The format: 0 or 1.
    pub magic: i8,
    /// Bytes of the whole message.
    pub size: usize,
}

impl OldMessage {
    /// The number of bytes that identify an old message.
    pub const HEAD_SIZE: usize = MAGIC_AT + 1;

    /// Parses the start of a possible old message. `head` needs [`Self::HEAD_SIZE`] bytes.
    pub fn parse(head: &[u8]) -> Option<Self> {
        let magic = *head.get(MAGIC_AT)? as i8;
        let size = i32::from_be_bytes(head[8..LENGTH_PREFIX_SIZE].try_into().ok()?);
        let may_be = matches!(magic, 0 | 1) && size >= SIZE_MIN;
        may_be.then(|| Self { magic, size: LENGTH_PREFIX_SIZE + size as usize })
    }

    /// Whether the complete `message` matches its checksum.
    pub fn is_whole(&self, message: &[u8]) -> bool {
        message.len() == self.size && check_crc(message).is_ok()
    }
}

/// Compares the stored checksum of a complete message with that of its bytes.
pub(super) fn check_crc(message: &[u8]) -> Result<(), BatchError> {
    let stored = message[LENGTH_PREFIX_SIZE..MAGIC_AT].try_into().expect("it has four bytes");
    let stored = u32::from_be_bytes(stored);
    let computed = crc_of(message);

    if stored == computed { Ok(()) } else { Err(BatchError::Crc { stored, computed }) }
}

/// Sets the size and the checksum of a message whose other fields are written.
pub(super) fn seal(message: &mut [u8]) {
    let size = (message.len() - LENGTH_PREFIX_SIZE) as i32;
    let crc = crc_of(message);

    message[8..LENGTH_PREFIX_SIZE].copy_from_slice(&size.to_be_bytes());
    message[LENGTH_PREFIX_SIZE..MAGIC_AT].copy_from_slice(&crc.to_be_bytes());
}

fn crc_of(message: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(&message[MAGIC_AT..]);
    crc.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Messages as Kafka 0.9 and 0.10 wrote them.
    const MESSAGES: [&[u8]; 2] = [
        b"\0\0\0\0\0\0\0\0\0\0\0\x16\x63\xe8\x23\x8d\0\0\0\0\0\x02k0\0\0\0\x06old v0",
        b"\0\0\0\0\0\0\0\x02\0\0\0\x1e\xe9\xfd\xe5\xac\x01\0\0\0\x01\xa2\x9f\x34\x11\xbb\
          \0\0\0\x02k2\0\0\0\x06old v1",
    ];

    #[test]
    fn a_length_below_zero_is_no_message() {
        let mut head = MESSAGES[0][..OldMessage::HEAD_SIZE].to_vec();
        head[8..LENGTH_PREFIX_SIZE].copy_from_slice(&(-1_i32).to_be_bytes());
        assert_eq!(OldMessage::parse(&head), None);
    }

    #[test]
    fn an_old_message_is_recognized_by_its_checksum() {
        for (magic, message) in (0..).zip(MESSAGES) {
            let old = OldMessage::parse(message).unwrap();
            assert_eq!(old, OldMessage { magic, size: message.len() });
            assert!(old.is_whole(message));
            assert!(!old.is_whole(&message[1..]));
            for bit in MAGIC_AT * 8..message.len() * 8 {
                let mut changed = message.to_vec();
                changed[bit / 8] ^= 1 << (bit % 8);
                let found = OldMessage::parse(&changed);
                assert!(!found.is_some_and(|old| old.is_whole(&changed)), "bit {bit}");
            }
        }
    }

    #[test]
    fn zeros_and_batches_are_none() {
        assert_eq!(OldMessage::parse(&[0; 100]), None);
        assert_eq!(OldMessage::parse(&MESSAGES[0][..MAGIC_AT]), None);
        let mut batch = MESSAGES[1].to_vec();
        batch[MAGIC_AT] = 2;
        assert_eq!(OldMessage::parse(&batch), None);
    }
}
