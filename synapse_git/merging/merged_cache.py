"""Cache on disk how much of a branch is merged into main.

That is slow to work out, and the result for a given pair of commits never changes.
"""

import os
import threading
from contextlib import suppress
from typing import Any, NamedTuple

from synapse_git.base import files, layout
from synapse_git.base.bounded import trim
from synapse_git.base.versioned_files import Format, NewerFile

NAME = "merged.json"

_FORMAT = Format(version=1, max_bytes=1 << 20)
_MAX_ANSWERS = 500
# Earlier releases used the keys "answers" and "answers_2". Their results miss moved files or reverts, so we ignore
# them.
_KEY = "answers_3"

_writing = threading.Lock()


class MergedPart(NamedTuple):
    """How much of a branch is merged into main.

    Attributes:
        base: Git's merge base, or '' if there is none.
        last: the branch's last merged commit, or ``base`` if no later commit is merged.
        is_reverted: true if commits after ``last`` were merged too, and main has since reverted some of them.
        taken_back: the files in which main has undone part of the merged changes, as pairs of the path and the commit
            that undid them.
    """

    base: str
    last: str
    is_reverted: bool = False
    taken_back: tuple[tuple[str, str], ...] = ()

    @property
    def is_rewritten(self) -> bool:
        """Return true if main got commits by a squash or a rebase, so that Git's own merge base is too old."""
        return self.last != self.base


def get(common_dir: str, tip: str, main: str) -> MergedPart | None:
    match _read(common_dir).get(f"{tip} {main}"):
        case [str(base), str(last), bool(is_reverted), dict(taken_back)]:
            return MergedPart(base, last, is_reverted, tuple(taken_back.items()))
        case _:
            return None


def put(common_dir: str, tip: str, main: str, part: MergedPart) -> None:
    """Store a result, but only if the repository is writable and has synapse-git's hooks (the "guard") installed."""
    if not layout.has_guard(common_dir):
        return
    with _writing, suppress(OSError, NewerFile):
        answers = _read(common_dir)
        answers[f"{tip} {main}"] = [part.base, part.last, part.is_reverted, dict(part.taken_back)]
        trim(answers, _MAX_ANSWERS)
        files.make_folder(os.path.dirname(_path(common_dir)))
        _FORMAT.write(_path(common_dir), {_KEY: answers})


def _path(common_dir: str) -> str:
    return f"{common_dir}/synapse/{NAME}"


def _read(common_dir: str) -> dict[str, Any]:
    with suppress(NewerFile):
        answers = _FORMAT.read(_path(common_dir)).get(_KEY)
        if isinstance(answers, dict):
            return answers
    return {}
