"""Put a change that a hook is about to let happen before the hub: whose it is, by which policy, and what is said of it.

Hooks are answered in threads, since they ask Git and look at disks. What the hub decides, it decides on its event loop.
"""

from __future__ import annotations

import asyncio
import os
import re
import time
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple, TypeVar

import pygit2

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, MAX_NOTE_BYTES, PRIVATE_INDEX
from synapse_git.base.errors import AnotherHub, Refused, SynapseError
from synapse_git.repo import checkout, checkout_ids, git, guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.guard_settings import Policy
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts.changed_paths import Changed, in_tree
from synapse_hub.core import path_index
from synapse_hub.core.activity import Activity
from synapse_hub.core.claim import tree_key
from synapse_hub.core.commands import RecordEvent, RecordOverride, RegisterWorktree
from synapse_hub.core.events import GuardDenied
from synapse_hub.core.name_ownership import impostor
from synapse_hub.core.refusals import Rejected
from synapse_hub.core.verdict import Question
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.service.callers import digest, of_user
from synapse_hub.service.problems import problem_document
from synapse_hub.service.services import Services
from synapse_hub.service.verdicts import Trial
from synapse_hub.service.worktrees import enter

T = TypeVar("T")


class Author(NamedTuple):
    """Who makes a change. ``session``: the proof of its session; ``has_agents``: it is who agents here work for.

    Somebody who goes by a name of its own in this shell is another person.
    ``picks_writers``: Git runs for `synapse-git commit`, which has been told whose work to commit.
    """

    name: str
    person: bool
    session: str = ""
    has_agents: bool = False
    picks_writers: bool = False


class Change(NamedTuple):
    """``action``: ``commit``, ``merge``, ``ref``, ``push`` or ``edit``; ``changed``: what Git calls the paths."""

    author: Author
    here: Checkout
    policy: Policy
    action: str
    changed: Changed
    overriding: bool = False

    def questions(self) -> list[tuple[Question, list[str]]]:
        """What to ask about, each with its paths. One question will do unless a merge brings more than it adds."""
        agent, session, unclaimed = self.author.name, self.author.session, self.policy.unclaimed
        tree, namespace = self.here.tree(), self.here.namespace(create=unclaimed != "allow")
        paths = in_tree(self.changed.paths, self.here)
        if self.changed.paths == self.changed.shared:
            return [(Question(agent, namespace, tree, self.action, unclaimed, session), paths)]
        shared = in_tree(self.changed.shared, self.here)
        asked = [
            (Question(agent, "", tree, self.action, session=session), paths),
            (Question(agent, namespace, "", self.action, session=session), shared),
        ]
        if unclaimed != "allow":
            # What a merge only brings along needs no claim of whoever merges; one in either tree is enough.
            asked.append((Question(agent, namespace, tree, self.action, unclaimed, session), shared))
        return [(question, found) for question, found in asked if found and (question.namespace or question.worktree)]


class Verdict(NamedTuple):
    """``problem``: what stands against the change, empty if nothing does; ``remarks``: what its author should know."""

    problem: dict[str, Any]
    remarks: list[str]


