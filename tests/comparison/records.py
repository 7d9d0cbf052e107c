"""What each undo of a history did, and where two programs first differ."""

import difflib
import json
from collections import defaultdict
from itertools import zip_longest
from typing import NamedTuple


class Record(NamedTuple):
    """One undo. ``result`` is compared. ``said`` is only shown, since releases word their answers differently.

    ``is_reversed``: the history goes on as if this undo had not been.
    """

    history: str
    asked: str
    result: str
    said: str = ""
    is_reversed: bool = False


def append(file, record):
    with open(file, "a") as stream:
        print(json.dumps(record), file=stream)


def read(file):
    """The records of each history, in order."""
    histories = defaultdict(list)
    for line in file.read_text().splitlines():
        record = Record(*json.loads(line))
        histories[record.history].append(record)
    return histories


def pairs(earlier, present):
    """Yield both programs' records of each undo, for as long as they have the same history."""
    for history in earlier | present:
        missing = Record(history, "", "not played")
        for old, new in zip_longest(earlier.get(history, ()), present.get(history, ()), fillvalue=missing):
            yield old, new
            if old.result != new.result and not (old.is_reversed and new.is_reversed):
                break


def describe(old, new):
    diff = difflib.unified_diff(old.result.split("\n"), new.result.split("\n"), "release", "checkout", lineterm="")
    title = f"## {new.history}: {new.asked or old.asked}"
    return "\n".join([title, *diff, f"The release said: {old.said}", f"The checkout said: {new.said}", ""])
