"""What `land` remembers of a repository, in ``synapse/land/`` of its git dir, and the lock on that directory."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import asdict, dataclass, field
from functools import partial
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout_ids
from synapse_git.repo.checkout import Checkout

_FORMAT = 1
_MAX_BYTES = 64 << 20


class Running(NamedTuple):
    """Tests of the branch ``ref`` run in ``root``. ``detached_at``: only earlier releases set it."""

    root: str
    ref: str
    detached_at: str = ""


class Failure(NamedTuple):
    """The branch did not land when it was at ``commit``. ``told``: the agents that got a message about it.

    ``by_pr``: it was to be pushed for a pull request.
    """

    commit: str
    at: float
    detail: str
    told: list[str]
    by_pr: bool = False


@dataclass
class LandingState:
    """``green``: the last commit of main known to pass, and the test command; ``failures``: by branch.

    ``leftovers``: by worktree, the untracked files that appeared during tests, with their modification times in ns.
    ``test_output``: the untracked files that the tests are known to make, because they did so in a private copy.
    ``crashed``: by worktree, the ref of the branch whose merge died there and left HEAD detached.
    """

    running: Running | None = None
    green: list[str] = field(default_factory=list)
    failures: dict[str, Failure] = field(default_factory=dict)
    leftovers: dict[str, dict[str, int]] = field(default_factory=dict)
    test_output: list[str] = field(default_factory=list)
    crashed: dict[str, str] = field(default_factory=dict)


def folder(here: Checkout) -> str:
    return f"{here.common_dir}/synapse/land"


def log_file(here: Checkout, *, in_copy: bool) -> str:
    """The output of the last such test run. It is touched for as long as the tests are watched."""
    return f"{folder(here)}/{'main' if in_copy else 'tests'}.log"


def merge_file(here: Checkout) -> str:
    """It exists while a landing merges on a detached HEAD. Its two lines: the branch's ref, and the worktree's root."""
    return f"{folder(here)}/merging"


def recorded_merge(here: Checkout) -> tuple[str, str]:
    """Read `merge_file`: the branch's ref, and its worktree. Raises: OSError."""
    ref, _, root = os.fsdecode(files.read(merge_file(here), _MAX_BYTES)).partition("\n")
    return ref, root


def first_checkout_file(common_dir: str) -> str:
    """It has the path of the checkout of a separate git dir."""
    return f"{common_dir}/synapse/land/first-checkout"


def last_tested_at(here: Checkout) -> float:
    return max(files.written_at(log_file(here, in_copy=in_copy)) for in_copy in (False, True))


def read(here: Checkout) -> LandingState:
    """A damaged file counts as empty: no work depends on it. Raises: CheckoutError, for a newer format."""
    path = f"{folder(here)}/state.json"
    try:
        stored = json.loads(files.read(path, _MAX_BYTES))
        if stored["format"] > _FORMAT:
            raise CheckoutError(f"a newer synapse-git wrote {path}. Install that again, or delete the file")
        running = Running(*stored["running"]) if stored["running"] else None
        failures = {name: Failure(*fields) for name, fields in stored["failures"].items()}
        test_output, crashed = [*stored.get("test_output", ())], dict(stored.get("crashed", {}))
        return LandingState(running, stored["green"], failures, dict(stored["leftovers"]), test_output, crashed)
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return LandingState()


def write(here: Checkout, state: LandingState) -> None:
    """Raises: CheckoutError."""
    try:
        files.write(f"{folder(here)}/state.json", json.dumps({"format": _FORMAT, **asdict(state)}).encode(), 0o600)
    except OSError as error:
        raise CheckoutError(f"cannot write to {folder(here)}: {error.strerror}") from error


@contextmanager
def locked(here: Checkout, on_wait: Callable[[], None]) -> Iterator[int]:
    """Exclude other landings even without the hub, and wait for the last Git step of one that was killed."""
    with _folder_locked(folder(here), 0o700, on_wait) as descriptor:
        with suppress(OSError):
            _note_crash(here)
        yield descriptor


def checkout_locked(git_dir: str, say: Callable[[str], None]) -> AbstractContextManager[int]:
    """Keep a rebase in one checkout apart from another rebase, a pull and a landing there.

    Whoever also needs the landing lock takes that first. Raises: CheckoutError.
    """
    waiting = "waiting for the landing or rebase in that worktree to end …"
    return _folder_locked(f"{git_dir}/{checkout_ids.FOLDER}", 0o777, partial(say, waiting))


@contextmanager
def _folder_locked(path: str, mode: int, on_wait: Callable[[], None]) -> Iterator[int]:
    try:
        os.makedirs(path, mode, exist_ok=True)
        descriptor = os.open(path, os.O_RDONLY)
    except OSError as error:
        raise CheckoutError(f"cannot write to {path}: {error.strerror}") from error
    try:
        if not files.lock(descriptor, 1.0):
            on_wait()
            files.lock(descriptor, float("inf"))
        yield descriptor
    finally:
        os.close(descriptor)


def _note_crash(here: Checkout) -> None:
    """Move the record of a merge that died into the state, where no later merge overwrites it.

    Raises: OSError, if there is none; CheckoutError.
    """
    ref, root = recorded_merge(here)
    if ref and root:
        remembered = read(here)
        remembered.crashed[root] = ref
        write(here, remembered)
    os.unlink(merge_file(here))
