"""Record who made a commit or a stash entry, began a rebase, or pushed.

Git's author field does not distinguish the agents on one machine, so the edit history stores this itself.
"""

import json
from collections.abc import Sequence
from typing import Literal, NamedTuple, get_args

from synapse_git.history.storage.store import Store
from synapse_git.repo import commit_lists

Kind = Literal["commit", "stash", "rebase", "push"]


class Maker(NamedTuple):
    """The agent or user who made a commit, a stash entry, a rebase or a push.

    Attributes:
        agent: the agent's name, or '' for the user.
        session: the id of the agent's session. It is needed because later sessions reuse names.
        at: when this was recorded, in Unix seconds.
        name: the name that the maker was using. A user may have chosen one too.
        has_persons_work: true if an agent's commit includes changes by the user, or changes that an ended session left.
        passed_to: the id, or else the name, of the session that has taken over the maker's task. See
            `Writer.passed_to`.
        originals: for a commit that copies other commits, the commits in which its changes were first made. The commit
            itself is included, unless it was only rebased.
        is_tentative: true if `land` made the commit in a temporary worktree, so it may never have reached a branch.
        partners: for a joint commit, the id, or else the name, of each other session whose changes it includes.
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
    """Record that a successor has taken over what the session ``giver`` made, or had itself taken over.

    ``giver`` is the session's name. Each key is a session's id, or else its name.
    """
    with store.transaction():
        for kind in get_args(Kind):
            for key, raw in store.facts(kind).items():
                maker = _decode(raw)
                is_made_by_giver = maker.agent.partition("/")[0] == giver and giver_key in (maker.session, giver)
                if maker.passed_to == giver_key or (is_made_by_giver and not maker.passed_to):
                    store.change_fact(kind, key, _encode(maker._replace(passed_to=successor_key)))


def commits_since(store: Store, since: float) -> dict[str, Maker]:
    """Return the maker of each commit that was recorded at the Unix time ``since`` or later, oldest first."""
    made = []
    for commit, raw in store.facts_since("commit", since).items():
        maker = _decode(raw)
        # Check the maker's own time too. Renaming an agent rewrites its records, which gives their rows a newer time.
        if maker.at >= since:
            made.append((commit, maker))
    return dict(sorted(made, key=lambda pair: pair[1].at))


def discarded(git_dir: str, tentative: Sequence[str]) -> set[str]:
    """Return those of the ``tentative`` commits that no branch and no reflog can reach. Raises: CheckoutError."""
    if not tentative:
        return set()
    listed = commit_lists.ids(git_dir, *tentative, "--not", "--branches", "--reflog", missing="skip")
    return set(listed).intersection(tentative)


def _encode(maker: Maker) -> bytes:
    return json.dumps(maker._asdict()).encode()


def _decode(raw: bytes) -> Maker:
    fields = json.loads(raw)
    fields["originals"] = tuple(fields.get("originals", ()))
    fields["partners"] = tuple(fields.get("partners", ()))
    return Maker(**{key: fields[key] for key in Maker._fields if key in fields})
