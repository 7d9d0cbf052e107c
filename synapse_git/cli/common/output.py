"""Print a command's results to standard output and its messages to standard error, and format tables and claims."""

import json
import os
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, TextIO
lazy from urllib.parse import unquote

from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import MAXIMUM_TTL_SECONDS, MINIMUM_TTL_SECONDS
from synapse_git.base.errors import EXIT_USAGE, Refused, SynapseError
lazy from synapse_git.agents import agent_names, ended_holders
lazy from synapse_git.cli.common import columns, path_display
lazy from synapse_git.client.claim_document import Claim, ClaimScope, TaskDocument

_NAMED = 5


class NotWritten(OSError):
    """Writing to standard output has failed.

    A later `flush` cannot be relied on to notice: a text that is larger than the buffer leaves nothing to flush.
    """


@contextmanager
def _writing() -> Iterator[None]:
    try:
        yield
    except BrokenPipeError:
        raise
    except OSError as error:
        raise NotWritten(*error.args) from error


def result(text: str) -> None:
    """Print a part of the command's result to standard output. Raises: OSError, if it cannot be written."""
    with _writing():
        sys.stdout.write(text + "\n")


def structure(value: object) -> None:
    """Print ``value`` as a line of JSON. Bytes from the hub are printed unchanged. Raises: OSError, as `result`."""
    result(value.decode().rstrip("\n") if isinstance(value, bytes) else json.dumps(value))


def message(text: str) -> None:
    """Print a note to standard error. Standard output is flushed first, to keep the order."""
    flush()
    if sys.stderr is not None:
        with suppress(OSError):
            sys.stderr.write(text + "\n")


def notes(lines: Iterable[str]) -> None:
    """Print each line as a note on standard error."""
    for line in lines:
        message(f"note: {line}")


def flush() -> None:
    """Flush standard output. Raises: OSError."""
    with _writing():
        sys.stdout.flush()


def discard() -> None:
    """Drop the output that could not be written, so that Python reports no error about it at exit."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def on_terminal(stream: TextIO, env: Mapping[str, str]) -> bool:
    """Return true if ``stream`` is a terminal that supports escape sequences."""
    return stream.isatty() and env.get("TERM") != "dumb"


def table(headings: Sequence[str], rows: Sequence[Sequence[str]]) -> None:
    """Print a table with two spaces between columns. A very long cell shifts only its own row."""
    widths = [
        max((len(cell) for cell in column if len(cell) <= 80), default=0)
        for column in zip(headings, *rows, strict=True)
    ]
    for row in (headings, *rows):
        result("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip())


def claims_table(claims: Sequence[Claim], where: Callable[[Claim], str], now: float, width: int = 0) -> None:
    """Print a table with one claim on each line.

    Args:
        where: returns the checkout or machine of a claim.
        now: the hub's current time.
        width: unless 0, long paths and notes are shortened to fit into this many columns.
    """
    rows: list[tuple[str, ...]] = [
        (
            texts.task(claim["task_id"]).removeprefix("task "),
            claim["owner"],
            paths(claim, most=3),
            until(claim, now),
            where(claim),
            _status_and_note(claim),
        )
        for claim in claims
    ]
    headings = ("TASK", "AGENT", "PATHS", "UNTIL", "WHERE", "NOTE")
    if width:
        cells = [dict(zip(headings, row, strict=True)) for row in (headings, *rows)]
        widths = columns.fit(cells, headings, {"PATHS": 24, "WHERE": 12, "NOTE": 16}, width)
        rows = [tuple(columns.cut(row[name], widths[name]) for name in headings) for row in cells[1:]]
    table(headings, rows)


def _status_and_note(claim: Claim) -> str:
    note = repo_paths.show(claim["note"]) if claim["note"] else ""
    if texts.is_lockable(claim):
        note = texts.lockable_change(claim)
    if claim.get("status", "claimed") in ("", "claimed", "revoked"):
        return note
    return f"({texts.safe(claim['status'])}) {note}".rstrip()


def error(error: SynapseError, *, json: bool) -> None:
    """Report an error: with ``json`` as a document on standard output, or else as text on standard error."""
    reason = error.reason or ("INVALID_REQUEST" if error.exit_status == EXIT_USAGE else "")
    if json:
        structure(error.problem if isinstance(error, Refused) else problem(reason, str(error)))
    elif isinstance(error, Refused):
        ended = ended_holders.advice(os.environ, error.problem, for_agent=agent_names.within_agent(os.environ))
        message("\n".join([*texts.refusal(error.problem), *ended]))
    else:
        message(f"synapse-git: {texts.with_code(str(error), error.reason)}")


def problem(reason: str, detail: str) -> dict[str, object]:
    """Format a local error as the hub formats its own. Without a code its ``reason`` is null."""
    kind = f"urn:synapse-git:reason:{reason}" if reason else "about:blank"
    title = reason.replace("_", " ").capitalize() or "Not possible"
    return {"type": kind, "title": title, "reason": reason or None, "detail": detail}


def refused(reason: str, detail: str, fix: str, conflicts: Sequence[Claim] = ()) -> Refused:
    """Return a refusal that the command has decided on by itself, rather than received from the hub."""
    return Refused({"reason": reason, "detail": detail, "fix": fix} | ({"conflicts": conflicts} if conflicts else {}))


def paths(claim: ClaimScope, *, most: int = _NAMED) -> str:
    """Describe what a claim covers, naming at most ``most`` paths."""
    spelled = path_display.spelling(claim.get("worktree", "")).all(claim["paths"])
    # A claim without paths covers everything. One with an empty worktree counts in all worktrees (the "shared tree").
    return listed(spelled, most=most) or ("the whole worktree" if claim["worktree"] else "the whole shared tree")


def checkpoint_hint(claim: TaskDocument) -> list[str]:
    """Return a line that says how to read the task's checkpoint, if it has one."""
    if claim.get("checkpoint") is None:
        return []
    return [f"this task has a checkpoint. To read it: synapse-git checkpoint --show -t {texts.shell(claim['task_id'])}"]


