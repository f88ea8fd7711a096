//! Which bytes of a segment a reader may get without another check of their checksums.
//!
//! Each segment has its own [`VerifiedRanges`]. `range` and `lookup` ask them before a read, code
//! that writes, reads or verifies batches updates them, and the partition's housekeeping expires
//! them.

use crate::disk;
use parking_lot::Mutex;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The last bytes that were written are in the page cache: no need to ask the kernel.
pub(crate) const TAIL_BYTES: u64 = 1 << 20;

/// The bytes of a segment that were written or verified by this process, and have not left the page
/// cache since, as far as the process can tell.
///
/// **Invariant:** bytes are marked as unverified before this process reads them from the disk. The
/// files are opened so that the kernel reads the bytes asked for and nothing beside them
/// (`Disk::open`). Other processes may bring pages into the cache as well, and the kernel does not
/// report that: this is why verified ranges expire.
#[derive(Debug)]
pub(crate) struct VerifiedRanges {
    /// Where the next bytes are written.
    end: AtomicU64,
    /// This process has written to the segment, and has not sealed it since.
    is_active: AtomicBool,
    /// The kernel's own readahead has run in the file. It leaves marks on pages, at which a later
    /// read continues it by an unknown amount.
    has_streamed: AtomicBool,
    /// The end of the last read that has asked for readahead.
    read_end: AtomicU64,
    gaps: Mutex<Gaps>,
}

/// The bytes that are not verified, and those that will soon count as such.
#[derive(Debug)]
struct Gaps {
    /// Bytes that came from the disk, and whose checksums were not compared since.
    unverified: Ranges,
    /// Bytes that were neither written nor verified since the last expiry: the next one adds them
    /// to `unverified`.
    expiring: Ranges,
    /// The unread rest of the span whose offsets were compared last (`damage::spans`). A sequential
    /// reader thus compares each span once.
    compared: Range<u64>,
}

/// Ranges of bytes, sorted, none of which touches another one.
#[derive(Debug, Default)]
struct Ranges(Vec<Range<u64>>);

/// No page is larger than this, and each one begins at a multiple of its own size.
const PAGE_MAX: u64 = 64 << 10;
/// With more gaps than this, the two that are closest to each other become one.
const GAPS_MAX: usize = 64;
/// Zeroing the buffer of a larger read costs more than looking at the gaps first.
const UNZEROED_BYTES_MIN: usize = 32 << 10;
/// The kernel is asked to read at most this many bytes ahead of a reader.
pub(crate) const READ_AHEAD_MAX: u64 = 4 << 20;

impl VerifiedRanges {
    /// For a file that was found with `size` bytes, none of which is verified.
    pub(crate) fn new(size: u64) -> Self {
        let gaps =
            Gaps { unverified: Ranges::of(0..size), expiring: Ranges::default(), compared: 0..0 };
        Self {
            end: AtomicU64::new(size),
            is_active: AtomicBool::new(false),
            has_streamed: AtomicBool::new(false),
            read_end: AtomicU64::new(u64::MAX),
            gaps: Mutex::new(gaps),
        }
    }

    /// Notes that the segment ends at `size` now: it was appended to, or cut.
    pub(crate) fn ends_at(&self, size: u64) {
        self.is_active.store(true, Ordering::Relaxed);
        if self.end.swap(size, Ordering::AcqRel) > size {
            self.mark_verified(size..u64::MAX);
        }
    }

    /// Notes that nothing more is appended.
    pub(crate) fn seal(&self) {
        self.is_active.store(false, Ordering::Relaxed);
    }

    /// Whether all of `bytes` are verified.
    pub(crate) fn covers(&self, bytes: &Range<u64>) -> bool {
        !self.gaps.lock().unverified.overlap(bytes)
    }

    /// Notes that `bytes` were written by this process, or that their checksums were right.
    pub(crate) fn mark_verified(&self, bytes: Range<u64>) {
        let mut gaps = self.gaps.lock();
        gaps.unverified.remove(&bytes);
        gaps.expiring.remove(&bytes);
        if gaps.compared.start < bytes.end {
            gaps.compared.start = bytes.end.min(gaps.compared.end);
        }
    }

