"""The overview keeps up, however many agents there are. `tests.bench.view` measures its delay and its cost."""

from functools import partial

from tests.faults.scale import times
from tests.support import crowded_view
from tests.support.waiting import until


def test_each_change_reaches_an_open_view(box):
    crowded_view.start_hub(box)
    seen = crowded_view.follow(box)
    names = [f"new{number}" for number in range(times(3, 40))]
    for name in names:
        with crowded_view.brief_claim(box, name):
            until(partial(seen.__contains__, name))
    assert list(seen) == names
