"""The table of worktrees and their agents, for `status` and the live view. It takes the documents of the overview."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Any, NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.cli.common import columns
from synapse_git.views.branch_states import OnRemote
from synapse_git.views.reader import Reader
from synapse_git.views.worktree_rows import is_uncertain

Document = Mapping[str, Any]


class Column(StrEnum):
    WORKTREE = "WORKTREE"
    BRANCH = "BRANCH"
    AGENT = "AGENT"
    STATE = "STATE"
    UNCOMMITTED = "UNCOMMITTED"
    COMMITS = "COMMITS"
    TASK = "TASK"


# The first that fits is taken: whether files are counted, and how far each column may shrink. Names go last.
# Where the task has no minimum, it is left out.
_LAYOUTS: list[tuple[bool, dict[str, int]]] = [
    (True, {Column.TASK: 30}),
    (False, {Column.TASK: 10}),
    (False, {Column.TASK: 4, Column.COMMITS: 21}),
    (False, {Column.COMMITS: 21}),
    (False, {Column.WORKTREE: 8, Column.BRANCH: 8, Column.COMMITS: 21}),
    (False, {Column.WORKTREE: 8, Column.BRANCH: 8, Column.AGENT: 9, Column.COMMITS: 21}),
]
_NAMES = (Column.WORKTREE, Column.BRANCH)


class Row(NamedTuple):
    """An agent in a worktree. ``agent``: None if nobody is there. Only a worktree's first row describes it."""

    worktree: Document
    agent: Document | None
    is_first: bool

    @property
    def name(self) -> str:
        return str(self.agent["name"]) if self.agent else ""


def rows_of(worktrees: Sequence[Document]) -> list[Row]:
    return [
        Row(worktree, agent, number == 0)
        for worktree in worktrees
        for number, agent in enumerate(worktree["agents"] or [None])
    ]


def lay_out(rows: Sequence[Row], reader: Reader, width: int) -> list[dict[str, str]]:
    """The headings and then each row, as padded cells by column."""
    for with_files, minimums in _LAYOUTS:
        cells = [_cells(row, reader, with_files=with_files) for row in rows]
        headings = [column for column in Column if column is not Column.TASK or column in minimums]
        widths = columns.fit(cells, headings, minimums, width)
        if sum(widths.values()) + len(columns.GAP) * (len(widths) - 1) <= width:
            break
    return [
        {name: columns.padded(line.get(name, ""), size, keep_end=name in _NAMES) for name, size in widths.items()}
        for line in ({name: name for name in widths}, *cells)
    ]


def _cells(row: Row, reader: Reader, *, with_files: bool) -> dict[str, str]:
    cells: dict[str, str] = {}
    if row.is_first:
        worktree = row.worktree
        detached = f"({worktree['head'][:7]})" if worktree["head"] else ""
        cells[Column.WORKTREE] = worktree["name"]
        cells[Column.BRANCH] = texts.said(worktree["branch"]) or detached
        cells[Column.COMMITS] = worktree["progress"]
    if agent := row.agent:
        cells[Column.AGENT] = reader.name(agent["name"])
        cells[Column.STATE] = _state(agent)
        cells[Column.UNCOMMITTED] = _uncommitted(agent["work"], with_files=with_files)
        cells[Column.TASK] = texts.said(agent["task"], most=None) or _claimed(agent)
    elif url := row.worktree.get("pull_request"):
        cells[Column.TASK] = f"pull request #{url.rpartition('/')[2]}"
    elif subject := row.worktree.get("subject"):
        cells[Column.TASK] = f"last commit: {subject}"
    if row.worktree.get("slow"):
        cells[Column.UNCOMMITTED] = "(slow)"
    return cells


def _state(agent: Document) -> str:
    if agent["asking"]:
        return "asks you"
    if agent["error"]:
        return "failed"
    if agent.get("waits"):
        return "waits"
    return "uncertain" if is_uncertain(agent["name"]) else str(agent["state"])


def _uncommitted(work: Document, *, with_files: bool) -> str:
    if not work["files"]:
        return ""
    files = texts.count(work["files"], "file")
    if not work["added"] and not work["removed"]:
        return files
    return f"+{work['added']} -{work['removed']}" + f" in {files}" * with_files


def _claimed(agent: Document) -> str:
    """For an agent without hooks, its claims are all that is known of its task."""
    if note := next((task["note"] for task in agent.get("tasks", ()) if task["note"]), ""):
        return str(note)
    return "everything" if agent.get("everything") else texts.few(agent.get("paths", ()), 1, agent.get("files", 0))


def operand(worktree: Document) -> str:
    """What commands call its branch: the name, or the worktree's path if it has none."""
    return str(worktree["branch"]) or repo_paths.from_wire(worktree["root"])


def merged(worktrees: Sequence[Document]) -> list[str]:
    """A line that names `tidy`, if it would find something."""
    number = sum(worktree.get("remote") == OnRemote.MERGED and not worktree["agents"] for worktree in worktrees)
    return [f"To remove {texts.count(number, 'finished worktree')}: synapse-git tidy"] if number else []