    /// Notes that the pages of `bytes` were read from the disk, or are about to be.
    pub(crate) fn mark_unverified(&self, bytes: Range<u64>) {
        let start = bytes.start - bytes.start % PAGE_MAX;
        let end = bytes.end.checked_next_multiple_of(PAGE_MAX).unwrap_or(u64::MAX);
        let end = end.min(self.end.load(Ordering::Acquire));
        self.gaps.lock().unverified.add(start..end);
    }

    /// Marks bytes as unverified that were neither written nor verified since the last call.
    pub(crate) fn expire(&self) {
        let end = self.end.load(Ordering::Acquire);
        let mut gaps = self.gaps.lock();
        let old = std::mem::replace(&mut gaps.expiring, Ranges::of(0..end));
        old.0.into_iter().for_each(|old| gaps.unverified.add(old));
        gaps.compared = 0..0;
    }

    /// Has every byte and every offset verified again at its next read.
    pub(crate) fn distrust_all(&self) {
        self.mark_unverified(0..u64::MAX);
        self.set_compared(0..0);
    }

    pub(crate) fn compared(&self) -> Range<u64> {
        self.gaps.lock().compared.clone()
    }

    pub(crate) fn set_compared(&self, bytes: Range<u64>) {
        self.gaps.lock().compared = bytes;
    }

    /// Whether the page at `position` can be read without waiting for the disk.
    pub(crate) fn is_in_page_cache(&self, file: &File, position: u64) -> bool {
        let page = position..position + 1;
        let is = self.watching_disk(page.clone(), || disk::is_in_page_cache(file, position));
        if !is {
            self.mark_unverified(page);
        }
        is
    }

    /// Whether `bytes` are verified, and the pages at `samples` of them are in the page cache.
    pub(crate) fn is_warm(&self, file: &File, bytes: &Range<u64>, samples: &[u64]) -> bool {
        // Asked again afterwards, for what has been read from the disk meanwhile is in memory too.
        self.covers(bytes)
            && samples.iter().all(|position| self.is_in_page_cache(file, *position))
            && self.covers(bytes)
    }

    /// Runs `read`, which takes `bytes` only if they are in the page cache. That starts a read from
    /// the disk where they are not, and a quick disk has delivered them before the call returns:
    /// then they are marked as unverified. Readers at the end of the log are spared the two system
    /// calls.
    fn watching_disk<T>(&self, bytes: Range<u64>, read: impl FnOnce() -> T) -> T {
        let behind = self.end.load(Ordering::Acquire).saturating_sub(bytes.start);
        if behind <= TAIL_BYTES && self.is_active.load(Ordering::Relaxed) {
            return read();
        }
        let before = disk::blocks_read();
        let result = read();
        if disk::blocks_read() != before {
            let end = if self.has_streamed.load(Ordering::Acquire) { u64::MAX } else { bytes.end };
            self.mark_unverified(bytes.start..end);
        }
        result
    }

    /// As [`disk::fill_at`], marking bytes that come from the disk as unverified.
    pub(crate) fn fill_at(
        &self,
        file: &File,
        position: u64,
        buffer: &mut [u8],
    ) -> io::Result<usize> {
        let bytes = position..position + buffer.len() as u64;
        let filled =
            self.watching_disk(bytes, || disk::fill_from_page_cache(file, position, buffer))?;
        if filled == buffer.len() {
            return Ok(filled);
        }
        let rest = position + filled as u64;
        self.mark_unverified(rest..position + buffer.len() as u64);
        Ok(filled + disk::fill_at(file, rest, &mut buffer[filled..])?)
    }

    /// As [`disk::read_at`], marking bytes that come from the disk as unverified.
    pub(crate) fn read_at(&self, file: &File, position: u64, len: usize) -> io::Result<Vec<u8>> {
        let range = position..position + len as u64;
        if len > UNZEROED_BYTES_MIN && self.unverified_in(range.clone()) == [range.clone()] {
            // There is nothing to mark, so the buffer need not be zeroed for a first attempt.
            return self.watching_disk(range, || disk::read_at(file, position, len));
        }
        let mut bytes = vec![0; len];
        let filled = self.fill_at(file, position, &mut bytes)?;
        bytes.truncate(filled);
        Ok(bytes)
    }

