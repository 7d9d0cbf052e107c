"""Turn paths that lead into the original checkout into those of its copy."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping

from synapse_git.base import hub_process, layout, repo_paths

# What may stand before and after a path in a text: it is no part of a longer name.
_BEFORE, _AFTER = r"(?<![\w.~-])", r"(?![^/\s:;,'\"`?)\]}<>])"

_HOME_SPELLINGS = ("~", "$HOME", "${HOME}")


class Relocation:
    """``moves``: absolute directories, each with the one that takes its place. The longest that fits counts."""

    def __init__(self, moves: Mapping[str, str]) -> None:
        self.moves = dict(sorted(moves.items(), key=lambda move: -len(move[0])))
        self._pattern = re.compile(f"{_BEFORE}({'|'.join(map(re.escape, self.moves))}){_AFTER}")

    def with_moves(self, more: Mapping[str, str]) -> Relocation:
        return Relocation({**self.moves, **more})

    def path(self, path: str) -> str:
        """An absolute path, which may also get there through links. Any other stays as it is."""
        if path.startswith("/"):
            for spelling in _spellings(path):
                for old, new in self.moves.items():
                    if repo_paths.covers(old, spelling):
                        return new + spelling.removeprefix(old)
        return path

    def path_if_there(self, path: str) -> str:
        """A program that only the original has, such as an ignored toolchain, stays in use."""
        moved = self.path(path)
        return moved if os.path.exists(moved) else path

    def text(self, text: str) -> str:
        if not any(old in text for old in self.moves):  # far quicker than the pattern
            return text
        return self._pattern.sub(lambda match: self.moves[match[1]], text)

    def content(self, content: bytes) -> bytes:
        """A binary file stays as it is."""
        return content if b"\0" in content else os.fsencode(self.text(os.fsdecode(content)))


def _spellings(path: str) -> Iterator[str]:
    yield os.path.normpath(path)
    yield os.path.normpath(os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path)))
    yield os.path.realpath(path)


def of_sources(relocation: Relocation, original: str) -> Relocation:
    """A linked worktree often uses the main checkout's environment, whose sources are then the wrong ones too."""
    common_dir = layout.common_dir(layout.git_dir_of(original))
    main_root = os.path.realpath(common_dir).removesuffix("/.git")
    return relocation.with_moves({main_root: relocation.path(original)})


def between(original: str, copy: str, env: Mapping[str, str]) -> Relocation:
    """``original`` has no links in it. The shell may know it by another name, which then moves too."""
    spellings = (above for above in repo_paths.upwards(env.get("PWD", "")) if above.startswith("/"))
    aliases = [above for above in spellings if os.path.realpath(above) == original]
    names = [original, *aliases]
    home = hub_process.home(env).rstrip("/")
    in_home = [name.removeprefix(home) for name in names if name.startswith(f"{home}/")]
    names += [start + rest for rest in in_home for start in _HOME_SPELLINGS]
    # A worktree may lie inside the original. Paths that lead into it already must stay as they are.
    names += [name + copy.removeprefix(original) for name in names if repo_paths.covers(original, copy)]
    return Relocation(dict.fromkeys(names, copy))
