"""Copy a single ignored file, such as ``.env``, so that the paths in it lead into the copy."""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterable, Iterator

from synapse_git.agents import programs
from synapse_git.base import repo_paths, sqlite_files, texts
from synapse_git.history.storage import selection
from synapse_git.isolation.files import databases, mirror
from synapse_git.isolation.files.relocation import Relocation

# A carried file may be build output after all. At this age, a build tool makes it again. ZIP files allow no older one.
_LONG_AGO_S = 400_000_000
_MAX_SEARCHED_BYTES = 1 << 20
_NEEDS_QUOTES = re.compile(r"""[\s'"$#\\&;()]""")


class FileCarrier:
    """From the checkout ``original`` to the checkout ``root``, as ``relocation`` says.

    ``rewritten``: the paths of the copies that are not equal to their sources.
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
        """To the full path ``target``. A link becomes a file, so that nothing is written through it.

        The copy of a file that cannot be read any more would be outdated, so it is removed. Raises: OSError.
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
        """Search files that ``root`` has of its own for paths into the original."""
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
        if relocated == content and (keeps_time or not content):
            mirror.copy_file(source, target)
        elif mirror.put_file(target, relocated, stat.S_IMODE(os.stat(source).st_mode)):
            os.utime(target, (_LONG_AGO_S, _LONG_AGO_S))

    def _is_agent_setting(self, path: str) -> bool:
        """A coding agent's rules name the original on purpose, for example to keep the agent out of it."""
        return any(repo_paths.covers(settings, path) for settings in self._agent_settings)

    def _names_original(self, content: bytes) -> bool:
        """Also in a binary file, and in UTF-16."""
        readings = {content, content.replace(b"\0", b"\n"), content.replace(b"\0", b"")}
        return any(self._relocation.text(text) != text for text in map(os.fsdecode, readings))


def _content_if_small(full: str) -> bytes:
    """Empty for a large file. Raises: OSError."""
    return mirror.read(full) if os.stat(full).st_size <= _MAX_SEARCHED_BYTES else b""


def _listed(paths: Iterable[str]) -> str:
    return texts.few([*map(repo_paths.show, dict.fromkeys(paths))])
