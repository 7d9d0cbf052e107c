"""Copy single ignored files, such as ``.env``, from a checkout to a copy of that checkout.

Such a file may contain paths into the original checkout, and a command in the copy would then use the original's files.
So these paths are rewritten to point into the copy. To "carry" a file means to copy it in this way.
"""

import os
import re
import stat
from collections.abc import Iterable, Iterator

from synapse_git.agents import programs
from synapse_git.base import path_lists, repo_paths, sqlite_files
from synapse_git.history.storage import selection
from synapse_git.isolation.files import databases, mirror
from synapse_git.isolation.files.relocation import Relocation

# The modification time that a copied file gets (a day in 1982). The file may be build output, and an old time makes a
# build tool rebuild it. The time is not 0, because ZIP files cannot store dates before 1980.
_LONG_AGO_S = 400_000_000
_MAX_SEARCHED_BYTES = 1 << 20
_NEEDS_QUOTES = re.compile(r"""[\s'"$#\\&;()]""")


class FileCarrier:
    """A copier of single files from the checkout ``original`` to the checkout ``root``.

    ``relocation`` says how to rewrite the paths in the files. Problems are collected for `warnings`.

    Attributes:
        rewritten: the paths of the copies that differ from their sources.
    """

    def __init__(self, original: str, root: str, relocation: Relocation) -> None:
        self.rewritten: list[str] = []
        self._original = original
        self._root = root
        self._relocation = relocation
        self._agent_settings = programs.project_paths()
        self._unreadable: list[str] = []
        self._leading_back: list[str] = []
        self._redirected: list[str] = []
        self._failures: list[str] = []

    def carry(self, path: str, target: str, *, keeps_time: bool) -> None:
        """Copy the original's file ``path`` to the full path ``target``.

        A symlink is copied as a regular file, so that nothing is written through the link. If the source can no longer
        be read, an earlier copy would be out of date, and is removed. With ``keeps_time``, a copy that is not rewritten
        keeps the source's modification time.

        Raises: OSError.
        """
        try:
            self._copy(path, target, keeps_time)
        except FileNotFoundError:
            mirror.remove(target)
        except PermissionError:
            mirror.remove(target)
            self._unreadable.append(path)
        except databases.NotCopied as error:
            self._failures.append(f"the database {repo_paths.show(path)} was not copied: {error}")

    def check(self, paths: Iterable[str]) -> None:
        """Search files that ``root`` already had for paths into the original, and note the matches for `warnings`."""
        for path in paths:
            try:
                content = _content_if_small(f"{self._root}/{path}")
            except OSError:
                continue
            if not self._is_agent_setting(path) and self._names_original(content):
                self._leading_back.append(path)

    def warnings(self) -> Iterator[str]:
        yield from self._failures
        if self._unreadable:
            yield f"not copied (no read permission): {_listed(self._unreadable)}"
        if self._leading_back:
            yield f"a path in {_listed(self._leading_back)} points into the original checkout. Make it relative"
        if self._redirected and _NEEDS_QUOTES.search(self._root) and not _NEEDS_QUOTES.search(self._original):
            shown = repo_paths.show(self._root)
            yield f"the paths in {_listed(self._redirected)} now begin with {shown}. Check that they are quoted"

    def _copy(self, path: str, target: str, keeps_time: bool) -> None:
        source = f"{self._original}/{path}"
        if sqlite_files.is_database(source):
            databases.copy(source, target)
            self.rewritten.append(path)
            return
        if keeps_time and not selection.is_settings(path) and mirror.is_copy(source, target):
            return
        content = relocated = _content_if_small(source)
        if not self._is_agent_setting(path):
            relocated = self._relocation.content(content)
            if relocated != content:
                self.rewritten.append(path)
                self._redirected.append(path)
            elif self._names_original(content):
                self._leading_back.append(path)
        # `content` is also empty for a file that is too large to search. Such a file is copied as it is.
        if relocated == content and (keeps_time or not content):
            mirror.copy_file(source, target)
        elif mirror.put_file(target, relocated, stat.S_IMODE(os.stat(source).st_mode)):
            os.utime(target, (_LONG_AGO_S, _LONG_AGO_S))

    def _is_agent_setting(self, path: str) -> bool:
        """Return true if ``path`` belongs to the settings of a coding agent.

        Such settings name the original checkout on purpose, for example in a rule that keeps the agent out of it.
        """
        return any(repo_paths.covers(settings, path) for settings in self._agent_settings)

    def _names_original(self, content: bytes) -> bool:
        """Return true if ``content`` has a path into the original checkout. It may be binary or UTF-16."""
        variants = {content, content.replace(b"\0", b"\n"), content.replace(b"\0", b"")}
        return any(self._relocation.text(text) != text for text in map(os.fsdecode, variants))


def _content_if_small(full: str) -> bytes:
    """Return the file's content, or b'' if the file is too large to search. Raises: OSError."""
    return mirror.read(full) if os.stat(full).st_size <= _MAX_SEARCHED_BYTES else b""


def _listed(paths: Iterable[str]) -> str:
    return path_lists.few(dict.fromkeys(paths))
