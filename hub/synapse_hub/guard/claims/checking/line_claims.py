"""Decide when a claim protects only its holder's lines, so that other agents may edit the rest of the file.

When Ana edits a.py, she gets an "automatic" claim on the file. If Ben has hooks that report his edits, the edit history
can keep his lines apart from hers. So he may change other lines of a.py. See `LineClaims.exempt_paths`.

A claim is "lent" to an agent if it was taken by the `synapse-git run` in which the agent works. An agent's "starters"
are the agents whose tool calls have started it.
"""

import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager

from msgspec.structs import replace

from synapse_git.agents import agent_names, rights
from synapse_git.agents.rights import Verb
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.history import sharing
from synapse_git.history.lines.writers import Writers
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.sharing import Shared
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.core.foreign_edits import claims_at
from synapse_hub.guard.claims.checking.persons_claims import PersonsClaims
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services

_CLAIMING_S = 1.0


class LineClaims:
    """Decides where a claim protects only its holder's lines. Methods may raise `CheckoutError`.

    Unless a method says otherwise, paths are spelled as in Git, relative to the checkout ``here``. ``recorder`` keeps
    the edit history of that checkout.
    """

    def __init__(self, services: Services, sessions: Sessions) -> None:
        self._services = services
        self.sessions = sessions
        self.persons = PersonsClaims(services, sessions)
        self._locks: dict[str, threading.Lock] = {}

    @contextmanager
    def claiming(self, here: Checkout) -> Iterator[None]:
        """Lock the checkout from checking that a file is free until claiming it, so that two agents cannot race.

        Claiming may be slow if the hub that grants the project's claims is slow. So after `_CLAIMING_S`, the others go
        ahead without the lock.
        """
        lock = self._locks.setdefault(here.outer.root, threading.Lock())
        is_locked = lock.acquire(timeout=_CLAIMING_S)
        try:
            yield
        finally:
            if is_locked:
                lock.release()

    def claims_on(self, here: Checkout, path: str) -> list[Claim]:
        """Return the active claims on a file, from all machines, except the lockable claims of this one.

        If a project-wide claim was taken in ``here``, it is returned with its ``worktree`` set to that checkout.
        """
        services, spelled = self._services, here.spell(path)
        namespace, tree, now = here.namespace(), here.tree(), services.hub.now()
        state, claims = services.claims.state(), []
        # Look up the claims in this worktree, and the project-wide claims, whose worktree is ''.
        claims_by_key = {
            one.key: one for label in (tree, "") for one in claims_at(state, namespace, label, now)(spelled)
        }
        for claim in claims_by_key.values():
            is_taken_here = not claim.worktree and tree in services.claims.origins(claim, spelled)
            claims.append(replace(claim, worktree=tree) if is_taken_here else claim)
        # If another machine's hub grants the project's claims, add what is known of the claims there.
        granting = services.team.resolve(namespace)
        if granting.kind == "remote":
            claims += services.leases.of(granting.owner).of_others(namespace, tree, spelled, now)
        return claims

    def claimed_here(self, agent: str, here: Checkout, paths: Iterable[str]) -> list[str]:
        """Return the ``paths`` that lie in a claim which somebody besides ``agent`` may have taken in this checkout.

        The given and the returned paths are spelled as in claims.
        """
        around = [one for one in self._services.claims.around(here.namespace(), here.tree()) if not one.is_lockable]
        # `origin` is the checkout in which a shared claim was requested, if that is known.
        local = [claim for claim in around if claim.worktree or claim.origin in ("", here.tree())]
        of_others = [claim for claim in local if not self.sessions.is_held_for(agent, claim)]
        # Compare without regard to case, as project-wide claims do.
        scope = Paths(comparable("", [*claim.scope() for claim in of_others]))
        return [path for path in paths if scope.touch(*comparable("", [path]))]

    def lent_for_edit(self, agent: str, here: Checkout, paths: Iterable[str]) -> set[str]:
        """Return the ``paths`` that the agent's starters or runs have claimed, and no outside agent has.

        The given and the returned paths are spelled as in claims.
        """
        starters = self.sessions.actors.starters(agent)
        if not starters and not self._is_in_run(agent):
            return set()
        held = set()
        for path in paths:
            claims = [claim for claim in self.claims_on(here.outer, path) if not _is_held_by_any([agent], claim)]
            if claims and all(
                _is_held_by_any(starters, claim) or self.sessions.is_lent(agent, claim) for claim in claims
            ):
                held.add(path)
        return held

    def lent_for_commit(self, agent: str, here: Checkout, paths: Iterable[str]) -> set[str]:
        """Return the ``paths`` that a run has claimed for the agent, and on which any other claim is automatic.

        The returned paths are spelled as in claims.
        """
        if not self._is_in_run(agent):
            return set()
        held = set()
        for path in paths:
            claims = self.claims_on(here, path)
            others = [claim for claim in claims if not self.sessions.is_lent(agent, claim)]
            if others != claims and all(self.is_by_an_edit_here(claim, here) for claim in others):
                held.add(here.spell(path))
        return held

    def exempt_paths(
        self, agent: str, here: Checkout, recorder: Recorder, paths: Sequence[str], *, is_commit: bool = False
    ) -> set[str]:
        """Return the ``paths`` that others have claimed, but in which ``agent`` may change the remaining lines.

        The returned paths are spelled as in claims.
        """
        if not self.sessions.has_hooks(agent):
            return set()
        held = {path: claims for path in paths if (claims := self._of_others(agent, here, path))}
        if not held:
            return set()
        if is_commit and self._services.claims.warns(here.namespace()):
            # In a team with `edits = "warn"`, look only at this machine's claims, if there are any. A commit is checked
            # against the team's claims separately, so that a refusal names the colleague and not the local claim.
            for path, claims in held.items():
                held[path] = [claim for claim in claims if claim.worktree] or claims
        # The sharing rules say how much of a file agents share. With `NOTHING`, a claim keeps everybody out.
        rules = sharing.read(here)
        return {
            here.spell(path)
            for path, claims in held.items()
            if rules.of(here, path) is not Shared.NOTHING
            and all(self.is_by_an_edit_here(claim, here) for claim in claims)
            and (_is_divisible(recorder, path) or self._has_moved_work(agent, recorder, path, claims))
        }

    def _has_moved_work(self, agent: str, recorder: Recorder, path: str, claims: Sequence[Claim]) -> bool:
        """Return true if ``agent`` has moved the file away with all the holders' changes, and has the right to.

        Nothing is then left to protect at the old path.
        """
        newest = next(iter(recorder.store.entries_of(recorder.id, path)), None)
        # The file's last change must be its removal (which leaves no mode) by the agent, without any changes being lost
        # or stashed.
        if not newest or newest.entry.after.mode or not newest.entry.writer.may_be(agent):
            return False
        if newest.entry.lost or newest.entry.stashed:
            return False
        view = self.sessions.viewpoint(agent)
        return all(rights.allows(view.relation_to(claim.holder), Verb.CARRY) for claim in claims)

    def is_exclusive(self, agent: str, here: Checkout, recorder: Recorder, path: str) -> bool:
        """Return true if a claim keeps ``agent`` out of the whole file."""
        if self.lent_for_edit(agent, here, [here.spell(path)]):
            return False
        return bool(self._of_others(agent, here, path)) and not self.exempt_paths(agent, here, recorder, [path])

    def is_by_an_edit_here(self, claim: Claim, here: Checkout) -> bool:
        """Return true for an automatic claim of an agent whose hooks report which lines it writes in ``here``."""
        if claim.kind is not ClaimKind.AUTOMATIC or not self.sessions.has_hooks(claim.holder):
            return False
        # A claim without a worktree applies to the whole project, and may be for changes in another checkout.
        session = self.sessions.get(claim.holder)
        return bool(claim.worktree) or (session is not None and session.places == (here.outer.root,))

    def _of_others(self, agent: str, here: Checkout, path: str) -> list[Claim]:
        """Return the claims that may refuse ``agent``. The user's claims are left out, as they only need approval."""
        claims = [claim for claim in self.claims_on(here, path) if not self.persons.is_persons(claim)]
        return [claim for claim in claims if not self.sessions.is_held_for(agent, claim)]

    def _is_in_run(self, agent: str) -> bool:
        session = self.sessions.actors.get(agent)
        return session is not None and bool(session.runs)


def certain_agents(owners: Writers) -> list[str]:
    """Return the sorted names of the agents that certainly are among ``owners``.

    A line that any of several agents may have written counts for none of them. Lines that Git wrote do not count.
    """
    return sorted({owner.agents[0] for owner in owners if len(owner.agents) == 1 and owner.how != "git"})


def _is_held_by_any(agents: Iterable[str], claim: Claim) -> bool:
    return any(agent_names.related(claim.holder, agent) for agent in agents)


def _is_divisible(recorder: Recorder, path: str) -> bool:
    """Return true if `commit` and `undo` can separate the writers' lines in the file.

    Both commands leave out ignored files, so the result is false for an ignored file that has recorded changes.
    """
    state = recorder.store.file(recorder.id, path)
    if state is None:
        return True
    file = CheckoutChanges.of(recorder).file(path)
    # `runs` is None unless the owners are known line by line. A file is "filtered" if Git stores other content than the
    # user sees, as with a clean filter.
    return state.ownership.runs is not None and file is not None and not file.is_filtered
