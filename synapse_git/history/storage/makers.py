"""Who made a commit or a stash entry, began a rebase, or pushed."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Literal, NamedTuple, get_args

from synapse_git.history.storage.store import Store
from synapse_git.repo import commit_lists

Kind = Literal["commit", "stash", "rebase", "push"]


class Maker(NamedTuple):
    """``agent``: '' for the person. ``session``: the agent's session id, since names are reused.

    ``at``: when it was recorded, in Unix seconds. ``name``: what the maker went by; a person may have chosen one.
    ``has_persons_work``: an agent's commit includes changes that the person wrote, or that an ended session left.
    ``passed_to``: the key of the session that has taken over the maker's task, as in `Writer.passed_to`.
    ``originals``: for a commit that copies others, those in which its changes were first made. It is among them itself,
    unless it was only rebased.
    ``is_tentative``: `land` has made the commit in a temporary worktree, so it may never have reached a branch.
    ``partners``: the keys of the other sessions whose work is in a joint commit.
    """

    agent: str
    session: str
    at: float = 0.0
    name: str = ""
    has_persons_work: bool = False
    passed_to: str = ""
    originals: tuple[str, ...] = ()
    is_tentative: bool = False
    partners: tuple[str, ...] = ()


def record(store: Store, kind: Kind, key: str, maker: Maker) -> None:
    store.put_fact(kind, key, _encode(maker))


def of(store: Store, kind: Kind, key: str) -> Maker | None:
    raw = store.fact(kind, key)
    if raw is None:
        return None
    return _decode(raw)


def pass_on(store: Store, giver: str, giver_key: str, successor_key: str) -> None:
    """Mark as the successor's what the session ``giver`` has made, and what was passed to it."""
    with store.transaction():
        for kind in get_args(Kind):
            for key, raw in store.facts(kind).items():
                maker = _decode(raw)
                is_made = maker.agent.partition("/")[0] == giver and giver_key in (maker.session, giver)
                if maker.passed_to == giver_key or (is_made and not maker.passed_to):
                    store.change_fact(kind, key, _encode(maker._replace(passed_to=successor_key)))


def commits_since(store: Store, since: float) -> dict[str, Maker]:
    """The makers of the commits that were recorded from that Unix time on, by commit, oldest first."""
    made = []
    for commit, raw in store.facts_since("commit", since).items():
        maker = _decode(raw)
        if maker.at >= since:  # a fact is written again when its maker is renamed
            made.append((commit, maker))
    return dict(sorted(made, key=lambda pair: pair[1].at))


def discarded(git_dir: str, tentative: Sequence[str]) -> set[str]:
    """Select the ``tentative`` commits that no branch has, and that no reflog remembers. Raises: CheckoutError."""
    if not tentative:
        return set()
    listed = commit_lists.ids(git_dir, *tentative, "--not", "--branches", "--reflog", missing="skip")
    return set(listed).intersection(tentative)


def _encode(maker: Maker) -> bytes:
    return json.dumps(maker._asdict()).encode()


def _decode(raw: bytes) -> Maker:
    found = json.loads(raw)
    found["originals"] = tuple(found.get("originals", ()))
    found["partners"] = tuple(found.get("partners", ()))
    return Maker(**{key: found[key] for key in Maker._fields if key in found})
