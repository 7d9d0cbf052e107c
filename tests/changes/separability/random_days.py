"""Set up a repository in which writers have edited a random program one after another, and check versions of it."""

import shutil

import pytest

from tests.changes.recorded import Recorded
from tests.changes.separability import programs

WRITERS = ("ana", "bob", "cy")
needs_node = pytest.mark.skipif(not shutil.which("node"), reason="Node.js is the parser")


class Day:
    """A repository in which each of ``writers`` has made one to three random edits in one turn.

    ``pictures`` has a snapshot of the files before each turn, and one after the last turn.
    """

    def __init__(self, box, language, seed, writers=WRITERS):
        self.program = program = programs.Program(language, seed)
        self.repo = repo = Recorded(box, program.files())
        self.pictures, self.edits = [repo.picture()], []
        for writer in writers:
            repo.begin_turn(writer)
            for _ in range(program.dice.randint(1, 3)):
                self._edit(writer)
            self.pictures.append(repo.picture())
        # No edit moves a statement to another function, so these pairs are the only valid places.
        self._places = {*programs.places(self._functions(picture)) for picture in self.pictures}

    def _edit(self, writer):
        old_path = self.program.path
        self.edits.append((writer, self.program.edit()))
        if self.program.path != old_path:
            self.repo.run(writer, f"mv {old_path} {self.program.path}")
        else:
            self.repo.write(writer, old_path, self.program.files()[old_path])

    def _functions(self, picture):
        ((path, (content, _)),) = picture.items()
        return programs.functions_in(path, content.decode())

    def shuffled(self, items):
        return self.program.dice.sample(items, len(items))

    def check(self, picture):
        """Assert that the snapshot ``picture`` is a sound program.

        It must parse, have each statement at most once and in its original function, and define what it calls.
        """
        functions = self._functions(picture)
        places = programs.places(functions)
        assert len({step for step, _ in places}) == len(places), self.edits
        assert self._places.issuperset(places), self.edits
        assert self.program.language == "json" or not programs.undefined(functions), self.edits

    def head(self):
        """Return the files of HEAD in the format of `Recorded.picture`."""
        paths = self.repo.git("ls-tree", "--name-only", "HEAD").split()
        return {path: (self.repo.git("show", f"HEAD:{path}").encode(), False) for path in paths}

    def try_undo(self, writer, **choice):
        """Try an undo, and return whether it was done.

        Asserts that a refused undo changes nothing, and that any other undo leaves a sound program.
        """
        before = self.repo.picture()
        outcome = self.repo.undo(writer, **choice)
        if outcome.refused:
            assert self.repo.picture() == before
        else:
            self.check(self.repo.picture())
        return not outcome.refused
