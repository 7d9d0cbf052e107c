"""Generate random steps of several writers in a real repository, and check each against `ownership_model`."""

import os
import random
import shlex
from pathlib import Path
from typing import NamedTuple

from tests.history.ownership_model import ADDED, FILE, REMOVED, Lost, Mark, Model

PERSON = "you"
WRITERS = ("claude-1", "claude-2", PERSON)
# The steps test the history, so the guard's hooks must not refuse them.
GIT = "git -c core.hooksPath=/dev/null"
# No two words have enough letters in common to count as edits of each other.
_LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"


class Step(NamedTuple):
    """One writer's action: write the files in ``writes`` (None deletes a file), then run ``command``.

    ``how`` is ``edit`` for an edit tool, ``named`` for a command that names its files, or ``script`` for any other
    command.
    """

    writer: str
    kind: str
    how: str = "script"
    writes: dict[str, list[str] | None] = {}  # noqa: RUF012 - never changed
    command: str = ""

    def script(self):
        parts = [
            f"rm {path}" if lines is None else f"printf %s {shlex.quote(text_of(lines))} >{path}"
            for path, lines in self.writes.items()
        ]
        return " && ".join(filter(None, [*parts, self.command]))


def text_of(lines):
    return "".join(f"{line}\n" for line in lines)


