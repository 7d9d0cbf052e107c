"""Find out who wrote a range of lines in a file. Start at `of`.

For uncommitted lines, the edit history has the answer. For committed lines, `git blame` gives the commits, and the
history knows which agent made each commit.
"""

import re
from typing import NamedTuple

from synapse_git.base import content_kinds, files, repo_paths, texts
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.errors import UsageError
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.history.lines import line_matching, writers
from synapse_git.history.lines.writers import Writers
from synapse_git.history.storage import makers
from synapse_git.repo import ancestry, git

_BLAMED_COMMIT = re.compile(r"^([0-9a-f]{40,64}) \d+ \d+", re.MULTILINE)


class LineWriter(NamedTuple):
    """Who wrote some lines.

    Attributes:
        agents: the agents' names. Empty for the user. There are several if the writer is uncertain.
        commit: the commit that added the lines, or '' if they are uncommitted.
        session: the id of the session that made that commit.
    """

    agents: list[str]
    commit: str = ""
    session: str = ""


def lines_of(full: str) -> list[str]:
    """Read the text file at the path ``full``, and return its lines without line endings or a byte order mark.

    Raises: UsageError.
    """
    try:
        content = files.read(full, HISTORY_MAX_FILE_BYTES + 1)
    except OSError as error:
        raise UsageError(f"cannot read {repo_paths.show(full)}: {error.strerror or error}") from error
    if not content_kinds.is_text(content) or len(content) > HISTORY_MAX_FILE_BYTES:
        raise UsageError(f"{repo_paths.show(full)} is binary or too large, so nobody is recorded for its lines")
    lines = line_matching.split(content.removeprefix(b"\xef\xbb\xbf"))
    return [line.rstrip(b"\r\n").decode("utf-8", "replace") for line in lines]


def content_of(full: str, first: int, last: int) -> str:
    """Return the text of line number ``first``.

    Raises: UsageError, unless the file has all lines from ``first`` to ``last``.
    """
    lines = lines_of(full)
    for number in (first, last):
        if not 1 <= number <= len(lines):
            length = texts.count(len(lines), "line")
            raise UsageError(f"there is no line {number}: {repo_paths.show(full)} has {length}")
    return lines[first - 1]


def of(work: CheckoutChanges, path: str, first: int, last: int) -> LineWriter:
    """Return who wrote the lines ``first`` to ``last``, counted from 1 in the present file.

    A range often includes older lines around a change. So if agents have uncommitted lines in the range, those agents
    are the answer. Otherwise the answer comes from the newest commit that an agent made in the range.

    Raises: CheckoutError.
    """
    file = work.file(path)
    owners = _uncommitted(file, first, last) if file else []
    # `writers.names` gives '' for the user, so this keeps only agents.
    names = [name for line in owners for name in writers.names(line) if name]
    # If no agent is named and every line in the range is uncommitted, the user wrote them all.
    if names or (owners and all(owners)):
        return LineWriter(writers.sessions_of(names))
    blamed = git.output(work.tree.root, "blame", "--porcelain", f"-L{first},{last}", "--", path, ok=(0, 128))
    # `git blame` shows an uncommitted line with an id of only zeros.
    commits = [commit for commit in dict.fromkeys(_BLAMED_COMMIT.findall(blamed)) if commit.strip("0")]
    maker_by_commit = {}
    for commit in commits:
        maker = makers.of(work.store, "commit", commit)
        if maker and maker.agent:
            maker_by_commit[commit] = maker
    if not maker_by_commit:
        return LineWriter([], commits[0] if len(commits) == 1 else "")
    newest = ancestry.independent(work.tree.root, maker_by_commit)
    return LineWriter(
        sorted({maker_by_commit[commit].agent for commit in newest}), newest[0], maker_by_commit[newest[0]].session
    )


def _uncommitted(file: FileWork, first: int, last: int) -> list[Writers]:
    """Return who added each line of the range, or just the file's owners if it is not tracked by line."""
    if file.owned.lines is None:
        return [file.owners]
    present = [line.added_by for line in file.owned.lines if not line.removed_by]
    return present[first - 1 : last] or [file.owners]
