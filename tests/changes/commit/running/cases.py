"""Let two or three writers change a program, commit them in every order, and run each commit that is accepted."""

import difflib
import random
import shutil
from contextlib import contextmanager

from synapse_git.base.libgit2 import pygit2
from synapse_git.changes.commit import planning
from synapse_git.changes.work.checkout_work import Work
from synapse_git.history.lines.writers import Cause, Writer
from tests.changes.commit.running import sources
from tests.changes.commit.running.tasks import Tasks
from tests.changes.recorded import Recorded

WRITERS = ("ana", "bob", "cy")
_NOTHING = "nothing to commit"


def language_of(seed):
    return sources.JavaScript() if seed % 2 else sources.Python()


class Case:
    """One seed. ``run``: from `interpreters`.

    Without ``by_command``, the plan of `commit` is written with libgit2, which is several times faster.
    `play` fills in ``faults``, the ``orders`` that commit everything, the ``refusals``, and a ``log`` for people.
    """

    def __init__(self, box, seed, run, *, by_command):
        self._dice = random.Random(seed)
        self._language = language_of(seed)
        self._run = run
        self._commit = self._commit_by_command if by_command else self._commit_by_plan
        self._tasks = Tasks(self._dice)
        self._files = sources.files(self._language, self._tasks.program)
        self._writers = WRITERS[: self._dice.choice([2, 3])]
        self.repo = Recorded(box, self._files, "--template=")
        self.kinds = []
        self.faults = []
        self.orders = []
        self.refusals = []
        self.log = []
        self.commit_count = 0

    def play(self):
        for writer in self._writers:
            self._change(writer)
        assert self._run(self._files) == self._tasks.program.behaviour(self._writers), "the generator is wrong"
        self._commit_after(())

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
        """The command names only the first file, so its writer is a guess for the others."""

        def cause_of(reading):
            return Cause(Writer((writer,), "sure" if reading.path == paths[0] else "probably"))

        for path in paths:
            self.repo.box.write(path, self._files[path])
        self.repo.with_recorder(lambda recorder: recorder.record(paths, cause_of))

    def _commit_after(self, done):
        """Try each writer who is not ``done`` as the next one."""
        waiting = [writer for writer in self._writers if writer not in done]
        if not waiting:
            if self._head() == self._files:
                self.orders.append(done)
            else:
                self.refusals.append(f"{', '.join(done)}: changes are left over")
            return
        for writer in waiting[:-1]:
            with self._restoring(len(done)):
                self._try((*done, writer))
        self._try((*done, waiting[-1]))

    def _try(self, order):
        before = self._head()
        refusal = self._commit(order[-1])
        after = self._head()
        expected, found = self._tasks.program.behaviours(order, self._writers), self._run(after)
        # A change of layout in another's lines, for one, leaves its writer nothing to commit.
        if refusal and not (_NOTHING in refusal and found in expected):
            assert after == before
            self.refusals.append(f"{', '.join(order)}: {refusal}")
            return
        if not refusal:
            self.commit_count += 1
        if found in expected:
            self._commit_after(order)
        else:
            self.faults.append(f"{', '.join(order)}: {_difference(expected[-1], found)}")
            self.log += [f"WRONG: {self.faults[-1]}", _diff(before, after)]

    def _commit_by_command(self, writer):
        """Return the refusal, or '' if there is a new commit."""
        ended = self.repo.box.synapse("commit", "-m", writer, "--of", writer)
        assert ended.code in (0, 1), ended.err
        return ended.err if ended.code else ""

    def _commit_by_plan(self, writer):
        def plan(recorder):
            recorder.record((), lambda _: Cause())
            return planning.plan(Work.of(recorder), planning.Request([writer]))

        planned = self.repo.with_recorder(plan)
        if planned.ties or not planned.parts:
            return "; ".join(f"{tie.place}: {tie.detail}" for tie in planned.ties) or _NOTHING
        git = pygit2.Repository(self.repo.root)
        for part in planned.parts:
            git.index.add(pygit2.IndexEntry(part.file.path, git.create_blob(part.blob.content), part.blob.mode))
        git.index.write()
        author = pygit2.Signature(writer, "tester@example.invalid")
        git.create_commit("HEAD", author, author, writer, git.index.write_tree(), [git.head.target])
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


def _difference(expected, found):
    if isinstance(found, str):
        return found
    if expected is None:
        return "it needs a function that is not committed"
    return f"expected {sorted(expected.items() - found.items())}, found {sorted(found.items() - expected.items())}"


def _diff(before, after):
    lines = []
    for path, text in after.items():
        lines += difflib.unified_diff(before.get(path, "").splitlines(), text.splitlines(), path, path, lineterm="")
    return "\n".join(lines)