class Work:
    """A repository and its model, on which random steps are played.

    The ``driver`` that `run` takes performs the steps and reads the product's answers; see `drivers`.
    """

    def __init__(self, box, root, seed):
        self.dice = random.Random(seed)
        self.log = []
        self._box = box
        self._root = root
        self._model = Model()
        self._stashed_on = []
        self._known_losses = set()
        self._last_losses = set()
        self.files = {path: self._words(4) for path in ("a", "b", "dir/c")}
        self.head = dict(self.files)
        for path, lines in self.files.items():
            box.write(path, text_of(lines), cwd=root)
        box.done("sh", "-c", f"git init -q && git add -A && {GIT} commit -qm base", cwd=root)

    def run(self, driver, steps):
        while len(self.log) < steps:
            for step in self._next():
                after = {path: lines for path, lines in (self.files | step.writes).items() if lines is not None}
                if step.kind != "undo" and self._model.is_ambiguous(self.head, after):
                    break
                self.log.append(step)
                if not self._perform(driver, step):
                    break

    def _perform(self, driver, step):
        """Perform the step, and compare the product with the model. Return false if the guard has denied the step."""
        before = self.files
        ran = driver.perform(step)
        if driver.guards:
            assert ran != self._must_be_denied(step), self._story("the guard's verdict")
        self.files = self._read_files()
        if step.kind == "commit":
            self.head = self._read_head()
        if not ran:
            assert self.files == before
            return False
        losses = self._model.step(step.writer, step.kind, self.head, self.files, exact=step.how == "edit")
        owners = dict(driver.owners())
        self._model.follow(owners)
        self._compare("owners", self._expected_owners(), owners)
        new = set(driver.losses()) - self._known_losses
        self._compare("losses", losses, {Lost(*loss[1:]) for loss in new})
        if step.kind in ("undo", "paste"):
            self._compare("open losses", set(), self._last_losses & set(driver.losses(still_open=True)))
        self._known_losses |= new
        self._last_losses = new
        return True

    def _compare(self, what, expected, found):
        if isinstance(expected, dict):
            expected, found = set(expected.items()), set(found.items())
        assert expected == found, self._story(f"{what}: missing {expected - found}, too many {found - expected}")

    def _story(self, problem):
        return "\n".join([problem, *(f"{one.writer} {one.kind} {one.how}: {one.script()!r}" for one in self.log)])

    def _expected_owners(self):
        """Return the model's owners of each mark. A deleted file has one mark, owned by all who removed any of it."""
        found = {}
        for mark, owner in self._model.owners.items():
            key = mark if mark.path in self.files else Mark(mark.path, REMOVED, FILE)
            found[key] = found.get(key, frozenset()) | {owner}
        return found

    def _must_be_denied(self, step):
        if step.how != "edit":
            return False
        ((path, lines),) = step.writes.items()
        words = {line.strip() for line in set(self.files.get(path, ())) - set(lines)}
        owners = {self._model.owners.get(Mark(path, ADDED, word)) for word in words}
        return bool(owners - {None, PERSON, step.writer})

    def _read_files(self):
        found = {}
        for folder, directories, names in os.walk(self._root):
            directories[:] = [name for name in directories if not name.startswith(".")]
            for file in (Path(folder, name) for name in names):
                found[str(file.relative_to(self._root))] = file.read_text().splitlines()
        return found

    def _read_head(self):
        found = {}
        for row in self._box.git("grep", "", "HEAD", cwd=self._root).out.splitlines():
            _, path, line = row.split(":")
            found.setdefault(path, []).append(line)
        return found

    # ---- the steps ----

    def _next(self):
        writer = self.dice.choice(WRITERS)
        path = self.dice.choice(sorted(self.files))
        makers = {
            self._insert: 8,
            self._create: 1,
            self._remove: 3,
            self._replace: 2,
            self._format: 2,
            self._move_lines: 3,
            self._move_file: 1,
            self._destroy: 3,
            self._stash: 2,
            self._unstash: 4,
            self._commit: 3,
        }
        (maker,) = self.dice.choices([*makers], [*makers.values()])
        return maker(writer, path)

    def _words(self, count):
        return ["".join(self.dice.choices(_LETTERS, k=16)) for _ in range(count)]

    def _write(self, writer, kind, path, lines):
        how = "script" if writer == PERSON else self.dice.choice(["edit", "named", "script"])
        return [Step(writer, kind, how, {path: lines})]

    def _with(self, lines, more):
        at = self.dice.randint(0, len(lines))
        return [*lines[:at], *more, *lines[at:]]

    def _new_path(self):
        return f"{self.dice.choice(['', 'dir/'])}new{len(self.log)}"

    def _insert(self, writer, path):
        return self._write(writer, "insert", path, self._with(self.files[path], self._words(self.dice.randint(1, 3))))

    def _create(self, writer, _):
        return self._write(writer, "create", f"new{len(self.log)}", self._words(2))

    def _remove(self, writer, path, *, put=0):
        lines = self.files[path]
        at = self.dice.randrange(len(lines))
        rest = [*lines[:at], *self._words(put), *lines[at + self.dice.randint(1, 3) :]]
        return self._write(writer, "remove", path, rest) if rest else []

    def _replace(self, writer, path):
        return self._remove(writer, path, put=self.dice.randint(1, 2))

    def _format(self, writer, path):
        indent = " " * self.dice.choice([0, 2, 4])
        return [Step(writer, "format", writes={path: [indent + line.strip() for line in self.files[path]]})]

    def _move_lines(self, writer, path):
        """Move uncommitted lines, either in one write, or in two writes in either order."""
        target = self.dice.choice(sorted(self.files))
        taken = {line.strip() for line in (*self.head.get(path, ()), *self.head.get(target, ()))}
        taken |= {line.strip() for line in self.files[target] if target != path}
        if target != path and target not in self.head:  # as above: HEAD may have them there under the file's old name
            taken |= {line.strip() for old in self.head.keys() - self.files.keys() for line in self.head[old]}
        moving = [line for line in self.files[path] if line.strip() not in taken and self.dice.random() < 0.7]
        rest = [line for line in self.files[path] if line not in moving]
        if not moving or not rest:
            return []
        if target == path:
            return [Step(writer, "move", writes={path: self._with(rest, moving)})]
        cut, paste = {path: rest}, {target: self._with(self.files[target], moving)}
        return self.dice.choice(
            [
                [Step(writer, "move", writes=cut | paste)],
                [Step(writer, "cut", writes=cut), Step(writer, "paste", writes=paste)],
                [Step(writer, "copy", writes=paste), Step(writer, "cut", writes=cut)],
            ]
        )

    def _move_file(self, writer, path):
        target = self._new_path()
        if self._model.is_ambiguous(self.head, {other: self.files[other] for other in self.files.keys() - {path}}):
            return []
        return [Step(writer, "move", command=f"mkdir -p dir && mv {path} {target}")]

    def _destroy(self, writer, path):
        ways = [Step(writer, "destroy", writes={path: self._words(2)})]
        ways.append(Step(writer, "destroy", command=f"{GIT} reset -q --hard && git clean -qfd"))
        if self.head:
            ways.append(Step(writer, "destroy", command=f"{GIT} checkout -q -- {self.dice.choice(sorted(self.head))}"))
        if len(self.files) > 1:
            ways.append(Step(writer, "destroy", writes={path: None}))
        step = self.dice.choice(ways)
        undo = Step(self.dice.choice(WRITERS), "undo", writes={path: self.files[path]})
        return [step, undo] if step.writes.get(path, ()) is None and self.dice.random() < 0.5 else [step]

    def _stash(self, writer, _):
        changed = {mark.path for mark in self._model.owners}
        if not changed:
            return []
        self._stashed_on.append({path: self.head.get(path) for path in changed})
        return [Step(writer, "stash", command=f"{GIT} stash -qu")]

    def _unstash(self, writer, _):
        if not self._stashed_on:
            return []
        bases = self._stashed_on.pop()
        fits = all(self.files.get(path) == self.head.get(path) == base for path, base in bases.items())
        kind = "pop" if fits and self.dice.random() < 0.8 else "drop"
        return [Step(writer, kind, command=f"{GIT} stash {kind} -q && {GIT} reset -q")]

    def _commit(self, writer, path):
        """Commit everything, or one file, or one file's lines from HEAD with some of its new lines."""
        ways = ["git add -A", f"git add {path}"]
        words = {line.strip() for line in self.head.get(path, ())}
        if part := [line for line in self.files[path] if line.strip() in words or self.dice.random() < 0.5]:
            blob = f"$(printf %s {shlex.quote(text_of(part))} | git hash-object -w --stdin)"
            ways.append(f"git update-index --add --cacheinfo 100644,{blob},{path}")
        return [Step(writer, "commit", command=f"{self.dice.choice(ways)} && {GIT} commit -q --allow-empty -m step")]