    /// Asks the kernel to read ahead what a reader of `bytes` wants next: twice as much, for a read
    /// looks at the header after its end. Verified bytes are left out unless the last of them has
    /// left the page cache.
    ///
    /// A sequential reader of the disk gets the kernel's own readahead, which takes much less CPU
    /// time. Its reach is unknown, so the rest of the segment becomes unverified.
    pub(crate) fn read_ahead(&self, file: &File, bytes: &Range<u64>) {
        let len = (2 * (bytes.end - bytes.start)).min(READ_AHEAD_MAX);
        let ahead = bytes.end..(bytes.end + len).min(self.end.load(Ordering::Acquire));
        if ahead.is_empty() {
            return;
        }
        let last = ahead.end - 1..ahead.end;
        if self.covers(&last) && !self.is_warm(file, &last, &[last.start]) {
            self.mark_unverified(ahead.clone());
        }
        let parts = self.unverified_in(ahead.clone());
        let is_sequential = self.note_read(bytes);
        if parts == [ahead.clone()] && is_sequential && self.needs_disk(file, last.start) {
            // The previous read has loaded the first half.
            let has_streamed = self.has_streamed.swap(true, Ordering::AcqRel);
            let start = if has_streamed { ahead.start.midpoint(ahead.end) } else { ahead.start };
            self.mark_unverified(ahead.start..u64::MAX);
            if disk::stream_into_page_cache(file, start..ahead.end).is_ok() {
                return;
            }
        }
        for part in parts {
            self.mark_unverified(part.clone());
            disk::read_ahead(file, part);
        }
    }

    /// Notes a read of `bytes`, and returns whether it continues an earlier one.
    fn note_read(&self, bytes: &Range<u64>) -> bool {
        let follows_the_last = self.read_end.swap(bytes.end, Ordering::Relaxed) == bytes.start;

        // Several readers may take turns. This read may have marked its whole first page.
        let page = bytes.start - bytes.start % PAGE_MAX;
        follows_the_last || (page > 0 && self.covers(&(page - 1..page)))
    }

    /// Whether a reader that reaches `position` reads the disk. The kernel's readahead may be
    /// far ahead of it, so the page cache tells that only before the first one.
    fn needs_disk(&self, file: &File, position: u64) -> bool {
        self.has_streamed.load(Ordering::Acquire) || !self.is_in_page_cache(file, position)
    }

    fn unverified_in(&self, bytes: Range<u64>) -> Vec<Range<u64>> {
        let gaps = self.gaps.lock();
        let unverified = gaps.unverified.0.iter();
        let parts = unverified.map(|gap| gap.start.max(bytes.start)..gap.end.min(bytes.end));
        parts.filter(|part| part.start < part.end).collect()
    }
}

impl Ranges {
    fn of(bytes: Range<u64>) -> Self {
        Self(Vec::from_iter((bytes.start < bytes.end).then_some(bytes)))
    }

    fn overlap(&self, bytes: &Range<u64>) -> bool {
        self.0.iter().any(|gap| gap.start < bytes.end && bytes.start < gap.end)
    }

    fn remove(&mut self, bytes: &Range<u64>) {
        if self.overlap(bytes) {
            let left = |gap: &Range<u64>| {
                [gap.start..gap.end.min(bytes.start), gap.start.max(bytes.end)..gap.end]
            };
            self.0 = self.0.iter().flat_map(left).filter(|gap| gap.start < gap.end).collect();
            self.bound();
        }
    }

    fn add(&mut self, mut bytes: Range<u64>) {
        if bytes.start >= bytes.end {
            return;
        }
        self.0.retain(|other| {
            let apart = other.end < bytes.start || bytes.end < other.start;
            if !apart {
                bytes = bytes.start.min(other.start)..bytes.end.max(other.end);
            }
            apart
        });
        let at = self.0.partition_point(|other| other.start < bytes.start);
        self.0.insert(at, bytes);
        self.bound();
    }

