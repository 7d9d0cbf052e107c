"""`commit`, `undo` and `recover` after random edits by three writers.

Every line is unique and names its writer, so the expected results do not depend on the product's line owners.
"""

import random

import pytest

from tests.changes.recorded import Recorded
from tests.faults.scale import times

WRITERS = ("ana", "bob", "you")
SEEDS = range(times(1, 10))


class Day:
    """A repository after random edits.

    ``texts`` has each text file's current lines. ``removed`` maps each removed line to the writer who removed it.
    """

    def __init__(self, box, seed):
        self.random = random.Random(seed)
        self.base = {name: [f"base {name} {number}\n" for number in range(8)] for name in ("a", "b", "d/c")}
        files = {path: "".join(lines) for path, lines in self.base.items()}
        self.repo = Recorded(box, files | {"gone": "x\n", "tool": "x\n", "moved": "x\ny\nz\n"})
        self.head = self.repo.picture()
        self.texts = {path: [*lines] for path, lines in self.base.items()} | {"new": []}
        self.removed = {}
        for step in range(16):
            self._edit(self.random.choice(WRITERS), step)
        for line in ("rm gone", "chmod +x tool", "mv moved d/there", r"printf '\0' >bin"):
            self.repo.run(self.random.choice(WRITERS), line)

    def _edit(self, writer, step):
        path = self.random.choice([*self.texts])
        lines = self.texts[path]
        start = self.random.randint(0, len(lines))
        end = start + self.random.choice((0, 0, 1, 2))
        new = [f"{writer} {step} {number}\n" for number in range(self.random.randint(path == "new", 2))]
        self.removed |= dict.fromkeys(lines[start:end], writer)
        lines[start:end] = new
        self.repo.write(writer, path, "".join(lines))
        if self.random.random() < 0.2:
            self.repo.git("add", path)

    def order(self):
        return self.random.sample(WRITERS, len(WRITERS))

    def has_changes(self, writer):
        return bool(self.repo.box.synapse("diff", "--stat", "--json", writer).out.count('"path"'))


@pytest.mark.parametrize("seed", SEEDS)
def test_committing_every_writer_makes_head_match_the_working_tree(box, seed):
    day = Day(box, seed)
    repo, files, done = day.repo, day.repo.picture(), set()
    for writer in day.order() * 2:
        if writer in done:
            continue
        ended = box.synapse("commit", "-m", writer, "--of", writer)
        assert not ended.code or "build on" in ended.err or "were rewritten by" in ended.err, ended.text
        if not ended.code:
            done.add(writer)
            committed = repo.git("grep", "-hI", "", "HEAD").splitlines(keepends=True)
            assert {line.split()[0] for line in committed} & {*WRITERS} <= done
            base = [*lines for lines in day.base.values()]
            assert [line for line in base if line in committed] == [
                one for one in base if day.removed.get(one) not in done
            ]
    if rest := [writer for writer in WRITERS if writer not in done and day.has_changes(writer)]:
        repo.synapse("commit", "-m", "rest", *(f"--of={writer}" for writer in rest))
    assert repo.status() == [] and repo.picture() == files


@pytest.mark.parametrize("seed", SEEDS)
def test_recover_reverses_undo_and_undoing_everybody_restores_head(box, seed):
    day = Day(box, seed)
    repo, files, owners = day.repo, day.repo.picture(), day.repo.synapse("diff")
    writer = day.order()[0]
    others = [line for lines in day.texts.values() for line in lines if not line.startswith(writer)]
    outcome = repo.undo(writer)
    now = b"".join(content for content, _ in repo.picture().values()).decode()
    assert all(line in now for line in others)
    assert outcome.left or f"{writer} " not in now
    repo.synapse("recover", *(one.path for one in outcome.done))
    assert (repo.picture(), repo.synapse("diff")) == (files, owners)

    for force in (False, True):
        for writer in day.order():
            repo.undo(writer, force=force)
    assert repo.picture() == day.head
    assert repo.git("diff", "--cached", "--name-only") == ""
