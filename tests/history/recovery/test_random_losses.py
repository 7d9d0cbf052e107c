"""Plain `recover` removes no line of the file as it stands, except one that a lost edit had replaced.

Every written line is unique, and the oracle knows only which edits each party made.
"""

import random
import uuid
from collections import Counter

import pytest

from tests.changes.recorded import Recorded
from tests.faults.scale import variants

FILES = 30
LINES = 24


class Story:
    """The random edits of one file: those that are lost, those that come with the loss, and later ones.

    Each set of edits maps a committed line's number to the lines that replace it. With ``apart``, no two edits touch.
    """

    def __init__(self, dice, *, apart):
        self._dice = dice
        self.apart = apart
        self.end = dice.choice(["\n", "\r\n"])
        self.committed = [self._word() if number % 3 != 2 else dice.choice(["", "}"]) for number in range(LINES)]
        places = dice.sample(range(0, LINES, 3), 7) if apart else [dice.randrange(LINES) for _ in range(7)]
        self.lost = self._edits(places[:2])
        self.lost[places[2]] = [self.committed[places[2]], self._word()]
        self.with_loss = self._edits(places[3:5])
        self.later = self._edits(places[5 : dice.randint(5, 7)])

    def _word(self):
        return uuid.UUID(int=self._dice.getrandbits(128)).hex

    def _edits(self, places):
        edits = {}
        for place in places:
            new = [self._word() for _ in range(self._dice.randint(1, 3))]
            edits[place] = self._dice.choice([[], new, [self.committed[place], *new]])
        return edits

    def text(self, edits):
        lines = []
        for number, line in enumerate(self.committed):
            lines += edits.get(number, [line])
        return "".join(line + self.end for line in lines)

    def replaced(self):
        return Counter(self.committed[place] for place, new in self.lost.items() if self.committed[place] not in new)


@pytest.mark.parametrize("seed", variants(list(range(25)), short=[0, 1]))
@pytest.mark.parametrize("loss", ["reset to a colleague's commit", "checkout of its files", "stale save", "undo"])
def test_recover_adds_what_was_lost_and_removes_nothing_else(box, loss, seed):
    dice = random.Random(f"{loss} {seed}")
    stories = {f"file{number}.txt": Story(dice, apart=number % 2) for number in range(FILES)}
    repo = Recorded(box, {path: story.text({}) for path, story in stories.items()})

    def write(edits_of):
        for path, story in stories.items():
            (repo.root / path).write_bytes(story.text(edits_of(story)).encode())

    write(lambda story: story.with_loss)
    box.done("sh", "-ec", "git commit -qam theirs; git branch theirs; git reset -q --hard HEAD^")
    write(lambda story: story.lost)
    repo.record("ana")
    if loss == "undo":
        repo.undo("ana")
    elif loss == "stale save":
        write(lambda story: story.with_loss)
        repo.record("bob")
    else:
        repo.run("bob", "git reset -q --hard theirs" if loss.startswith("reset") else "git checkout -q theirs -- .")
    write(lambda story: story.with_loss | story.later)
    repo.record("you", list(stories))
    standing = {path: repo.read(path) for path in stories}

    answer = box.synapse("recover", "--json", *stories).json()

    refusals = {one["path"]: one["why"] for one in answer["missing"]}
    still_lost = {one["path"] for one in box.synapse("recover", "--json").json()["lost"]}
    for path, story in stories.items():
        lines = Counter(repo.read(path).splitlines())
        assert Counter(standing[path].splitlines()) - lines <= story.replaced(), path
        if story.apart:
            assert repo.read(path) == story.text(story.lost | story.with_loss | story.later), path
        if path in refusals:
            assert "--force" in refusals[path] and repo.read(path) == standing[path] and path in still_lost
        else:
            written = set(story.text(story.lost).splitlines()) - set(story.committed)
            assert all(lines[line] == 1 for line in written) and path not in still_lost, path
