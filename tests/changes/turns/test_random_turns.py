"""Test `diff` and `undo` on random turns of one agent, while two other writers edit the same files.

Every line is unique, so a simple model can track who added it and who removed it. The model uses neither a diff nor the
product's line owners.
"""

import random

import pytest

from tests.changes.recorded import Recorded
from tests.faults.scale import LONG

SEEDS = range(40 if LONG else 1)
TURNS = 4
STEPS_IN_A_TURN = 4
BASE = "base"


class Session:
    """A repository in which ana has taken random turns, together with the model of who wrote each line.

    ``added`` and ``removed`` give the author of each change: the number of one of ana's turns, or another writer's
    name. ``before`` has the files at the start of each turn.
    """

    def __init__(self, box, seed):
        self.random = random.Random(seed)
        self.texts = {path: [f"base {path} {number}\n" for number in range(10)] for path in "ab"}
        self.repo = Recorded(box, {path: "".join(lines) for path, lines in self.texts.items()})
        self.added = {line: (path, BASE) for path, lines in self.texts.items() for line in lines}
        self.removed = {}
        self.before = {}
        for turn in range(1, TURNS + 1):
            self.before[turn] = self.files()
            self.repo.begin_turn("ana")
            for _ in range(STEPS_IN_A_TURN):
                self._edit(self.random.choice((turn, turn, "bob", "you")))

    def _edit(self, by):
        path = self.random.choice("ab")
        lines = self.texts[path]
        start = self.random.randint(0, len(lines))
        end = start + self.random.choice((0, 1, 1, 2))
        new = [f"{by} {len(self.added) + number}\n" for number in range(self.random.randint(0, 2))]
        self.removed |= dict.fromkeys(lines[start:end], by)
        self.added |= dict.fromkeys(new, (path, by))
        lines[start:end] = new
        self.repo.write(by if isinstance(by, str) else "ana", path, "".join(lines))

    def files(self):
        return {path: self.repo.read(path).splitlines(keepends=True) for path in self.texts}

    def lines_without(self, path, turns):
        """Return the lines, sorted, that the file would have if ``turns`` had changed nothing."""
        written = (line for line, (where, by) in self.added.items() if where == path and by not in turns)
        return sorted(line for line in written if line not in self.removed or self.removed[line] in turns)

    def check(self, turns, **choice):
        """Undo ``turns``, compare the files with the model, and then restore them.

        Without force, the undo may be refused where somebody has built on those turns. With force, it must be exact.
        """
        for force in (False, True):
            outcome = self.repo.undo("ana", force=force, **choice)
            assert {place.why for place in outcome.left} <= (set() if force else {"built_on"})
            for path, lines in self.files().items():
                staying = [line for line in self.texts[path] if self.added[line][1] not in turns]
                assert [line for line in lines if line in staying] == staying
                if outcome.refused:
                    assert lines == self.texts[path]
                else:
                    assert sorted(lines) == self.lines_without(path, turns)
                earlier = self.before[min(turns)][path]
                assert [line for line in lines if line in earlier] == [line for line in earlier if line in lines]
            if outcome.done:
                self.repo.synapse("recover", *(file.path for file in outcome.done))
            assert self.files() == self.texts
            if not outcome.left:
                return


@pytest.mark.parametrize("seed", SEEDS)
def test_undo_since_restores_earlier_lines_and_keeps_the_others_in_order(box, seed):
    session = Session(box, seed)
    first = session.random.randint(1, TURNS)
    session.check(range(first, TURNS + 1), since=first)


@pytest.mark.parametrize("seed", SEEDS[::2])
def test_one_turn_is_shown_and_undone_alone(box, seed):
    session = Session(box, seed)
    turn = session.random.randint(1, TURNS - 1)
    patch = session.repo.synapse("diff", "ana", "--turn", str(turn)).splitlines(keepends=True)
    plus, minus = ({line[1:] for line in patch if line[0] == sign and line[1] != sign} for sign in "+-")
    own = {line for line, (_, by) in session.added.items() if by == turn}
    surviving = {*lines for lines in session.before[turn + 1].values()}
    assert own & surviving <= plus <= own
    assert minus == {line for line, by in session.removed.items() if by == turn} - own
    session.check([turn], turn=turn)