    /// Joins the two ranges that are closest to each other where there are too many.
    fn bound(&mut self) {
        if self.0.len() > GAPS_MAX {
            let apart = |at: &usize| self.0[*at].start - self.0[*at - 1].end;
            if let Some(at) = (1..self.0.len()).min_by_key(apart) {
                self.0[at - 1].end = self.0[at].end;
                self.0.remove(at);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: u64 = PAGE_MAX;

    #[test]
    fn pages_that_come_from_the_disk_are_unverified() {
        let ranges = VerifiedRanges::new(0);
        ranges.ends_at(10 * PAGE + 7);
        assert!(ranges.covers(&(0..10 * PAGE + 7)), "this process wrote them");
        ranges.mark_unverified(4 * PAGE + 5..5 * PAGE + 1);
        assert!(ranges.covers(&(0..4 * PAGE)) && ranges.covers(&(6 * PAGE..10 * PAGE + 7)));
        assert!(!ranges.covers(&(4 * PAGE..4 * PAGE + 1)) && !ranges.covers(&(0..10 * PAGE)));
        assert!(!ranges.covers(&(6 * PAGE - 1..6 * PAGE)), "the whole page");
        ranges.mark_unverified(10 * PAGE..10 * PAGE + 1);
        ranges.ends_at(11 * PAGE);
        assert!(!ranges.covers(&(10 * PAGE..10 * PAGE + 7)));
        assert!(ranges.covers(&(10 * PAGE + 7..11 * PAGE)), "written afterwards");
        ranges.mark_verified(4 * PAGE..5 * PAGE);
        assert!(ranges.covers(&(0..5 * PAGE)) && !ranges.covers(&(0..5 * PAGE + 1)));
        ranges.mark_verified(0..11 * PAGE);
        assert!(ranges.covers(&(0..11 * PAGE)));
    }

    #[test]
    fn bytes_found_at_a_start_are_unverified_until_they_are_checked() {
        let ranges = VerifiedRanges::new(1000);
        assert!(!ranges.covers(&(0..1)) && ranges.covers(&(1000..5000)));
        ranges.mark_verified(0..300);
        ranges.mark_verified(700..800);
        assert!(ranges.covers(&(0..300)) && ranges.covers(&(750..790)));
        assert!(!ranges.covers(&(299..301)) && !ranges.covers(&(799..801)));
        ranges.mark_verified(200..900);
        assert!(ranges.covers(&(0..900)));
        ranges.ends_at(900);
        ranges.ends_at(1500);
        assert!(ranges.covers(&(0..1500)), "cut off, and written anew");
    }

    #[test]
    fn verified_ranges_expire_with_the_second_expiry() {
        let ranges = VerifiedRanges::new(0);
        ranges.ends_at(100);
        ranges.expire();
        assert!(ranges.covers(&(0..100)), "they may have been written just before");
        ranges.ends_at(150);
        ranges.mark_verified(20..30);
        ranges.expire();
        assert!(!ranges.covers(&(0..1)) && !ranges.covers(&(19..21)) && !ranges.covers(&(99..101)));
        assert!(
            ranges.covers(&(20..30)) && ranges.covers(&(100..150)),
            "verified or written afterwards"
        );
        ranges.mark_verified(0..20);
        ranges.expire();
        assert!(
            ranges.covers(&(0..20)) && !ranges.covers(&(20..21)) && !ranges.covers(&(149..150))
        );
        ranges.ends_at(0);
        ranges.ends_at(150);
        assert!(ranges.covers(&(0..150)), "cut off, and written anew");
    }

    /// The kernel has dropped one page of a log that is in the page cache otherwise.
    #[test]
    #[cfg(all(target_os = "linux", not(feature = "portable")))]
    fn a_reader_verifies_little_beside_a_page_that_was_missing() {
        let file = tempfile::tempfile().unwrap();
        io::Write::write_all(&mut &file, &vec![1; 160 * PAGE as usize]).unwrap();
        let ranges = VerifiedRanges::new(0);
        ranges.ends_at(160 * PAGE);
        for missing in [40 * PAGE, 41 * PAGE - 1] {
            ranges.mark_unverified(missing..missing + 1);
            let (len, mut loaded) = (7 * PAGE + 1234, 0);
            for at in 0..20 {
                let bytes = at * len..(at + 1) * len;
                if !ranges.covers(&bytes) {
                    loaded += 1;
                    ranges.read_ahead(&file, &bytes);
                    ranges.mark_verified(bytes);
                }
            }
            assert!((1..=2).contains(&loaded), "{loaded} reads of 20 were compared");
        }
    }

    #[test]
    fn what_was_written_and_has_left_the_page_cache_is_read_ahead() {
        // Of a file that cannot be read, no page is found there.
        let dir = tempfile::tempdir().unwrap();
        let file = File::create(dir.path().join("log")).unwrap();
        let ranges = VerifiedRanges::new(0);
        ranges.ends_at(10 * PAGE);
        let all = 0..10 * PAGE;
        ranges.read_ahead(&file, &(0..2 * PAGE));
        assert_eq!(ranges.unverified_in(all.clone()).first(), Some(&(2 * PAGE..6 * PAGE)));
        ranges.read_ahead(&file, &(2 * PAGE..5 * PAGE));
        assert_eq!(ranges.unverified_in(all).first(), Some(&(2 * PAGE..10 * PAGE)));
    }

    /// Reads the first pages in order, and returns whether the last page stays verified.
    fn reads_keep_the_end_verified(file: &File) -> bool {
        let ranges = VerifiedRanges::new(0);
        ranges.ends_at(100 * PAGE);

        for page in 0..3 {
            // As while another program has the file open.
            ranges.mark_unverified(0..20 * PAGE);
            ranges.read_ahead(file, &(page * PAGE..(page + 1) * PAGE));
        }
        ranges.covers(&(99 * PAGE..100 * PAGE))
    }

    #[test]
    fn the_kernels_readahead_in_the_active_segment_ends_the_trust_in_its_rest() {
        let dir = tempfile::tempdir().unwrap();
        let unreadable = File::create(dir.path().join("log")).unwrap();

        assert!(!reads_keep_the_end_verified(&unreadable));
    }

    #[test]
    #[cfg(all(target_os = "linux", not(feature = "portable")))]
    fn a_reader_of_the_page_cache_leaves_the_bytes_of_others_verified() {
        let file = tempfile::tempfile().unwrap();
        io::Write::write_all(&mut &file, &vec![1; 100 * PAGE as usize]).unwrap();

        assert!(reads_keep_the_end_verified(&file));
    }

    #[test]
    #[cfg(any(not(target_os = "linux"), feature = "portable"))]
    fn without_a_view_of_the_page_cache_every_read_has_to_be_verified() {
        let file = tempfile::tempfile().unwrap();
        file.set_len(PAGE).unwrap();
        let (ranges, bytes) = (VerifiedRanges::new(0), 0..10);
        ranges.ends_at(PAGE);
        assert!(ranges.covers(&bytes), "this process wrote them");
        assert_eq!(ranges.read_at(&file, 0, 10).unwrap(), [0; 10]);
        assert!(!ranges.covers(&bytes));
        ranges.mark_verified(bytes.clone());
        assert!(!ranges.is_warm(&file, &bytes, &[0]));
    }

    #[test]
    fn gaps_are_many_but_bounded() {
        let ranges = VerifiedRanges::new(0);
        ranges.ends_at(1000 * PAGE);
        for at in (0..900).step_by(3) {
            ranges.mark_unverified(at * PAGE..at * PAGE + 1);
            assert!(!ranges.covers(&(at * PAGE..at * PAGE + 1)));
        }
        assert!(ranges.gaps.lock().unverified.0.len() <= GAPS_MAX);
        assert!(ranges.gaps.lock().unverified.0.is_sorted_by(|a, b| a.end < b.start));
        assert!((0..900).step_by(3).all(|at| !ranges.covers(&(at * PAGE..(at + 1) * PAGE))));
        assert!(ranges.covers(&(900 * PAGE..1000 * PAGE)));
    }
}
