"""The rule that tells a leak from a series that has levelled off."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median

TOLERANCE = 1.05


def growth(samples: Sequence[int], noise: int) -> str | None:
    """Says how the last third exceeds the middle one, if it does. The first third is warm-up.

    A sawtooth returns to its floor, and a leak lifts it. A leak that begins in the last third
    lifts only the median.
    """
    third = len(samples) // 3
    if third < 3:
        raise ValueError(f"{len(samples)} samples are too few; raise SOAK_SECONDS")
    middle, last = samples[-2 * third : -third], samples[-third:]
    if min(last) > min(middle) * TOLERANCE + noise:
        return f"the minimum rose from {min(middle)} to {min(last)}"
    if median(last) > max(middle) * TOLERANCE + noise:
        return f"the median of {median(last)} is above the earlier maximum of {max(middle)}"
    return None
