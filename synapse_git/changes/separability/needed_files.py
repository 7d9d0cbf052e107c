"""The result may not name a new file that it leaves out: a data file by its path, or a migration as its parent."""

from __future__ import annotations

import posixpath
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from synapse_git.base import package_managers, repo_paths
from synapse_git.changes.separability import names
from synapse_git.changes.separability.cuts import Cut, Dependency
from synapse_git.changes.uncommitted.checkout_work import FileWork, Work
from synapse_git.languages import file_kinds, parsers
from synapse_git.repo import git

_PATH = re.compile(r"[\w@~./-]+")
_STRING = re.compile(r"""(?<=["'`])[^"'`\n]+(?=["'`])""")
# The start of a path that a variable, an alias or the file's own place fills in.
_UNKNOWN_START = re.compile(r"^(.*\}|[@~]|\.\.?)?/(\.\.?/)*")
# A program's output is no part of it.
_OUTPUT_NAME = re.compile(r"^\.|\.(log|db|sqlite3?|pid|tmp|lock)$|\.local\b")
_WRITES = re.compile(r"""(?i:write|save|dump|\.to_|unlink|remove)\w*\(|, *(mode=)?["'][wax]b?\+?["']| >>? ?[\w./]""")
_DJANGO_MIGRATION = re.compile(r"(?:^|/)(\w+)/migrations/(\d\w+)\.py$")
# How a revision of Alembic and a snapshot of Drizzle state their id.
_REVISION = re.compile(rb"""^(?:revision(?: *: *\w+)? *=| +"id":) *["']([^"']+)""", re.MULTILINE)
_HAS_PARENT = re.compile(rb'^down_revision\b|^ +"prevId":', re.MULTILINE)


def find_dependencies(work: Work, cuts: Sequence[Cut], missing: Sequence[FileWork]) -> Iterator[Dependency]:
    """Find the added lines that need one of the new files ``missing``, which the result lacks.

    Raises: CheckoutError.
    """
    if not missing:
        return
    files = _MissingFiles(work, missing)
    for cut in cuts:
        if package_managers.is_lock_file(cut.path) or not file_kinds.is_code(cut.path, cut.content):
            continue
        reported = set()
        for index, file, relation in files.named_by(cut):
            if file.path not in reported:
                reported.add(file.path)
                detail = f"it {relation} {repo_paths.show(file.path)}, which would be missing"
                yield Dependency(
                    cut.path, cut.line_number(index), "needs", cut.lines[index].added_by, file.owners, detail
                )


def possible_users(files: Iterable[FileWork], missing: Sequence[FileWork]) -> Iterator[str]:
    """Find the paths of the ``files`` that have the name of a missing file in their text."""
    missing_names = {posixpath.basename(file.path) for file in missing}
    for file in files if missing else ():
        if file_kinds.is_code(file.path, b"") and file.state.ownership.runs is not None:
            spelled = set(_possible_paths(file.path, repo_paths.from_bytes(file.content or b"")))
            if not missing_names.isdisjoint(map(posixpath.basename, spelled)):
                yield file.path


class _MissingFiles:
    def __init__(self, work: Work, missing: Sequence[FileWork]) -> None:
        self._work = work
        self._missing = missing
        self._by_name = defaultdict[str, list[FileWork]](list)
        for file in missing:
            name = posixpath.basename(file.path)
            if not _OUTPUT_NAME.search(name) and not package_managers.is_lock_file(name):
                self._by_name[name].append(file)

    def named_by(self, cut: Cut) -> Iterator[tuple[int, FileWork, str]]:
        """Give the index of each line that needs a file, that file, and a verb for the message."""
        added = list(names.added_code(cut))
        parents = dict(self._possible_parents(cut)) if added else {}
        for index in added:
            text = repo_paths.from_bytes(cut.lines[index].text)
            for spelled in _possible_paths(cut.path, text):
                if spelled in parents:
                    yield index, parents[spelled], "follows the migration"
                for file in self._by_name.get(posixpath.basename(spelled), ()):
                    if not _WRITES.search(text) and self._is_meant(cut, spelled, file):
                        yield index, file, "names"

    def _possible_parents(self, cut: Cut) -> Iterator[tuple[str, FileWork]]:
        """If ``cut`` is a migration, find the missing ones, each with the string by which it would name them."""
        if _DJANGO_MIGRATION.search(cut.path):
            for file in self._missing:
                if name := _django_dependency(cut, file.path):
                    yield name, file
        elif _HAS_PARENT.search(cut.content):
            for file in self._missing:
                content = file.content if parsers.language(file.path) == parsers.language(cut.path) else None
                if content and _HAS_PARENT.search(content) and (found := _REVISION.search(content)):
                    own = _REVISION.search(cut.content)
                    if own is None or own[1] != found[1]:
                        yield repo_paths.from_bytes(found[1]), file

    def _is_meant(self, cut: Cut, spelled: str, file: FileWork) -> bool:
        ending = "/" + _UNKNOWN_START.sub("", spelled)
        is_plain_word = "." not in spelled and "/" not in spelled
        if is_plain_word or not f"/{file.path}".endswith(ending):
            return False
        if spelled in repo_paths.from_bytes(cut.base.content) or self._may_be_output(cut, file):
            return False
        beside = posixpath.normpath(posixpath.join(posixpath.dirname(cut.path), spelled))
        if beside == file.path:
            return True
        return not any(f"/{path}".endswith(ending) for path in self._other_paths)

    def _may_be_output(self, cut: Cut, file: FileWork) -> bool:
        """A file that no edit tool wrote, and that is newer than the code, may come from a run of that code."""
        if any(owner.agents and not owner.is_guess for owner in file.owners):
            return False
        state = self._work.store.file(self._work.worktree, cut.path)
        return state is not None and state.copy.at < file.state.since

    @cached_property
    def _other_paths(self) -> set[str]:
        listed = git.output(self._work.tree.root, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
        return set(listed.split("\0")) - {file.path for file in self._missing}


def _possible_paths(path: str, line: str) -> Iterable[str]:
    """In a programming language a path is a whole string. Scripts, templates and settings may have it bare."""
    strings = _STRING.findall(line)
    if parsers.language(path) and parsers.family(path) and not line.startswith("//go:embed"):
        return strings
    return [*strings, *_PATH.findall(line)]


def _django_dependency(cut: Cut, path: str) -> str:
    """The name of the migration at ``path``, if ``cut`` lists it together with its app. Otherwise ''."""
    found = _DJANGO_MIGRATION.search(path)
    if found is None:
        return ""
    app, name = found.groups()
    labels = re.findall(rf"""["'](\w+)["'],\s*["']{name}["']""", cut.content.decode(errors="replace"))
    # An app's label may differ from its directory. But only the first migration has the same name in every app.
    is_same_app = posixpath.dirname(path) == posixpath.dirname(cut.path)
    if app in labels or (labels and (is_same_app or not name.endswith("_initial"))):
        return name
    return ""
