"""Part of 4 and 7: no change is said to be one writer's or another's.

Doubt is right in two cases: one call both has Git bring lines into a file and writes it, or a tracked file changes
during a program that is not meant to write source. No step does either, and no two calls overlap.
"""

from __future__ import annotations

import json

from tests.days.day import Day

_KIND = "doubt without a cause"


def check_turn(day: Day, listed: dict) -> None:
    """``listed``: a row of ``turns --json``."""
    for file in listed.get("uncertain", ()):
        day.fail(_KIND, f"{file['path']} in turn {listed['turn']} of {listed['agent']}", json.dumps(listed))


def check_diff(day: Day, shown: dict) -> None:
    """``shown``: one writer of ``diff --json``."""
    if " or " in shown["writer"]:
        day.fail(_KIND, f"diff has the writer {shown['writer']}", shown["patch"])


def check_undo(day: Day, answer: dict) -> None:
    """``answer``: that of ``undo --json``."""
    for place in answer.get("left", ()):
        if place["why"] == "doubtful":
            day.fail(_KIND, f"undo leaves {place['path']}", json.dumps(answer))
