"""Store the result of each undo, and find where the results of two releases first differ."""

import difflib
import json
from collections import defaultdict
from itertools import zip_longest
from typing import NamedTuple


class Record(NamedTuple):
    """The result of one undo.

    Attributes:
        history: the id of the test, or the repository, in which the undo ran.
        asked: the undo's arguments.
        result: what is compared between the releases.
        said: the undo's messages. They are only displayed, because releases word them differently.
        is_reversed: true if the history continues as if this undo had not happened, as after a dry run.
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
    """Return a dict from each history to its records, in order."""
    histories = defaultdict(list)
    for line in file.read_text().splitlines():
        record = Record(*json.loads(line))
        histories[record.history].append(record)
    return histories


def pairs(earlier, present):
    """Yield both releases' records of each undo.

    A history ends at its first difference, because later undos would start from different files. It continues if that
    undo was reversed in both releases.
    """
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
