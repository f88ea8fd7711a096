"""The soak's rule, on synthetic series."""

import pytest
from levels import growth

TIMES = range(720)


@pytest.mark.parametrize("period", [1, 7, 100, 170, 240])
def test_a_sawtooth_passes_unless_it_hides_a_leak(period: int) -> None:
    for phase in range(period):
        saw = [1000 + (time + phase) % period * 50 for time in TIMES]
        assert growth(saw, 0) is None
        assert growth([saw[time] + time for time in TIMES], 0)


def test_a_warm_up_and_a_spike_pass() -> None:
    assert growth([min(time, 240) for time in TIMES], 0) is None
    assert growth([10] * 719 + [1000], 0) is None


def test_a_late_leak_fails() -> None:
    assert growth([max(time, 500) for time in TIMES], 0)


def test_only_growth_beyond_the_noise_fails() -> None:
    steps = [10 + time // 100 for time in TIMES]
    assert growth(steps, 2) is None
    assert growth(steps, 1) == "the minimum rose from 12 to 14"


def test_too_few_samples_are_an_error() -> None:
    with pytest.raises(ValueError, match="too few"):
        growth([1] * 8, 0)
