"""``pytest -p tests.skipped_sample`` runs one case of each test function that the usual run skips as too slow.

Those are the functions whose every case is `long_only`. They keep the sizes of the short form. The first case that this
machine can run is chosen; if there is none, the first one is reported as skipped, with the reason.
"""

from __future__ import annotations

from collections import defaultdict

import pytest

from tests.faults.scale import long_only


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    cases_of = defaultdict[str, list[pytest.Item]](list)
    for item in items:
        cases_of[item.nodeid.partition("[")[0]].append(item)
    chosen = []
    for cases in cases_of.values():
        runnable = list(filter(_can_run, cases)) or cases
        if all(long_only.mark in case.iter_markers("skipif") for case in runnable):
            chosen.append(runnable[0])
    for item in chosen:
        for node in item.listchain():
            node.own_markers[:] = [mark for mark in node.own_markers if mark != long_only.mark]
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = chosen


def _can_run(item: pytest.Item) -> bool:
    """Does no other mark than `long_only` skip it?"""
    others = [mark for mark in item.iter_markers("skipif") if mark != long_only.mark]
    return not item.get_closest_marker("skip") and not any(any(mark.args) for mark in others)