class Judge:
    """``state``: the hub's directory; ``loop``: where ``services`` is at home."""

    def __init__(self, services: Services, state: str, loop: asyncio.AbstractEventLoop) -> None:
        self.services = services
        self._loop = loop
        self._env = {"XDG_STATE_HOME": os.path.dirname(state)}

    def checkout(self, call: HookCall) -> Checkout:
        """Where the hook runs, with its settings read. Raises: AnotherHub, CheckoutError."""
        env = call.git_env()
        here = checkout.around_hook(call.directory, env)
        checkout_ids.mend(here.outer.common_dir, here.outer.git_dir)
        return self.opened(here)

    def opened(self, here: Checkout) -> Checkout:
        """``here`` with its settings, if this hub is the one that grants there. Raises: AnotherHub, CheckoutError."""
        outer = here.outer
        outer.settings = here.settings = _settings(outer.git_dir)
        bound = checkout_ids.read(outer.common_dir)
        if bound and bound.hub_id != self.services.hub.hub_id:
            raise AnotherHub(
                f"claims in this repository are granted by the hub of {bound.state or bound.socket}, and this is not "
                "it: that state directory was lost, moved or replaced. Put it back, or if it is gone for good, begin "
                "anew: synapse-git install"
            )
        return here

    def author(self, call: HookCall, here: Checkout) -> Author:
        """Who it is that runs Git. Raises: UsageError, CheckoutError."""
        env = {**call.env, **self._env}
        name = agent_names.who(None, env, here.outer.git_dir, call.pid)
        secret = dict(agent_names.proof(env)).get("Synapse-Session", "")
        person = not agent_names.by_agent(env, call.pid)
        has_agents = person and not env.get("SYNAPSE_AGENT")
        picks_writers = os.path.basename(env.get("GIT_INDEX_FILE", "")).startswith(PRIVATE_INDEX)
        return Author(name, person, digest(secret) if secret else "", has_agents, picks_writers)

    def anybody_else(self, author: Author, here: Checkout) -> bool:
        """Does anybody but the author hold anything where a change in ``here`` counts?"""
        namespace = here.namespace()
        if (namespace and not namespace.startswith("local:")) or self._impostor(author.name, author.session):
            return True  # another hub may have granted something, or it is not this author's name
        state = self.services.hub.state
        trees = {tree_key("", here.tree()) if here.tree() else ("", ""), tree_key(namespace, "")}
        return any(holder != author.name for tree in trees if any(tree) for holder in state.holders(tree))

    def verdict(self, change: Change) -> Verdict:
        """What stands against a change, with the evidence on record and the author's own leases extended."""
        self._register(change.author, change.here, change.here.tree(), change.here.namespace())
        remarks: list[str] = []
        outranks = change.author.has_agents and change.policy.own_agents == "allow"
        for question, paths in change.questions():
            if question.namespace and not question.namespace.startswith("local:"):
                self.wait(self.services.peer_feeds.wait_for_news(question.namespace))
            try:
                trial = Trial(
                    self.services,
                    question,
                    principal=of_user(os.geteuid()),
                    overriding=change.overriding,
                    outranks=agent_names.is_session if outranks else None,
                )
            except Rejected as rejected:
                hub = self.services.hub
                return Verdict(problem_document(rejected.refusal, hub.state.seq, hub.now()), remarks)
            near = self._near_claims(question, paths)
            trial.judge(near)
            finished = self.start(trial.finish())
            if not near:
                continue  # nobody has claimed anything there
            judgement = finished.result(CLIENT_DEADLINE_SECONDS)
            if judgement.verdict == "refuse":
                return Verdict(judgement.document(), remarks)
            if judgement.verdict == "warn":
                document = Spelling(change.here).problem(judgement.document())
                remarks.append(f"{document['detail']}. {document.get('fix', '')}")
            for owner, found in () if change.author.picks_writers else trial.verdict.outranked.items():
                shown = [*map(repo_paths.show, Spelling(change.here).all(found))]
                remarks.append(f"{owner} was still working on {texts.few(shown, 1)}")
        return Verdict({}, remarks)

    def check_edit(self, author: Author, here: Checkout, paths: Sequence[str], *, claims: bool = False) -> None:
        """May ``author`` change these paths, as claims spell them? ``claims``: then what is free is claimed for it.

        Raises:
            Refused: others have claimed one of them, or the policy wants a claim first.
        """
        if not paths:
            return
        policy = guard_settings.read(here).policy
        unclaimed = policy.unclaimed if claims else "allow"
        claims = claims and policy.auto_claim
        namespace, tree = here.namespace() or here.namespace(create=claims), here.tree() or here.tree(create=claims)
        if not tree and not namespace:
            return
        question = Question(author.name, namespace, tree, "edit", unclaimed)
        self._register(author, here, tree, namespace)
        if namespace and not namespace.startswith("local:"):
            self.wait(self.services.peer_feeds.wait_for_news(namespace))
        trial = Trial(self.services, question, principal=of_user(os.geteuid()), claims=claims)
        trial.judge(paths)
        judgement = self.wait(trial.finish(announces=claims))
        if judgement.verdict == "refuse":
            raise Refused(Spelling(here).problem(judgement.document()))
        if claims:
            checkout_ids.confirm(self._env, here.outer.common_dir, self.services.hub.hub_id)

    def with_activity(self, here: Checkout, what: Callable[[Activity, float], T]) -> Future[T]:
        """Run the callback on the checkout's activity and the time, on the event loop."""
        tree, now = ("", here.tree()), time.time()

        async def run() -> T:
            return what(self.services.checkouts.activity(tree), now)

        return self.start(run())

    def enter(self, author: Author, here: Checkout) -> None:
        """``author`` is in ``here``, so that it is watched, and copies are kept."""
        tree = here.tree(create=True)
        self.with_activity(here, lambda activity, now: activity.enter(author.name, now))
        self._register(author, here, tree, here.namespace())

    def _near_claims(self, question: Question, paths: list[str]) -> list[str]:
        """Of many paths those that a claim may be about. Only another hub, or a policy, needs to hear of the rest."""
        state = self.services.hub.state
        local = question.namespace.startswith("local:") and tree_key(question.namespace, "") not in state.trees
        if not local or question.unclaimed != "allow" or self._impostor(question.agent, question.session):
            return paths
        return path_index.near(state.tree(tree_key(question.namespace, question.worktree)), paths)

    def _impostor(self, agent: str, session: str) -> bool:
        return impostor(self.services.hub.state, agent, session, self.services.hub.now()) is not None

    def record_refusal(self, author: Author, here: Checkout | None, action: str, told: str) -> None:
        """Put on record what was refused although no claim was in the way. ``told``: why, on the first line."""
        refused = GuardDenied(
            at=0.0,
            agent=author.name,
            namespace=here.namespace() if here else "",
            worktree=here.tree() if here else "",
            paths=(),
            holders=(),
            action=action,
            paths_total=0,
            reason_text=texts.said(told.partition("\n")[0]),
        )
        self.services.hub.transact(RecordEvent(refused))

    def record_override(self, change: Change, reason: str) -> None:
        """Put on record that ``change`` goes in all the same. Raises: SynapseError, where that cannot be written."""
        answered = self.services.hub.transact(
            RecordOverride(
                agent=change.author.name,
                namespace=change.here.namespace(),
                worktree=change.here.tree(),
                action=change.action,
                paths=tuple(in_tree(change.changed.paths, change.here)),
                reason_text=reason.encode("utf-8", "replace")[:MAX_NOTE_BYTES].decode("utf-8", "ignore"),
                spooled_at=None,
            )
        )
        if refusal := getattr(answered.outcome, "reason", ""):
            raise SynapseError(f"the override cannot be recorded ({refusal}), so it does not count")
        self._loop.call_soon_threadsafe(self.services.reports.send_soon)

    def _register(self, author: Author, here: Checkout, tree: str, namespace: str) -> None:
        """Tell the hub where the checkout is, if it moved or came into another project: what is held goes along."""
        outer, known = here.outer, self.services.hub.state.worktrees.get(tree)
        root = repo_paths.to_wire(outer.root)
        if not tree or (known and known.root == root and known.namespace == namespace):
            return
        command = RegisterWorktree(
            worktree=tree,
            root=repo_paths.from_bytes(os.fsencode(outer.root)),
            repository=os.fsencode(outer.common_dir).decode("utf-8", "replace"),
            namespace=namespace,
            branch=checkout.branch(outer.git_dir),
            agent=author.name,
            layers=("guard",),
        )
        self.wait(enter(self.services, command))

    def start(self, what: Coroutine[Any, Any, T]) -> Future[T]:
        return asyncio.run_coroutine_threadsafe(what, self._loop)

    def wait(self, what: Awaitable[T]) -> T:
        """The result of ``what``, which runs on the event loop."""

        async def run() -> T:
            return await what

        return self.start(run()).result(CLIENT_DEADLINE_SECONDS)


def overriding(env: Mapping[str, str]) -> str:
    """The reason for which a change goes in whatever is said against it, '' if none is given: a blank one is none."""
    return env.get("SYNAPSE_OVERRIDE", "").strip()


# ---- checkouts ----

# Git itself has opened the repository a moment ago, and looked whose it is.
pygit2.option(pygit2.enums.Option.SET_OWNER_VALIDATION, 0)


def _settings(git_dir: str) -> dict[str, str]:
    """What Git's configuration says, as far as it concerns us: the last value of each key, keys in lower case."""
    try:
        config = pygit2.Repository(git_dir).config
        found = {entry.name: entry.value for entry in config if re.match(git.KEYS, entry.name)}
        return {name: "true" if value is None else value for name, value in found.items()}
    except (pygit2.GitError, ValueError):  # a format that libgit2 does not know
        env = git.scrubbed(os.environ) | {"GIT_DIR": git_dir}
        return git.parsed(git.question(env).result(ok=(0, 1)))
