"""List the events in a repository that are not in the hub's journal: turns, commits, undos, recoveries, landings.

They are read from the edit history and from the landing results. A "turn" is an agent's work on one prompt. A "landing"
is the merge of a branch by `synapse-git land`.
"""

import json
from collections.abc import Iterator, Mapping
from contextlib import closing, suppress
from enum import StrEnum
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base import files, texts
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage import activity, landed_files, location, makers, turns
from synapse_git.history.storage.activity import Activity, ActivityKind
from synapse_git.history.storage.store import Store
from synapse_git.landing.model import results
from synapse_git.repo import commit_lists
from synapse_git.views.reader import Reader

_MAX_COMMITS = 1000


class HappeningKind(StrEnum):
    TURN = "turn"
    COMMIT = "commit"
    UNDO = "undo"
    RECOVERY = "recovery"
    ADOPTION = "adoption"
    LANDING = "landing"
    PUSH = "push"
    FAILED_LANDING = "failed_landing"
    STALE_WRITE = "stale_write"


class Happening(NamedTuple):
    """One event. ``subject`` followed by ``text`` forms a sentence.

    Attributes:
        at: the time in Unix seconds.
        subject: an agent, the user or a branch.
        prompt: the prompt, if the event is a turn. It is kept out of ``text``, since it must not leave this machine.
    """

    at: float
    kind: HappeningKind
    subject: str
    text: str
    prompt: str = ""


def read(env: Mapping[str, str], common_dir: str, reader: Reader) -> list[Happening]:
    """Return the repository's events, oldest first. Raises: CheckoutError."""
    happenings = list(_landings(common_dir))
    folder = location.folder(env, common_dir)
    if location.exists(folder):
        with closing(Store(folder)) as store:
            happenings += [*_turns(store), *_commits(store, common_dir, reader), *_activities(store, reader)]
            happenings += _stale_writes(store, reader)
    return sorted(happenings)


def stamp(env: Mapping[str, str], common_dir: str) -> object:
    """Return a value that changes whenever the result of `read` may change."""
    return location.stamp(location.folder(env, common_dir)), files.written_at(results.path(common_dir))


def _landings(common_dir: str) -> Iterator[Happening]:
    for result in results.read(common_dir):
        branch, into = texts.safe(result.branch), texts.safe(result.into)
        if result.failure:
            yield Happening(
                result.at, HappeningKind.FAILED_LANDING, branch, f"did not land: {texts.safe(result.failure)}"
            )
        elif result.by_pr:
            request = texts.safe(result.pull_request) or f"a pull request into {into}"
            yield Happening(result.at, HappeningKind.PUSH, branch, f"was pushed for {request}")
        else:
            yield Happening(result.at, HappeningKind.LANDING, branch, f"landed on {into}")


def _turns(store: Store) -> Iterator[Happening]:
    for agent, own_turns in turns.by_agent(store).items():
        for turn in own_turns:
            yield Happening(turn.start, HappeningKind.TURN, texts.safe(agent), f"began turn {turn.number}", turn.prompt)


def _activities(store: Store, reader: Reader) -> Iterator[Happening]:
    for done in activity.read(store):
        yield Happening(done.at, HappeningKind(done.action), reader.name(done.actor), describe(done, reader))


def _stale_writes(store: Store, reader: Reader) -> Iterator[Happening]:
    """Yield an event for each write that has reverted changes which a landing had brought into a checkout."""
    for revert in landed_files.all_reverts(store):
        state = "They are back" if revert.is_mended else "See: synapse-git recover"
        yield Happening(
            revert.at, HappeningKind.STALE_WRITE, reader.name(revert.writer.name), f"{revert.deed}. {state}"
        )


def describe(done: Activity, reader: Reader) -> str:
    """Say what was done, as the rest of a sentence that begins with the actor."""
    # A redo is stored as a recovery that has a `writer`: the one whose changes had been undone.
    if done.action is ActivityKind.RECOVERY and not done.writer:
        return f"recovered {done.files}"
    what = f"{reader.whose(done.writer)} {done.part or 'changes'} in {done.files}"
    if done.action is ActivityKind.UNDO:
        return f"undid {what}"
    if done.action is ActivityKind.RECOVERY:
        return f"redid {what}"
    # What remains is an adoption, and `to` is the lines' new owner. An empty `actor` is the user.
    if done.to == (done.actor or YOU):
        return f"adopted {what}"
    return f"gave {what} to {reader.name(done.to)}"


def _commits(store: Store, common_dir: str, reader: Reader) -> Iterator[Happening]:
    """Yield an event for each commit that the hub saw being made."""
    made, tentative = [], []
    for commit, raw in store.facts("commit").items():
        # Skip a record that cannot be read. An earlier release may have stored no time.
        with suppress(ValueError, LookupError, TypeError):
            fact = json.loads(raw)
            made.append((float(fact["at"]), commit, str(fact.get("name") or fact["agent"])))
            if fact.get("is_tentative"):
                tentative.append(commit)
    # `land` makes "tentative" commits in a temporary worktree. Skip those that never reached a branch.
    discarded = makers.discarded(common_dir, tentative)
    made = sorted(made)[-_MAX_COMMITS:]
    descriptions = _describe(common_dir, tuple(commit for _, commit, _ in made)) if made else {}
    listed = set()
    for at, commit, agent in made:
        if commit in discarded:
            continue
        # A rebase copies a commit with the same author time and subject. Do not list the copy again.
        if (description := descriptions.get(commit)) and description not in listed:
            listed.add(description)
            subject = texts.safe(description[1])
            yield Happening(at, HappeningKind.COMMIT, reader.name(agent), f'committed {commit[:7]}: "{subject}"')


@lru_cache(maxsize=16)
def _describe(common_dir: str, commits: tuple[str, ...]) -> dict[str, tuple[int, str]]:
    """Return the author time and the subject of each commit that still exists, by commit id."""
    found = commit_lists.describe(common_dir, *commits, untrusted=True, ancestors=False, order="given", missing="skip")
    return {commit.id: (commit.authored_at, commit.subject) for commit in found}
