"""Play the day of one seed."""

import contextlib
import inspect
import random
import sys
import tempfile
import traceback
from collections import Counter
from collections.abc import Collection, Sequence
from pathlib import Path
from types import ModuleType
from typing import NamedTuple

from tests.simulated_days import project, worlds
from tests.simulated_days.day import Day, Violation
from tests.simulated_days.limits import Finding
from tests.simulated_days.properties import WATCHERS
from tests.simulated_days.steps import MODULES, STEPS, branches, evening, obeying, ordinary
from tests.simulated_days.steps.drawing import Impossible, Play, Step, Theme
from tests.simulated_days.worlds import Mix

STEPS_A_DAY = {Mix.ORDINARY: 72, Mix.VARIED: 48, Mix.BASIC: 36}
_EMPHASIS = 6
_MAX_DRAWS = 1000


class Outcome(NamedTuple):
    """The result of one day. ``counts`` is keyed by table and name. ``findings`` has the violations, in order."""

    seed: int
    mix: Mix
    script: list[str]
    counts: Counter[tuple[str, str]]
    findings: list[Finding]


def play(
    seed: int,
    programs: Path,
    *,
    basic: bool = False,
    steps: int = 0,
    plan: Sequence[Play] = (),
    without: Collection[ModuleType] = (),
) -> Outcome:
    """Play a day, or only its first ``steps`` and its evening. Leaves no process and no file behind.

    ``plan``: the steps to play instead of drawn ones. The seed still draws the world and each step's details.
    ``without``: modules whose steps are not drawn.
    """
    world = worlds.draw(seed, basic=basic)
    with tempfile.TemporaryDirectory(prefix="", dir=programs.parent, ignore_cleanup_errors=True) as top:
        try:
            with project.built(world, Path(top), programs) as built:
                day = Day(seed, built, WATCHERS)
                weights = _weights(day, seed)
                weights = {step: weight for step, weight in weights.items() if inspect.getmodule(step) not in without}
                choices = [{planned: 1.0} for planned in plan]
                _play(day, seed, choices or [weights] * (steps or STEPS_A_DAY[world.mix]))
        except Exception:  # noqa: BLE001 - one world that cannot be built must not end a long run
            finding = Finding("the world was not built", str(world), traceback.format_exc())
            return Outcome(seed, world.mix, [], Counter(), [finding])
    day.counts.update(world.names.items())
    script = [line.replace(top, "$DAY") for line in day.script]
    return Outcome(seed, world.mix, [f"# seed {seed}, {world.mix.value}. {world}", *script], day.counts, day.findings)


def theme_of(seed: int) -> Theme:
    """Return the seed's theme. Its steps are drawn more often, except on an ordinary day."""
    return random.Random(f"{seed} theme").choice(list(Theme))


def _weights(day: Day, seed: int) -> dict[Play, float]:
    if day.world.mix is Mix.ORDINARY:
        return ordinary.WEIGHTS
    theme = theme_of(seed)
    day.count("theme", theme.value)
    weights = {}
    # A module's steps are registered when it is first imported, so a new import would reorder them.
    for step in sorted(STEPS.values(), key=_position):
        if step.is_basic or day.world.mix is Mix.VARIED:
            weights[step.play] = step.weight * (_EMPHASIS if theme in step.themes else 1)
    return weights


def _position(step: Step) -> int:
    return MODULES.index(sys.modules[step.play.__module__])


def _play(day: Day, seed: int, choices: Sequence[dict[Play, float]]) -> None:
    """Play the morning, the steps and the evening. ``choices`` has the weighted candidates for each step."""
    try:
        day.note("\n# morning")
        with contextlib.suppress(Impossible):
            branches.start_a_branch(day)
        for number, weights in enumerate(choices, start=1):
            day.dice.seed(f"{seed} {number}")
            _play_a_step(day, number, weights)
            for session in list(day.facts.open_turns):
                obeying.obey_notices(day, session)
        day.note("\n# evening")
        evening.finish(day)
    except Violation as violation:
        day.findings.append(violation.finding)
    except Exception as error:  # noqa: BLE001 - its seed and script are needed too
        day.findings.append(Finding("the simulation failed", repr(error), traceback.format_exc()))
    finally:
        for session in day.sessions:
            session.kill()


def _play_a_step(day: Day, number: int, weights: dict[Play, float]) -> None:
    """Draw steps until one does something. Give up after many draws, as a planned step may never be possible."""
    for _ in range(_MAX_DRAWS):
        [drawn] = day.dice.choices(list(weights), list(weights.values()))
        name = drawn.__name__
        day.note(f"\n# {number}. {name.replace('_', ' ')}")
        length = len(day.script)
        try:
            drawn(day)
        except Impossible:
            if len(day.script) == length:
                day.script.pop()
                continue
        day.count("step", name)
        return
