"""Give an agent background information that it has not asked for.

This covers the files that others have claimed, what to know about a worktree, and gaps in the protection of its work.
Most notices are stored with a key, so that the agent gets each only once.
"""

import os
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress

from synapse_git.agents import agent_names
from synapse_git.base import digests, repo_paths, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage import upkeep
from synapse_git.isolation.prepare import missing, ports, servers
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.core.claim import Claim, tree_key
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.claims.checking.checks import ClaimChecks
from synapse_hub.guard.claims.lifetime import inheritance
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.notices import claim_wording, introduction, worktree_notices
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services

# The most holders that a list of claims shows.
_MOST_OTHERS = 3


class Briefing:
    """The source of notices that tell an agent about its checkout.

    `others_at_work` returns its text. The other methods add theirs to the agent's notices. Methods may raise
    `CheckoutError`.
    """

    def __init__(self, services: Services, sessions: Sessions, work: WorkOwners, claims: ClaimChecks) -> None:
        self._sessions = sessions
        self._claims = claims
        self._services = services
        self._notices = sessions.notices
        self._work = work

    def after_call(self, run: HookRun, edits: Sequence[str], named: Sequence[str]) -> None:
        """Brief the agent on the checkouts in which its tool call has worked.

        Args:
            edits: the absolute paths that the call changed.
            named: the absolute paths that the call named.
        """
        for here, _ in run.checkouts.locate(edits):
            # `run.home` is the checkout of the agent's own directory. The agent is briefed on that one elsewhere.
            if here is not run.home:
                introduction.add_to_answer(self._sessions, self._work, self._claims, run, here)
                self.worktrees(run, here)
        for here, _ in run.checkouts.locate(named):
            self._warn_of_large_files(run.agent, here, named)
            worktree_notices.note_edit(self._notices, run.agent, here)

    def worktrees(self, run: HookRun, here: Checkout) -> None:
        """Tell the agent once what its worktree lacks, how far behind it is, and how to finish there."""
        self._environment(run.agent, here.outer)
        worktree_notices.tell_of_base(self._sessions, run, here)
        worktree_notices.mention_land(self._notices, run, here)

    def problems(self, agent: str, here: Checkout) -> None:
        """Tell the agent once about each problem that weakens the protection of uncommitted work."""
        settings = guard_settings.read(here)
        problems = [f"a setting is wrong, so its default applies. {one}" for one in settings.problems]
        if unjoined := guard_settings.unjoined_team(here, settings.policy):
            problems.append(f"Tell your user: {unjoined}")
        if problem := self._work.checkout(here).recorder.problem:
            problems.append(f"work that is lost now cannot be recovered: {problem}")
        for problem in problems:
            if not self._notices.has_told(agent, problem):
                self._notices.say(agent, f"synapse-git: {problem}", [problem])

    def others_at_work(self, agent: str, home: Checkout) -> list[str]:
        """Return lines of text that list the typed claims of others that count in ``home``."""
        claims = [*self._claims_of_others(agent, home)]
        if not claims:
            return []
        # An empty text only marks these claims as reported. The caller delivers the lines.
        self._notices.say(agent, "", [*map(_key, claims)])
        return self._listing(agent, home, claims)

    def new_claims(self, agent: str, home: Checkout) -> None:
        """Tell the agent once about each claim that others have typed since its session began."""
        typed = {_key(claim): claim for claim in self._claims_of_others(agent, home)}
        # Forget the claims that have ended, so that the agent hears if one is taken again.
        for tree in (tree_key("", home.tree()), tree_key(home.namespace(), "")):
            told = self._notices.told_keys(agent, f"claim {tree} ")
            self._notices.forget_key(agent, *(key for key in told if key not in typed))
        if new := {key: claim for key, claim in typed.items() if not self._notices.has_told(agent, key)}:
            self._notices.say(agent, "\n".join(self._listing(agent, home, [*new.values()])), new)

    def _claims_of_others(self, agent: str, home: Checkout) -> Iterator[Claim]:
        """Yield the typed claims that were taken in ``home``, the user's, and those that count in all worktrees.

        Leave out those under which the agent may work: its own, those of the agents and runs that have started it, and
        those that it would inherit.
        """
        machine, starters = self._services.claims, self._sessions.actors.starters(agent)
        claims = {claim.key: claim for claim in machine.in_worktree(home.tree())}
        claims |= {claim.key: claim for claim in machine.of_all_machines(home.namespace())}
        claims |= {claim.key: claim for claim in self._claims.persons.in_other_worktrees(home)}
        for claim in inheritance.inheritable(self._services, self._sessions, agent, home):
            claims.pop(claim.key, None)
        for claim in filter(_is_typed, claims.values()):
            is_starters = any(agent_names.related(claim.holder, starter) for starter in starters)
            if not (claim.revoked or is_starters or self._sessions.is_held_for(agent, claim)):
                yield claim

    def _listing(self, agent: str, home: Checkout, held: Sequence[Claim]) -> list[str]:
        """Return lines that describe the claims in ``held`` by holder, up to a limit, and say what to do about them."""
        by_holder = defaultdict[str, list[Claim]](list)
        for claim in held:
            by_holder[claim.holder].append(claim)
        lines = [f"{introduction.address(self._notices, agent)} Others have claimed these files:"]
        persons = self._claims.persons
        for claims in list(by_holder.values())[:_MOST_OTHERS]:
            lines += claim_wording.describe(claims, _paths(home, claims), self._services.hub.now())
            if all(map(persons.is_persons, claims)):
                lines.append("  That is your user, who is asked to approve if you edit there with your edit tool.")
        if len(by_holder) > _MOST_OTHERS:
            lines.append(f"  and {len(by_holder) - _MOST_OTHERS} more: synapse-git status")
        if not all(map(persons.is_persons, held)):
            lines.append("Do not change a claimed file, not even by a script: you could not commit it.")
        return lines

    def _environment(self, agent: str, here: Checkout) -> None:
        """Tell the agent once what a linked worktree lacks for building, and how to get a port for its server.

        The hub only suggests commands. It copies and runs nothing itself, because it is outside the agent's sandbox.
        """
        key = f"environment {here.root}"
        if here.git_dir == here.common_dir or self._notices.has_told(agent, key):
            return
        lines = []
        with suppress(CheckoutError, OSError):  # a broken main checkout is no reason to fail this worktree's hook
            if lacking := missing.in_worktree(here.root, os.environ):
                command = f"synapse-git prepare {texts.shell(here.root)}"
                text = f"synapse-git: This worktree lacks {texts.few(lacking)}. Before you build or test, get that "
                lines.append(f"{text}from the main checkout, without an install:  {command}")
            if servers.has_server(here.root):
                # Assign the port now. In a sandbox, the agent can read a recorded port but cannot record a new one.
                ports.port_of(here.git_dir, "", os.environ)
                text = "synapse-git: Other worktrees may run this project's server too. If you start it, use the "
                lines.append(f"{text}port of this worktree, which this prints:  synapse-git port")
        self._notices.say(agent, "\n".join(lines), [key])

    def _warn_of_large_files(self, agent: str, here: Checkout, paths: Sequence[str]) -> None:
        """Warn once about each of ``paths`` that is too large for the edit history to keep a copy."""
        recorder = self._work.checkout(here).recorder
        for path in self._work.files(here, paths):
            state = recorder.store.file(recorder.id, path)
            if state and upkeep.is_too_large(path, state) and self._notices.remember_if_new(agent, f"large {path}"):
                text = f"{repo_paths.show(path)} is {texts.size(state.copy.size)}, so no copy of it is kept."
                self._notices.add(agent, f"synapse-git: {text} If it is lost, it cannot be recovered.")


def _key(claim: Claim) -> str:
    """Return the key under which a claim is stored as told. A renewal keeps the key, and other paths change it."""
    paths = digests.of("sha256", repr(sorted(claim.scope())).encode()).hex()[:16]
    return f"claim {claim.tree} {claim.holder} {claim.task_id} {paths}"


def _is_typed(claim: Claim) -> bool:
    """Return true if somebody has asked for the claim. The agent hears of other claims when they stop its edit."""
    return claim.kind is ClaimKind.EXPLICIT and not claim.is_lockable


def _paths(home: Checkout, claims: Sequence[Claim]) -> list[str]:
    # A claim without paths covers the whole tree, whose path is "".
    return Spelling(home).all(dict.fromkeys(path for claim in claims for path in claim.paths or ("",)))
