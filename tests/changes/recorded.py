"""A repository whose edit history the test records itself, so that no hub or hook has to run."""

import os
import time
from contextlib import closing, contextmanager

from synapse_git.changes.undo import undoing as undo
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.history.lines.writers import PERSON, YOU, Cause, Writer
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage import moved_repository, turns
from synapse_git.repo import trusted_repositories
from synapse_git.repo.git_objects import GitObjects
from tests.support.box import called


def numbered(count=12):
    """Return a text with the lines "line 1" to "line ``count``"."""
    return "".join(f"line {number}\n" for number in range(1, count + 1))


class Recorded:
    """A new repository with ``files`` committed. `edit`, `write` and `run` record their changes under a writer."""

    def __init__(self, box, files, *init_options):
        self.box = box
        self.root = box.cwd = box.cwd / "repo"
        self.root.mkdir()
        self.git("init", "-q", *init_options)
        trusted_repositories.add(box.env, f"{self.root}/.git")  # as `install` does
        for path, text in files.items():
            box.write(path, text)
        if files:
            self.git("add", ".")
            self.git("commit", "-qm", "base")
        self.record(YOU)

    def git(self, *arguments, **given):
        return self.box.done("git", *arguments, **given)

    def synapse(self, *arguments):
        return self.box.done("synapse-git", *arguments)

    def read(self, path):
        return (self.root / path).read_bytes().decode()

    def status(self):
        return self.git("status", "--porcelain", "--untracked-files=all").splitlines()

    def edit(self, writer, path, old, new):
        text = self.read(path)
        assert old in text
        self.write(writer, path, text.replace(old, new, 1))

    def write(self, writer, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_bytes(text.encode())
        self.record(writer, [path])

    def run(self, writer, line):
        self.box.done("sh", "-c", line)
        self.record(writer)

    def record(self, writer, paths=None):
        """Record the pending changes, in ``paths`` or in all files, as those of ``writer``.

        ``writer`` is a name, or a tuple of names for commands that ran at the same time.
        """
        names = (writer,) if isinstance(writer, str) else writer
        by = PERSON if writer == YOU else Writer(names, "sure" if len(names) == 1 else "probably")
        self.with_recorder(lambda recorder: recorder.record(paths, lambda _: Cause(by, exact=paths is not None)))

    def begin_turn(self, agent, **given):
        self.with_recorder(lambda recorder: turns.record(recorder.store, agent, time.time(), **given))

    def undo(self, writer, *pathspecs, **options):
        request = UndoRequest(writer, pathspecs=pathspecs, **options)

        def act(recorder):
            recorder.record(None, lambda _: Cause())
            return undo.undo(recorder, request, lambda _: Cause())

        return self.with_recorder(act)

    def picture(self):
        """Return a snapshot of the working tree: each link's target, and each file's content and executable flag."""
        found = {}
        for folder, directories, names in os.walk(self.root):
            directories[:] = [name for name in directories if name != ".git"]
            for file in (self.root / folder / name for name in names):
                state = os.readlink(file) if file.is_symlink() else (file.read_bytes(), os.access(file, os.X_OK))
                found[str(file.relative_to(self.root))] = state
        return found

    def with_recorder(self, act):
        """Call ``act`` with the repository's `Recorder`, in the box's environment, and return its result."""
        results = []

        def main(_):
            with open_recorder(self.box.env, self.root) as recorder:
                results.append(act(recorder))
            return 0

        called(main, [], env=self.box.env, cwd=self.root)
        return results[0]


@contextmanager
def open_recorder(env, root):
    root = os.path.realpath(root)
    git_dir = f"{root}/.git"
    with closing(moved_repository.open_store(env, git_dir, "")) as store, closing(GitObjects(git_dir)) as objects:
        yield Recorder(store, store.worktree(root), WorkingTree(root, git_dir, objects))
