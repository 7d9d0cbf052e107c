"""Find added code that refers to a new file which a partial commit or an undo would leave out.

The code may name a data file by its path, or name a database migration as its parent. The "result" is the project
without the left-out changes, and a `Cut` is one changed file.
"""

import posixpath
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from synapse_git.base import package_managers, repo_paths
from synapse_git.changes.separability import names
from synapse_git.changes.separability.cuts import Cut, Dependency
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.languages import file_kinds, parsers
from synapse_git.repo import git

_PATH = re.compile(r"[\w@~./-]+")
_STRING = re.compile(r"""(?<=["'`])[^"'`\n]+(?=["'`])""")
# The start of a path that depends on a variable, an alias or the file's own location: `${root}/`, `@/` or `../`.
_UNKNOWN_START = re.compile(r"^(.*\}|[@~]|\.\.?)?/(\.\.?/)*")
# Names of files that a program typically writes, such as `app.log`. The program does not need them to be committed.
_OUTPUT_NAME = re.compile(r"^\.|\.(log|db|sqlite3?|pid|tmp|lock)$|\.local\b")
# A line that writes or deletes a file, such as `open("out.csv", "w")`, does not need that file.
_WRITES = re.compile(r"""(?i:write|save|dump|\.to_|unlink|remove)\w*\(|, *(mode=)?["'][wax]b?\+?["']| >>? ?[\w./]""")
_DJANGO_MIGRATION = re.compile(r"(?:^|/)(\w+)/migrations/(\d\w+)\.py$")
# Matches the line in which an Alembic revision or a Drizzle snapshot states its id. Group 1 is the id.
_REVISION = re.compile(rb"""^(?:revision(?: *: *\w+)? *=| +"id":) *["']([^"']+)""", re.MULTILINE)
_HAS_PARENT = re.compile(rb'^down_revision\b|^ +"prevId":', re.MULTILINE)


def find_dependencies(work: CheckoutChanges, cuts: Sequence[Cut], missing: Sequence[FileWork]) -> Iterator[Dependency]:
    """Yield a dependency for the added lines that need one of the new files in ``missing``, which the result lacks.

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
    """Yield the paths of the ``files`` whose text contains the name of a ``missing`` file."""
    missing_names = {posixpath.basename(file.path) for file in missing}
    for file in files if missing else ():
        # Only a text file has `runs`, the record of who wrote which lines.
        if file_kinds.is_code(file.path, b"") and file.state.ownership.runs is not None:
            spelled = set(_possible_paths(file.path, repo_paths.from_bytes(file.content or b"")))
            if not missing_names.isdisjoint(map(posixpath.basename, spelled)):
                yield file.path


class _MissingFiles:
    """The new files that the result lacks, and a search for references to them."""

    def __init__(self, work: CheckoutChanges, missing: Sequence[FileWork]) -> None:
        self._work = work
        self._missing = missing
        self._by_name = defaultdict[str, list[FileWork]](list)
        for file in missing:
            name = posixpath.basename(file.path)
            if not _OUTPUT_NAME.search(name) and not package_managers.is_lock_file(name):
                self._by_name[name].append(file)

    def named_by(self, cut: Cut) -> Iterator[tuple[int, FileWork, str]]:
        """Yield (line index, missing file, verb for the message) for each added line that needs a missing file."""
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
        """If ``cut`` is a migration, yield (name or id, file) for each missing migration that could be its parent."""
        if _DJANGO_MIGRATION.search(cut.path):
            for file in self._missing:
                if name := _django_dependency(cut, file.path):
                    yield name, file
        elif _HAS_PARENT.search(cut.content):
            for file in self._missing:
                content = file.content if parsers.language(file.path) == parsers.language(cut.path) else None
                if content and _HAS_PARENT.search(content) and (parent_id := _REVISION.search(content)):
                    own_id = _REVISION.search(cut.content)
                    if own_id is None or own_id[1] != parent_id[1]:
                        yield repo_paths.from_bytes(parent_id[1]), file

    def _is_meant(self, cut: Cut, spelled: str, file: FileWork) -> bool:
        """Return true if the path ``spelled`` in the code of ``cut`` is a dependency on the missing ``file``."""
        ending = "/" + _UNKNOWN_START.sub("", spelled)
        is_plain_word = "." not in spelled and "/" not in spelled
        if is_plain_word or not f"/{file.path}".endswith(ending):
            return False
        if spelled in repo_paths.from_bytes(cut.base.content) or self._may_be_output(cut, file):
            return False
        beside = posixpath.normpath(posixpath.join(posixpath.dirname(cut.path), spelled))
        if beside == file.path:
            return True
        # If another file's path has the same ending, the code may mean that file.
        return not any(f"/{path}".endswith(ending) for path in self._other_paths)

    def _may_be_output(self, cut: Cut, file: FileWork) -> bool:
        """Return true if running the code in ``cut`` may have produced ``file``.

        That is possible if no agent's edit tool wrote the file, and the file is newer than the code.
        """
        # The writer is a guess if it is known only from the time of the change.
        if any(owner.agents and not owner.is_guess for owner in file.owners):
            return False
        state = self._work.store.file(self._work.worktree, cut.path)
        # Compare when the code got its current content with when the file first differed from HEAD.
        return state is not None and state.copy.at < file.state.since

    @cached_property
    def _other_paths(self) -> set[str]:
        listed = git.output(self._work.tree.root, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
        return set(listed.split("\0")) - {file.path for file in self._missing}


def _possible_paths(path: str, line: str) -> Iterable[str]:
    """Return the pieces of ``line`` that could be a path.

    In a programming language, only a whole string literal counts. Scripts, templates and settings may have unquoted
    paths too.
    """
    strings = _STRING.findall(line)
    if parsers.language(path) and parsers.family(path) and not line.startswith("//go:embed"):
        return strings
    return [*strings, *_PATH.findall(line)]


def _django_dependency(cut: Cut, path: str) -> str:
    """Return the name of the Django migration at ``path`` if ``cut`` lists it together with its app, or else ''."""
    migration = _DJANGO_MIGRATION.search(path)
    if migration is None:
        return ""
    app, name = migration.groups()
    labels = re.findall(rf"""["'](\w+)["'],\s*["']{name}["']""", cut.content.decode(errors="replace"))
    # An app's label may differ from its directory's name, so accept any label. The exception is another app's first
    # migration, because `0001_initial` has the same name in every app.
    is_same_app = posixpath.dirname(path) == posixpath.dirname(cut.path)
    if app in labels or (labels and (is_same_app or not name.endswith("_initial"))):
        return name
    return ""
