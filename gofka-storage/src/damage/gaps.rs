//! Keeps the [spans](super::spans) of each segment complete up to its last offset gap.

use std::ops::Range;

use gofka_core::ids::Offset;
use gofka_core::record::{Batch, BatchHeader};

use super::spans::Span;
use crate::log::Log;
use crate::segment::Segment;

/// Compares the spans of a segment with its batches, which a check reads from the first one on.
#[derive(Default)]
pub(super) struct GapCheck {
    /// What each span should be, and what it is.
    spans: Vec<(Span, Span)>,
    position: u64,
    end: Offset,
    /// The end of the last batch that follows a gap.
    gap_end: Option<Offset>,
}

impl GapCheck {
    pub(super) fn new(base: Offset, known: &[Span]) -> Self {
        let spans =
            known.iter().map(|span| (span.clone(), Span::empty_at(span.bytes.start))).collect();
        Self { spans, position: 0, end: base, gap_end: None }
    }

    pub(super) fn add(&mut self, header: &BatchHeader) {
        let index = self.spans.partition_point(|(known, _)| known.bytes.end <= self.position);
        if let Some((_, found)) = self.spans.get_mut(index) {
            found.add(header);
        }

        if header.base_offset > self.end {
            self.gap_end = Some(header.next_offset());
        }
        self.position += header.size() as u64;
        self.end = header.next_offset();
    }

    /// The offsets of the spans that differ, in the segment at `base`.
    pub(super) fn changed_offsets(&self, base: Offset) -> Vec<Range<Offset>> {
        let mut changed = Vec::new();

        let mut start = base;
        for (known, found) in &self.spans {
            if !found.has_sums_of(known) {
                changed.push(start..known.end.max(found.end));
            }
            start = known.end;
        }
        changed
    }

    /// How far the spans have to be extended, if at all, in a segment that ends at `segment_end`.
    pub(super) fn wanted_end(&self, segment_end: Offset) -> Option<Offset> {
        let ends_with_gap = self.position > 0 && self.end < segment_end;
        let wanted = if ends_with_gap { self.end } else { self.gap_end? };

        self.spans.last().is_none_or(|(last, _)| last.end < wanted).then_some(wanted)
    }
}

impl Log {
    /// Notes the gaps among the appended `batches`, before which the log ended at `end`.
    pub(crate) fn note_gaps(&self, mut end: Offset, batches: &[Batch]) {
        for Batch { header, .. } in batches {
            if header.base_offset > end {
                // The gap can begin in one segment, and end in the next one.
                for offset in [end, header.base_offset] {
                    if let Some(segment) = self.segment_at(offset) {
                        self.note_gap(&segment, header.next_offset());
                    }
                }
            }
            end = header.next_offset();
        }
    }

    /// Has the spans of the segment's batches before `end` stored with the next manifest.
    pub(super) fn note_gap(&self, segment: &Segment, end: Offset) {
        let mut spans = segment.spans.lock();
        let spans = spans.get_or_insert_default();
        spans.wanted_end = spans.wanted_end.max(Some(end));

        self.note_manifest_change();
    }

    /// Extends the spans over the gaps that are synced. The caller holds `syncing`.
    pub(crate) fn extend_spans(&self) {
        for segment in self.all_segments() {
            let wanted_end = segment.spans.lock().as_ref().and_then(|spans| spans.wanted_end);
            let Some(end) = wanted_end else { continue };
            if end > self.recovery_point() {
                self.note_manifest_change();
                continue;
            }

            // After an error, the background check finds the damage, or notes the gap again.
            if let Ok(extended) = segment.read_spans(segment.known_spans(), end) {
                segment.expect_spans(extended);
            }
            segment
                .spans
                .lock()
                .get_or_insert_default()
                .wanted_end
                .take_if(|wanted| *wanted == end);
        }
    }
}