def mention_ttl_limit(ttl_s: float | None) -> None:
    """Print a note if the hub has replaced a --ttl with its limit."""
    if ttl_s and ttl_s > MAXIMUM_TTL_SECONDS:
        message(f"note: --ttl is at most {texts.span(MAXIMUM_TTL_SECONDS)}, so that was used")
    elif ttl_s and ttl_s < MINIMUM_TTL_SECONDS:
        message(f"note: --ttl is at least {texts.span(MINIMUM_TTL_SECONDS)}, so that was used")


def listed(names: Sequence[str], *, most: int = _NAMED) -> str:
    """Format a list of names, such as ``a, b and 3 more``."""
    return texts.few([repo_paths.show(name) for name in names], most)


def offer(one: Mapping[str, Any]) -> str:
    """Describe a resource that an agent offers to other agents."""
    return f"{one['agent']} offers {one['name']}" + (f": {repo_paths.show(one['note'])}" if one["note"] else "")


def until(claim: Claim, now: float) -> str:
    """Say when a claim expires, by this machine's clock. ``now`` is the hub's time when it reported the claim."""
    if texts.ends_with_command(claim) and claim.get("status") != "revoked":
        return "its command ends"
    moment = texts.hub_moment(claim["lease_expires_at"], now)
    # A revoked claim no longer belongs to its holder, but keeps others out until it expires.
    if claim.get("status") == "revoked":
        return f"{moment}, ended with its merge" if claim.get("merged") else f"{moment}, taken away"
    return f"{moment}, or until merged" if claim.get("until_merged") else moment


def place(root: repo_paths.WirePath, env: Mapping[str, str]) -> str:
    """Format a directory from a JSON document, with ``~`` for the home directory and "(gone)" if it is missing."""
    directory = repo_paths.from_wire(root)
    home = env.get("HOME", "")
    shown = f"~{directory.removeprefix(home)}" if home and repo_paths.covers(home, directory) else directory
    return repo_paths.show(shown) + ("" if os.path.isdir(directory) else " (gone)")


def warn_unknown(headers: Mapping[str, str], to: str) -> None:
    """Warn that the recipient ``to`` may be mistyped, if the hub's response says that it knows no such agent."""
    near = headers.get("synapse-unmet")
    if near is not None:
        meant = ""
        if near != "*":  # otherwise the hub has found no similar names
            similar_names = [texts.safe(unquote(name)) for name in near.split(",")]
            meant = f". Did you mean {' or '.join(similar_names)}?"
        message(f"note: no agent called {texts.safe(to)} has done anything here yet{meant}")
