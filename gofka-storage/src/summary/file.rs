//! The file with the summaries of one log directory. It is never synced.
//!
//! ```text
//! 0 magic | 8 entries, each: CRC-32C of the body u32 | length of the body u32 | body
//! ```
//! A body is postcard: the name of a log's directory, and its summary. A log's last entry counts,
//! and the file ends before the first invalid entry.

use std::collections::HashMap;
use std::io::IoSlice;

use bytes::{Buf, BufMut};

use super::log_summary::LogSummary;
use crate::error::StorageError;
use crate::health::DirHealth;
use crate::names;

const MAGIC: &[u8] = b"GOFKAS02";

/// The valid part of the file.
#[derive(Debug, Default)]
pub(crate) struct SummaryFile {
    bytes: u64,
    pub(crate) entries: usize,
}

impl SummaryFile {
    /// Also returns the newest encoded summary of each log, by the name of its directory.
    pub(crate) fn parse(bytes: &[u8]) -> (Self, HashMap<&str, &[u8]>) {
        let mut file = Self::default();
        let mut newest = HashMap::new();
        let mut rest = bytes.strip_prefix(MAGIC).unwrap_or_default();
        while let Some((name, summary)) = take_entry(&mut rest) {
            newest.insert(name, summary);
            file.entries += 1;
            file.bytes = (bytes.len() - rest.len()) as u64;
        }
        (file, newest)
    }

    /// Appends `summaries` to the valid part, and cuts off anything else.
    pub(crate) fn append(
        &mut self,
        health: &DirHealth,
        summaries: &[(String, LogSummary)],
    ) -> Result<(), StorageError> {
        if summaries.is_empty() {
            return Ok(());
        }
        let mut bytes = if self.bytes == 0 { MAGIC.to_vec() } else { Vec::new() };
        for entry in summaries {
            let body = postcard::to_stdvec(entry).expect("its lengths are known");
            bytes.put_u32(crc32c::crc32c(&body));
            bytes.put_u32(body.len() as u32);
            bytes.put_slice(&body);
        }
        let disk = health.disk();
        let path = health.path().join(names::SUMMARIES);
        let file = disk.open(&path, true)?;
        disk.set_len(&file, &path, self.bytes)?;
        disk.write_at(&file, &path, &mut [IoSlice::new(&bytes)], self.bytes)?;
        self.bytes += bytes.len() as u64;
        self.entries += summaries.len();
        Ok(())
    }
}

fn take_entry<'a>(rest: &mut &'a [u8]) -> Option<(&'a str, &'a [u8])> {
    let checksum = rest.try_get_u32().ok()?;
    let length = rest.try_get_u32().ok()?;
    let body = rest.split_off(..length as usize)?;
    (crc32c::crc32c(body) == checksum).then_some(())?;
    postcard::take_from_bytes(body).ok()
}
