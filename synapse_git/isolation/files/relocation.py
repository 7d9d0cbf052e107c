"""Rewrite paths into a checkout (the "original") so that they point into a copy of that checkout."""

import os
import re
from collections.abc import Iterator, Mapping

from synapse_git.base import content_kinds, hub_process, layout, repo_paths

# The characters around a path in a text must show that it is not part of a longer name. So `/src/app` matches in
# `/src/app/x`, but not in `/src/app2` or `/usr/src/app`.
_BEFORE, _AFTER = r"(?<![\w.~-])", r"(?![^/\s:;,'\"`?)\]}<>])"

_HOME_SPELLINGS = ("~", "$HOME", "${HOME}")


class Relocation:
    """A mapping from old directories to new directories, which can be applied to paths and texts.

    ``moves`` maps each absolute directory to its replacement. If several directories match, the longest wins.
    """

    def __init__(self, moves: Mapping[str, str]) -> None:
        self.moves = dict(sorted(moves.items(), key=lambda move: -len(move[0])))
        self._pattern = re.compile(f"{_BEFORE}({'|'.join(map(re.escape, self.moves))}){_AFTER}")

    def with_moves(self, more: Mapping[str, str]) -> Relocation:
        return Relocation({**self.moves, **more})

    def path(self, path: str) -> str:
        """Return the new location of an absolute path that leads into a moved directory, directly or through symlinks.

        Any other path is returned unchanged.
        """
        if path.startswith("/"):
            for spelling in _spellings(path):
                for old, new in self.moves.items():
                    if repo_paths.covers(old, spelling):
                        return new + spelling.removeprefix(old)
        return path

    def path_if_there(self, path: str) -> str:
        """Return the new location of ``path`` if something exists there, and otherwise ``path``.

        A program that only the original has, such as an ignored toolchain, thus stays in use.
        """
        moved = self.path(path)
        return moved if os.path.exists(moved) else path

    def text(self, text: str) -> str:
        if not any(old in text for old in self.moves):  # far quicker than the pattern
            return text
        return self._pattern.sub(lambda match: self.moves[match[1]], text)

    def content(self, content: bytes) -> bytes:
        """Rewrite the paths in a file's content. Binary content is returned unchanged."""
        return os.fsencode(self.text(os.fsdecode(content))) if content_kinds.is_text(content) else content


def _spellings(path: str) -> Iterator[str]:
    """Yield ``path`` normalised, then with the symlinks in its parents resolved, then with all symlinks resolved."""
    yield os.path.normpath(path)
    yield os.path.normpath(os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path)))
    yield os.path.realpath(path)


def of_sources(relocation: Relocation, original: str) -> Relocation:
    """Extend ``relocation`` so that paths into the main checkout also move to the copy of ``original``.

    If ``original`` is a linked worktree, it often uses the main checkout's virtualenv or dependencies. Those point to
    the main checkout's sources, which the copy must not use either.
    """
    common_dir = layout.common_dir(layout.git_dir_of(original))
    main_root = os.path.realpath(common_dir).removesuffix("/.git")
    return relocation.with_moves({main_root: relocation.path(original)})


def between(original: str, copy: str, env: Mapping[str, str]) -> Relocation:
    """Return the relocation from ``original``, a path without symlinks, to ``copy``.

    The shell may know the original by another name, through a symlink in ``$PWD`` or as ``~/project``. Those names are
    relocated too.
    """
    spellings = (above for above in repo_paths.upwards(env.get("PWD", "")) if above.startswith("/"))
    aliases = [above for above in spellings if os.path.realpath(above) == original]
    names = [original, *aliases]
    home = hub_process.home(env).rstrip("/")
    in_home = [name.removeprefix(home) for name in names if name.startswith(f"{home}/")]
    names += [start + rest for rest in in_home for start in _HOME_SPELLINGS]
    # The copy may be a worktree inside the original. A path that already leads into the copy must not be moved again.
    names += [name + copy.removeprefix(original) for name in names if repo_paths.covers(original, copy)]
    return Relocation(dict.fromkeys(names, copy))
