"""Turn paths that lead into the original checkout into those of its copy."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping

from synapse_git.base import layout, repo_paths

# What may stand before and after a path in a text: it is no part of a longer name.
_BEFORE, _AFTER = r"(?<![\w.~-])", r"(?![^/\s:;,'\"])"


class Relocation:
    """``moves``: absolute directories, each with the one that takes its place. The longest that fits counts."""

    def __init__(self, moves: Mapping[str, str]) -> None:
        self.moves = dict(sorted(moves.items(), key=lambda move: -len(move[0])))
        self._pattern = re.compile(f"{_BEFORE}({'|'.join(map(re.escape, self.moves))}){_AFTER}")

    def with_moves(self, more: Mapping[str, str]) -> Relocation:
        return Relocation({**self.moves, **more})

    def path(self, path: str) -> str:
        """An absolute path, which may also get there through a linked directory. Any other stays as it is."""
        if path.startswith("/"):
            through_links = os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))
            for spelling in map(os.path.normpath, (path, through_links)):
                for old, new in self.moves.items():
                    if repo_paths.covers(old, spelling):
                        return new + spelling.removeprefix(old)
        return path

    def text(self, text: str) -> str:
        return self._pattern.sub(lambda match: self.moves[match[1]], text)

    def content(self, content: bytes) -> bytes:
        """A binary file stays as it is."""
        return content if b"\0" in content else os.fsencode(self.text(os.fsdecode(content)))


def of_sources(relocation: Relocation, original: str) -> Relocation:
    """A linked worktree often uses the main checkout's environment, whose sources are then the wrong ones too."""
    common_dir = layout.common_dir(layout.git_dir_of(original))
    main_root = os.path.realpath(common_dir).removesuffix("/.git")
    return relocation.with_moves({main_root: relocation.path(original)})


def between(original: str, copy: str, env: Mapping[str, str]) -> Relocation:
    """``original`` has no links in it. The shell may know it by another name, which then moves too."""
    spellings = (above for above in repo_paths.upwards(env.get("PWD", "")) if above.startswith("/"))
    aliases = [above for above in spellings if os.path.realpath(above) == original]
    return Relocation(dict.fromkeys([original, *aliases], copy))
