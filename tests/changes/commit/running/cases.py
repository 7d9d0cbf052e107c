"""Check partial commits by running the committed code. Start with `Case.play`.

Two or three writers change a generated program. Their changes are then committed in every order. Each accepted commit
is run, and must compute what the model predicts for the writers who have committed so far.
"""

import difflib
import random
import shutil
from contextlib import contextmanager
from itertools import chain

from synapse_git.base.libgit2 import pygit2
from synapse_git.changes.commit import planning
from synapse_git.changes.commit.order import Trials
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.history.lines.writers import Cause, Writer
from tests.changes.commit.running import feature_sources, sources
from tests.changes.commit.running.features import Features
from tests.changes.commit.running.tasks import Tasks
from tests.changes.recorded import Recorded

WRITERS = ("ana", "bob", "cy")
_NOTHING = "nothing to commit"


def language_of(seed):
    return sources.JavaScript() if seed % 2 else sources.Python()


class Case:
    """One generated program and its writers' changes, all derived from a seed. Call `play` to run the case.

    Args:
        run: The function that runs a program's files, from `interpreters.started`.
        by_command: Run the whole `commit` command. Otherwise only its plan is computed and then written with
            libgit2, which is several times faster.

    Attributes:
        faults: A description of each commit that behaved wrongly.
        orders: The orders that committed everything. An order lists the writers of each commit. Several writers
            commit together only if none of them can commit alone.
        refusals: The message of each refused commit.
        log: The changes and the wrong commits, as text for a human reader.
    """

    def __init__(self, box, seed, run, *, by_command):
        self._dice = random.Random(seed)
        self._language = language_of(seed)
        self._run = run
        self._commit = self._commit_by_command if by_command else self._commit_by_plan
        self._program, self._files = self._generate()
        self._writers = WRITERS[: self._dice.choice([2, 3])]
        self.repo = Recorded(box, self._files, "--template=")
        self.kinds = []
        self.faults = []
        self.orders = []
        self.refusals = []
        self.dead_ends = []
        self.log = []
        self.commit_count = 0

    def play(self):
        self._write()
        expected = self._program.behaviours(self._writers, self._writers)[-1]
        assert self._run(self._files) == expected, "the generator is wrong"
        self._commit_after(())

    def _generate(self):
        self._tasks = Tasks(self._dice)
        return self._tasks.program, sources.files(self._language, self._tasks.program)

    def _write(self):
        for writer in self._writers:
            self._change(writer)

    def _change(self, writer):
        kind, description = self._tasks.perform(writer)
        before, self._files = self._files, sources.files(self._language, self._tasks.program)
        paths = [path for path, text in self._files.items() if text != before.get(path)]
        self._dice.shuffle(paths)
        by_script = kind == "reformat" or (kind in ("rename", "move") and self._dice.random() < 0.5)
        self.kinds.append(kind)
        self.log.append(f"{writer} {description}, by {'a script' if by_script else 'edits'} of {paths}")
        self.log.append(_diff(before, self._files))
        self.repo.begin_turn(writer)
        if by_script:
            self._write_by_script(writer, paths)
        else:
            for path in paths:
                self.repo.write(writer, path, self._files[path])

    def _write_by_script(self, writer, paths):
        """Write the files as one script would.

        The script names only the first file, so for the other files the writer is only probable.
        """

        def cause_of(reading):
            return Cause(Writer((writer,), "sure" if reading.path == paths[0] else "probably"))

        for path in paths:
            self.repo.box.write(path, self._files[path])
        self.repo.with_recorder(lambda recorder: recorder.record(paths, cause_of))

    def _commit_after(self, done):
        """Try each writer who has not committed yet as the next one. ``done`` has the writers of each commit so far."""
        waiting = [writer for writer in self._writers if writer not in chain(*done)]
        if not waiting:
            if self._head() == self._files:
                self.orders.append(done)
            else:
                self.dead_ends.append(f"{_named(done)}: changes are left over")
            return
        accepted = []
        for writer in waiting:
            with self._restoring(len(done)):
                accepted.append(self._try((*done, (writer,))))
        if any(accepted):
            return
        circle = self._circle(waiting)
        if not (circle and self._try((*done, circle))):
            self.dead_ends.append(f"{_named(done)}: nobody can commit")

    def _circle(self, waiting):
        """Ask the product which writers have to commit together."""

        def find(recorder):
            recorder.record((), lambda _: Cause())
            for writer in waiting:
                order = Trials(CheckoutChanges.of(recorder), planning.CommitSpec([writer])).order()
                if order and order.needed and not order.first:
                    return writer, *order.needed
            return ()

        return self.repo.with_recorder(find)

    def _try(self, order):
        """Make the last commit of ``order``, run it, and if it is right try the remaining writers.

        Returns False if the commit is refused.
        """
        before = self._head()
        refusal = self._commit(order[-1])
        after = self._head()
        expected, found = self._program.behaviours([*chain(*order)], self._writers), self._run(after)
        # "Nothing to commit" is no refusal if HEAD already behaves as expected. That happens, for example, to a writer
        # who has only reformatted another writer's lines.
        if refusal and not (_NOTHING in refusal and found in expected):
            assert after == before
            self.refusals.append(f"{_named(order)}: {refusal}")
            return False
        if not refusal:
            self.commit_count += 1
        if found in expected:
            self._commit_after(order)
        else:
            self.faults.append(f"{_named(order)}: {_difference(expected[-1], found)}")
            self.log += [f"WRONG: {self.faults[-1]}", _diff(before, after)]
        return True

    def _commit_by_command(self, writers):
        """Return the refusal, or '' if there is a new commit."""
        ended = self.repo.box.synapse("commit", "-m", "work", *(f"--of={writer}" for writer in writers))
        assert ended.code in (0, 1), ended.err
        return ended.err if ended.code else ""

    def _commit_by_plan(self, writers):
        def plan(recorder):
            recorder.record((), lambda _: Cause())
            return planning.plan(CheckoutChanges.of(recorder), planning.CommitSpec(writers))

        planned = self.repo.with_recorder(plan)
        if planned.ties or not planned.parts:
            return "; ".join(f"{tie.place}: {tie.detail}" for tie in planned.ties) or _NOTHING
        git = pygit2.Repository(self.repo.root)
        for part in planned.parts:
            git.index.add(pygit2.IndexEntry(part.file.path, git.create_blob(part.blob.content), part.blob.mode))
        git.index.write()
        author = pygit2.Signature(writers[0], "tester@example.invalid")
        git.create_commit("HEAD", author, author, "work", git.index.write_tree(), [git.head.target])
        return ""

    def _head(self):
        tree = pygit2.Repository(self.repo.root).head.peel().tree
        return {blob.name: blob.data.decode() for blob in tree}

    @contextmanager
    def _restoring(self, depth):
        """Put the repository and the edit history back afterwards. Commits do not touch the worktree."""
        folders = (self.repo.root / ".git", self.repo.box.home)
        copies = {folder: self.repo.root.parent / f"{folder.name}-{depth}" for folder in folders}
        for folder, copy in copies.items():
            shutil.copytree(folder, copy)
        yield
        for folder, copy in copies.items():
            shutil.rmtree(folder)
            copy.rename(folder)


class FeatureCase(Case):
    """A case in which all writers change the same few lines."""

    def _generate(self):
        program = Features(self._dice)
        return program, feature_sources.files(self._language, program)

    def _write(self):
        for writer in self._writers:
            self.repo.begin_turn(writer)
        for writer, kind in self._program.edits(self._writers):
            before, self._files = self._files, feature_sources.files(self._language, self._program)
            [(path, text)] = self._files.items()
            by_script = self._dice.random() < 0.5
            self.kinds.append(kind)
            self.log += [f"{writer}: {kind}, by {'a script' if by_script else 'an edit'}", _diff(before, self._files)]
            if by_script:
                self._write_by_script(writer, [path])
            else:
                self.repo.write(writer, path, text)


def _named(order):
    return ", ".join(map("+".join, order))


def _difference(expected, found):
    if isinstance(found, str):
        return found
    if expected is None:
        return "it needs work that is not committed, or has a text that was corrected"
    return f"expected {sorted(expected.items() - found.items())}, found {sorted(found.items() - expected.items())}"


def _diff(before, after):
    lines = []
    for path, text in after.items():
        lines += difflib.unified_diff(before.get(path, "").splitlines(), text.splitlines(), path, path, lineterm="")
    return "\n".join(lines)
