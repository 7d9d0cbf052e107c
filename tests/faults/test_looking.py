"""The overview keeps up, however many agents there are. `tests.bench.view` measures what that costs."""

from functools import partial

from tests import crowded_view
from tests.faults.scale import times
from tests.stopwatch import Stopwatch
from tests.waiting import until


def test_a_change_shows_within_half_a_second(box):
    crowded_view.start_hub(box)
    seen, pid = crowded_view.follow(box), box.hub_pid()
    for number in range(times(3, 40)):
        name, stopwatch = f"new{number}", Stopwatch(pid)
        with crowded_view.brief_claim(box, name):
            until(partial(seen.__contains__, name))
            assert stopwatch.elapsed_s() < 0.5
