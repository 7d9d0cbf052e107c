"""Play the days of the week."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from tests.bench.week import episodes
from tests.bench.week.stage import Stage

Episode = Callable[[Stage], None]
COMMANDS_A_DAY = 64
# Before a task: how often the person edits a file, and how often they commit their edits.
_EDITS = 0.35
_FINISHES = 0.3


def play(stage: Stage, days: int) -> None:
    deck = _shuffled(stage, episodes.EPISODES)
    stage.person_edits(".env")
    for day in range(1, days + 1):
        with stage.day():
            play_turn(stage, episodes.morning)
            while stage.tally.counts["commands"] < day * COMMANDS_A_DAY:
                if stage.dice.random() < _FINISHES:
                    episodes.person_finishes(stage)
                if stage.dice.random() < _EDITS:
                    stage.person_edits(stage.files(1)[0])
                play_turn(stage, next(deck))
            play_turn(stage, episodes.evening)


def play_turn(stage: Stage, episode: Episode) -> None:
    stage.episode = episode.__name__
    stage.log(f"== {stage.episode}")
    stage.session.event("UserPromptSubmit", prompt=stage.episode)
    episode(stage)
    if (stage.root / ".git/rebase-merge").exists():  # it ran into a conflict by chance
        stage.bash("git rebase --abort")
    stage.session.event("Stop", stop_hook_active=False)


def _shuffled(stage: Stage, deck: Sequence[Episode]) -> Iterator[Episode]:
    while True:
        yield from stage.dice.sample(deck, len(deck))
