"""Who made a commit or a stash entry, or began a rebase."""

from __future__ import annotations

import json
from typing import Literal, NamedTuple

from synapse_git.history.storage.store import Store

Kind = Literal["commit", "stash", "rebase"]


class Maker(NamedTuple):
    """``agent``: '' for the person. ``session``: the agent's session id, since names are reused.

    ``at``: when it was recorded, in Unix seconds. ``name``: what the maker went by; a person may have chosen one.
    ``has_persons_work``: an agent's commit includes changes that the person wrote, or that an ended session left.
    """

    agent: str
    session: str
    at: float = 0.0
    name: str = ""
    has_persons_work: bool = False


def record(store: Store, kind: Kind, key: str, maker: Maker) -> None:
    store.put_fact(kind, key, json.dumps(maker._asdict()).encode())


def of(store: Store, kind: Kind, key: str) -> Maker | None:
    raw = store.fact(kind, key)
    if raw is None:
        return None
    return _decode(raw)


def commits_since(store: Store, since: float) -> dict[str, Maker]:
    """The makers of the commits that were recorded from that Unix time on, by commit, oldest first."""
    made = []
    for commit, raw in store.facts_since("commit", since).items():
        maker = _decode(raw)
        if maker.at >= since:  # a fact is written again when its maker is renamed
            made.append((commit, maker))
    return dict(sorted(made, key=lambda pair: pair[1].at))


def _decode(raw: bytes) -> Maker:
    found = json.loads(raw)
    return Maker(**{key: found[key] for key in Maker._fields if key in found})
