"""Rewrite ``slow_tests.txt`` from the times of a whole run, so that the others take a given share of it.

./install.sh --test --all --junitxml times.xml && python -m tests.support.find_slow times.xml 0.27

A test that reuses what a slow one computed looks quick. Find it with ``--durations``, and add it by hand.
"""

import sys
import xml.etree.ElementTree as ET
from collections import defaultdict

from tests.support.kinds import SLOW_LIST, function_of

_HEADING = "# The test functions that the usual run leaves out. `python -m tests.support.find_slow` writes this file.\n"


def times_by_function(report):
    """The seconds of each case."""
    times = defaultdict(list)
    for case in ET.parse(report).iter("testcase"):
        parts = case.get("classname").split(".")
        end = next(index for index, part in enumerate(parts) if part.startswith("test_")) + 1
        nodeid = "::".join(["/".join(parts[:end]) + ".py", *parts[end:], case.get("name")])
        times[function_of(nodeid)].append(float(case.get("time")))
    return times


def slowest(times, share):
    """Functions stay quick in the order of their time for one case, until the share is used up."""
    budget_s = share * sum(map(sum, times.values()))
    slow = []
    for function in sorted(times, key=lambda function: sum(times[function]) / len(times[function])):
        budget_s -= sum(times[function])
        if budget_s < 0:
            slow.append(function)
    return sorted(slow)


if __name__ == "__main__":
    times = times_by_function(sys.argv[1])
    slow = slowest(times, float(sys.argv[2]))
    SLOW_LIST.write_text(_HEADING + "".join(f"{function}\n" for function in slow))
    print(f"{len(slow)} of {len(times)} test functions are slow")
