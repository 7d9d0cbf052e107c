"""Who wrote some lines of a file: their uncommitted owners, or else whoever made the commits that added them."""

from __future__ import annotations

import re
from typing import NamedTuple

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.errors import UsageError
from synapse_git.changes.uncommitted.checkout_work import FileWork, Work
from synapse_git.history.lines import line_matching, writers
from synapse_git.history.lines.writers import Writers
from synapse_git.history.storage import makers
from synapse_git.repo import ancestry, git

_BLAMED_COMMIT = re.compile(r"^([0-9a-f]{40,64}) \d+ \d+", re.MULTILINE)


class LineWriter(NamedTuple):
    """``agents``: sessions or chosen names; none for the person, several if it is uncertain.

    ``commit``: the one that added the line, '' if it is uncommitted. ``session``: the id of the session that made it.
    """

    agents: list[str]
    commit: str = ""
    session: str = ""


def lines_of(full: str) -> list[str]:
    """The lines of a text file, without their ends and a byte order mark. Raises: UsageError."""
    try:
        content = files.read(full, HISTORY_MAX_FILE_BYTES + 1)
    except OSError as error:
        raise UsageError(f"cannot read {repo_paths.show(full)}: {error.strerror or error}") from error
    if b"\0" in content or len(content) > HISTORY_MAX_FILE_BYTES:
        raise UsageError(f"{repo_paths.show(full)} is binary or too large, so nobody is recorded for its lines")
    lines = line_matching.split(content.removeprefix(b"\xef\xbb\xbf"))
    return [line.rstrip(b"\r\n").decode("utf-8", "replace") for line in lines]


def content_of(full: str, first: int, last: int) -> str:
    """The text of line ``first``. Raises: UsageError, unless the file has all lines up to ``last``."""
    lines = lines_of(full)
    for number in (first, last):
        if not 1 <= number <= len(lines):
            length = texts.count(len(lines), "line")
            raise UsageError(f"there is no line {number}: {repo_paths.show(full)} has {length}")
    return lines[first - 1]


def of(work: Work, path: str, first: int, last: int) -> LineWriter:
    """The agents that wrote these lines, which count from 1 in the file as it is now.

    A range often includes older lines around a change, so agents' uncommitted lines decide if it has any, and
    otherwise the newest commit that an agent made. Raises: CheckoutError.
    """
    file = work.file(path)
    owners = _uncommitted(file, first, last) if file else []
    names = [name for line in owners for name in writers.names(line) if name]
    if names or (owners and all(owners)):
        return LineWriter(writers.sessions_of(names))
    blamed = git.output(work.tree.root, "blame", "--porcelain", f"-L{first},{last}", "--", path, ok=(0, 128))
    commits = [commit for commit in dict.fromkeys(_BLAMED_COMMIT.findall(blamed)) if commit.strip("0")]
    made = {}
    for commit in commits:
        maker = makers.of(work.store, "commit", commit)
        if maker and maker.agent:
            made[commit] = maker
    if not made:
        return LineWriter([], commits[0] if len(commits) == 1 else "")
    newest = ancestry.independent(work.tree.root, made)
    return LineWriter(sorted({made[commit].agent for commit in newest}), newest[0], made[newest[0]].session)


def _uncommitted(file: FileWork, first: int, last: int) -> list[Writers]:
    """The owners of each line. A file that is one piece has the same for all."""
    if file.owned.lines is None:
        return [file.owners]
    present = [line.added_by for line in file.owned.lines if not line.removed_by]
    return present[first - 1 : last] or [file.owners]
