"""Random agent turns on Python code, mixed with commits, renames, a formatter and the user's edits.

Most undos of these turns have no known correct result, so only the comparison with an earlier release runs this file.
To print a history, run it with ``pytest -s``.
"""

import itertools
import random
import re

import pytest

from tests.changes.recorded import Recorded
from tests.faults.scale import times

TURNS = 4


class Project:
    """A repository in which the agent Ana and the user make random changes.

    Each new line contains a ``mark``, such as `turn2` or `yours`, that shows who wrote it.
    """

    def __init__(self, box, seed):
        self.dice = random.Random(seed)
        self.numbers = itertools.count()
        self.paths = ["a.py", "b.py"]
        self.repo = Recorded(box, {path: self._module("base") for path in self.paths})

    def play_turn(self, turn):
        self.repo.begin_turn("ana")
        steps = {self._edit: 12, self._create: 1, self._rename: 2, self._delete: 1, self._format: 1, self._commit: 2}
        for step in self.dice.choices(list(steps), list(steps.values()), k=self.dice.randint(1, 4)):
            step("ana", f"turn{turn}")
        if self.dice.random() < 0.4:
            self.dice.choice((self._edit, self._edit, self._rename, self._format, self._commit))("you", "yours")

    def _statement(self, mark):
        return f"    print('{mark}_{next(self.numbers)}',value)\n"

    def _function(self, mark):
        body = self._statement(mark) + self._statement(mark)
        return f"def {mark}_{next(self.numbers)}(value):\n{body}    return value\n\n\n"

    def _module(self, mark):
        return "".join(self._function(mark) for _ in range(3))

    def _edit(self, writer, mark):
        path = self.dice.choice(self.paths)
        old = self.dice.choice(re.findall(r"def .*\n|    print.*\n", self.repo.read(path)))
        if old.startswith("def"):
            new = self._function(mark) + old
        else:
            new = self.dice.choice(("", self._statement(mark), old + self._statement(mark)))
        print(f"{mark}: in {path}, {old!r} becomes {new!r}")
        self.repo.edit(writer, path, old, new)

    def _create(self, writer, mark):
        self.paths.append(f"new{next(self.numbers)}.py")
        print(f"{mark}: creates {self.paths[-1]}")
        self.repo.write(writer, self.paths[-1], self._module(mark))

    def _rename(self, writer, mark):
        old = self.paths.pop(self.dice.randrange(len(self.paths)))
        self.paths.append(f"moved{next(self.numbers)}.py")
        self._run(writer, mark, f"mv {old} {self.paths[-1]}")

    def _delete(self, writer, mark):
        if len(self.paths) > 1:
            self._run(writer, mark, f"rm {self.paths.pop(self.dice.randrange(len(self.paths)))}")

    def _format(self, writer, mark):
        self._run(writer, mark, f"perl -pi -e 's/,value/, value/' {self.dice.choice(self.paths)}")

    def _commit(self, writer, mark):
        self._run(writer, mark, "git add -A && git commit -q --allow-empty -m work")

    def _run(self, writer, mark, command):
        print(f"{mark}: {command}")
        self.repo.run(writer, command)


@pytest.mark.parametrize("seed", range(times(40, 200)))
def test_no_undo_preview_removes_the_users_lines(box, seed):
    project = Project(box, seed)
    for turn in range(1, TURNS + 1):
        project.play_turn(turn)
    choices = [{}]
    for committed in (False, True):
        choices += [{"turn": turn, "committed": committed} for turn in range(1, TURNS + 1)]
        choices.append({"since": 2, "committed": committed})
    for choice in choices:
        preview = project.repo.undo("ana", dry_run=True, **choice).preview
        patch = preview.patch.decode() if preview else ""
        removed = set(re.findall(r"(?m)^-.*(yours_\d+)", patch))
        added = set(re.findall(r"(?m)^\+.*(yours_\d+)", patch))
        assert removed <= added, f"{choice}\n{patch}"
