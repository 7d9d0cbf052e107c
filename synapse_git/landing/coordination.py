"""What `land` asks of the hub: who works where, claims, messages, and whose uncommitted files are."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import LANDING, MAX_MESSAGE_BYTES, MINIMUM_TTL_SECONDS
from synapse_git.base.errors import Refused, SynapseError
from synapse_git.client import claiming, hub_client
from synapse_git.landing.branches import Branch
from synapse_git.landing.invocation import Conflict, Invocation
from synapse_git.landing.outcome import NotLanded
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout

_RENEW_S = MINIMUM_TTL_SECONDS / 3
_NAMED_FILES = 5


def people_in(invocation: Invocation, root: str) -> list[str]:
    """Who holds claims in the worktree, and the live sessions that work there."""
    if not root or not os.path.isdir(root):
        return []
    there = _checkout(invocation, root)
    found = {one.name for one in agent_names.sessions(invocation.caller.hub) if root in one.places}
    if tree := there.tree():
        known = invocation.caller.query("/v2/worktrees", worktree=tree).document["worktrees"]
        found.update(name for one in known for name in one["agents"])
    found.discard(agent_names.person(invocation.caller.hub))
    return agent_names.at_work(sorted(found), invocation.caller.hub)


@contextmanager
def worktree_held(invocation: Invocation, branch: Branch, people: Collection[str]) -> Iterator[str]:
    """Keep others out of the branch's worktree. Yields another name for Git to act under, or ''. Raises: NotLanded.

    The branch's own agent may keep claims until the merge. They stay, and its commits are rebased under its name.
    """
    there = _checkout(invocation, branch.root)
    tree = there.tree(create=True)
    wanted = {"worktree": tree, "paths": [], "ttl_s": MINIMUM_TTL_SECONDS, "note": f"landing {branch.shown}"}
    invocation.worktrees.ensure_listed(there)
    with ExitStack() as stack:
        try:
            say = invocation.reporter.message
            stack.enter_context(claiming.held(invocation.caller, LANDING + tree, wanted, 0.0, _RENEW_S, say))
            holders = set[str]()
        except Refused as refusal:
            if refusal.reason != "SCOPE_CONFLICT":
                raise
            holders = {one["owner"] for one in refusal.problem["conflicts"]}
            if len({name.partition(agent_names.SUBAGENT)[0] for name in holders}) > 1:
                raise _claimed(
                    invocation, "several agents hold its worktree", refusal.problem["conflicts"]
                ) from refusal
        if there.shares():
            shared = hub_client.claims(invocation.caller.hub, namespace=there.namespace())
            holders |= {one["owner"] for one in shared if not one["worktree"] and one["owner"] in people}
        yield min(holders, default="")


def release_abandoned(invocation: Invocation) -> None:
    """Release what a killed landing held, before its lease runs out. The caller has the landing lock."""
    here = invocation.checkout
    for one in hub_client.claims(invocation.caller.hub, namespace=here.namespace()):
        if one["task_id"].startswith(LANDING):
            for known in invocation.caller.query("/v2/worktrees", worktree=one["worktree"]).document["worktrees"]:
                if checkout.shared(checkout.at(repo_paths.from_wire(known["root"]))) == here.common_dir:
                    claim = {"agent": one["owner"], "namespace": one["namespace"], "task_id": one["task_id"]}
                    with suppress(Refused):
                        invocation.caller.command("/v2/release", claim)


def check_claims(invocation: Invocation, main: Branch, paths: Sequence[str], authors: Collection[str]) -> None:
    """Raises NotLanded if somebody has claimed one of ``paths`` in main's checkout.

    Claims of the branch's ``authors`` on all worktrees at once are for this very work.
    """
    there = _checkout(invocation, main.root) if main.root else invocation.checkout
    tree = there.tree() if main.root else ""
    verdict = hub_client.judge(
        invocation.caller.hub, invocation.caller.agent, there.namespace(), tree, map(there.spell, paths)
    ).document
    if held := [one for one in verdict["conflicts"] if one["worktree"] or one["owner"] not in authors]:
        raise _claimed(invocation, f"it changes files that are claimed on {main.shown}", held)


def with_owners(invocation: Invocation, root: str, paths: Sequence[str]) -> str:
    """``a.py (claude-1), b.py (yours) and 3 more``. Without an edit history nobody is named."""
    person = "the user's" if agent_names.by_agent(invocation.caller.env) else "yours"
    shown = {path: repo_paths.show(path) for path in paths[:_NAMED_FILES]}
    with suppress(SynapseError):
        for path, owners in _owners(invocation, root, [*shown]):
            shown[path] += f" ({' and '.join(texts.said(name) if name else person for name in owners)})"
    return texts.few([*shown.values()], _NAMED_FILES, len(paths))


def _owners(invocation: Invocation, root: str, paths: Sequence[str]) -> Iterator[tuple[str, Sequence[str]]]:
    """Each path with the agents that changed it, '' for the person. Raises: SynapseError."""
    # Slow to load, and only needed when a branch cannot land.
    from synapse_git.history import opening, writers
    from synapse_git.history.recover import Archive

    root = os.path.realpath(root)
    there = checkout.find(root, invocation.caller.env)
    store = opening.open_store(invocation.caller.env, there)
    if store is None:
        return
    with closing(store):
        opening.bring_up_to_date(invocation.caller, Archive(store, there.common_dir), root, invocation.reporter.message)
        worktree = store.worktree(root).id
        for path in paths:
            recorded = store.file(worktree, path)
            # What was never recorded was written while no agent was at work.
            yield path, (recorded and writers.names(recorded.ownership.owners)) or [""]


def tell(invocation: Invocation, agents: Collection[str], text: str) -> list[str]:
    """Send ``text`` to each of ``agents`` but the caller. Returns who has it, the caller included."""
    body = text.encode("utf-8", "replace")[:MAX_MESSAGE_BYTES].decode("utf-8", "ignore")
    told = []
    for agent in agents:
        with suppress(SynapseError):  # the caller reads it in any case
            if agent != invocation.caller.agent:
                message = {"agent": invocation.caller.agent, "to": agent, "body": body}
                invocation.caller.command("/v2/messages", message | {"client_msg_id": LANDING + os.urandom(8).hex()})
            told.append(agent)
    return told


def _checkout(invocation: Invocation, root: str) -> Checkout:
    here, git_dir = invocation.checkout, checkout.at(root)
    if here.outer is not here:  # a submodule
        return checkout.beside(here, git_dir, invocation.caller.env)
    return Checkout(root, git_dir, here.common_dir, here.settings)


def _claimed(invocation: Invocation, detail: str, conflicts: Sequence[Conflict]) -> NotLanded:
    spelled = invocation.reporter.spelled(conflicts)
    fix = f"Wait, or ask for them: synapse-git send --to {texts.shell(spelled[0]['owner'])} TEXT"
    paths = [repo_paths.from_wire(path) for one in spelled for path in one.get("changed") or one["paths"]]
    return NotLanded("claimed", f"{detail}: {'; '.join(map(texts.conflict, spelled))}", fix, paths=paths)
