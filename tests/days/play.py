"""Play the day of one seed."""

from __future__ import annotations

import contextlib
import random
import tempfile
import traceback
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from tests.days import project, worlds
from tests.days.day import Day, Violation
from tests.days.limits import Finding
from tests.days.properties import WATCHERS
from tests.days.steps import STEPS, branches, evening
from tests.days.steps.drawing import Impossible, Theme

STEPS_A_DAY = 36
_EMPHASIS = 6


class Outcome(NamedTuple):
    """``counts``: by table and name. ``finding``: the violation that ended the day."""

    seed: int
    script: list[str]
    counts: Counter[tuple[str, str]]
    finding: Finding | None


def play(seed: int, programs: Path) -> Outcome:
    """Leaves no process and no file behind."""
    world = worlds.draw(seed)
    with tempfile.TemporaryDirectory(prefix="", dir=programs.parent, ignore_cleanup_errors=True) as top:
        try:
            with project.built(world, Path(top), programs) as built:
                day = Day(seed, built, WATCHERS)
                finding = _play(day, seed)
        except Exception:  # noqa: BLE001 - one world that cannot be built must not end a long run
            return Outcome(seed, [], Counter(), Finding("the world was not built", str(world), traceback.format_exc()))
    day.counts.update(world.names.items())
    script = [line.replace(top, "$DAY") for line in day.script]
    return Outcome(seed, [f"# seed {seed}. {world}", *script], day.counts, finding)


def theme_of(seed: int) -> Theme:
    return random.Random(f"{seed} theme").choice(list(Theme))


def _play(day: Day, seed: int) -> Finding | None:
    theme = theme_of(seed)
    day.count("theme", theme.value)
    weights = [one.weight * (_EMPHASIS if theme in one.themes else 1) for one in STEPS.values()]
    try:
        day.note("\n# morning")
        with contextlib.suppress(Impossible):
            branches.start_a_branch(day)
        for number in range(1, STEPS_A_DAY + 1):
            day.dice.seed(f"{seed} {number}")
            _play_a_step(day, number, weights)
        day.note("\n# evening")
        evening.finish(day)
    except Violation as violation:
        return violation.finding
    except Exception as error:  # noqa: BLE001 - its seed and script are needed too
        return Finding("the simulation failed", repr(error), traceback.format_exc())
    finally:
        for session in day.sessions:
            session.kill()
    return None


def _play_a_step(day: Day, number: int, weights: list[float]) -> None:
    """Draw until a step has done something."""
    while True:
        [name] = day.dice.choices(list(STEPS), weights)
        day.note(f"\n# {number}. {name.replace('_', ' ')}")
        length = len(day.script)
        try:
            STEPS[name].play(day)
        except Impossible:
            if len(day.script) == length:
                day.script.pop()
                continue
        day.count("step", name)
        return
