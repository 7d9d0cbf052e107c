"""Who wrote one line of a file: its uncommitted owner, or else whoever made the commit that added it."""

from __future__ import annotations

from typing import NamedTuple

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.errors import UsageError
from synapse_git.changes.work.checkout_work import FileWork, Work
from synapse_git.history.lines import line_matching, writers
from synapse_git.history.lines.writers import Writers
from synapse_git.history.storage import makers
from synapse_git.repo import git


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


def content_of(full: str, number: int) -> str:
    """Raises: UsageError, if the file has no such line."""
    lines = lines_of(full)
    if not 1 <= number <= len(lines):
        raise UsageError(f"there is no line {number}: {repo_paths.show(full)} has {texts.count(len(lines), 'line')}")
    return lines[number - 1]


def of(work: Work, path: str, number: int) -> LineWriter:
    """``number`` counts from 1, in the file as it is now. Raises: CheckoutError."""
    file = work.file(path)
    if file and (owners := _uncommitted(file, number)):
        return LineWriter(writers.sessions_of(filter(None, writers.names(owners))))
    blamed = git.output(work.tree.root, "blame", "--porcelain", f"-L{number},{number}", "--", path, ok=(0, 128))
    commit = blamed.partition(" ")[0]
    if not commit.strip("0"):  # such as an ignored file
        return LineWriter([])
    maker = makers.of(work.store, "commit", commit)
    return LineWriter([maker.agent], commit, maker.session) if maker and maker.agent else LineWriter([], commit)


def _uncommitted(file: FileWork, number: int) -> Writers:
    """A file that is one piece has the same owners for each line."""
    if file.owned.lines is None:
        return file.owners
    present = [line for line in file.owned.lines if not line.removed_by]
    return present[number - 1].added_by if number <= len(present) else file.owners
