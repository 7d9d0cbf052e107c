"""End claims after a commit, a merge, an undo, or the end of an agent's turn.

This module gathers the facts about the checkout into an `Ending`. `finished.finished_paths` then decides which paths of
each claim are finished. An "automatic" claim is one that an edit took, without anybody asking for it.
"""

import asyncio
import time
from collections.abc import Collection, Sequence

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.history.lines.writers import names
from synapse_git.history.storage.records import FileState
from synapse_git.repo import git, guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core.claim import Claim
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.lifetime.claim_passing import ClaimPassing
from synapse_hub.guard.claims.lifetime.finished import Ending, Occasion, finished_paths
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services
from synapse_hub.service.team.claim_records import covering


class ClaimEnds:
    """Ends finished claims. Methods may raise `CheckoutError`.

    Unless a method says otherwise, paths are spelled as in claims (see `Checkout.spell`).
    """

    def __init__(
        self, services: Services, loop: EventLoop, work: WorkOwners, sessions: Sessions, passing: ClaimPassing
    ) -> None:
        self._sessions = sessions
        self._services = services
        self._claims = services.claims
        self._loop = loop
        self._work = work
        self._passing = passing

    def automatic(self, here: Checkout) -> list[Claim]:
        """Return the automatic claims in the checkout ``here``."""
        return [claim for claim in self._claims.in_worktree(here.tree()) if claim.kind is ClaimKind.AUTOMATIC]

    def has_automatic(self, agent: str, here: Checkout, path: str) -> bool:
        """Return true if an automatic claim of ``agent`` covers ``path``."""
        return any(claim.holder == agent and covering(claim, [path]) for claim in self.automatic(here))

    def survey_commit(self, here: Checkout, author: Author | None, files: Collection[str]) -> Ending:
        """Find what is still uncommitted after ``files`` were committed. Pass the result to `end`."""
        since, unfinished = time.time(), self.unfinished(here)
        partly_committed = [path for path in files if path in unfinished]
        git_paths = dict(zip(partly_committed, Spelling(here).all(partly_committed), strict=True))
        # `prefix` is set only in a submodule. The writers of a submodule's files are not looked up.
        states = {} if here.prefix else self._work.states(here, [*git_paths.values()])
        writers = {path: self._holders(states[name]) for path, name in git_paths.items() if name in states}
        ignored = self._ignored(here, besides={*files, *unfinished}) if files else set()
        agent, by_user = (author.name, author.is_user) if author else ("", False)
        return Ending(Occasion.COMMIT, agent, since, files, unfinished, writers, ignored, by_user)

    def end_merged(self, here: Checkout, claim: Claim, changed: set[str], left: set[str], since: float) -> None:
        """End ``claim`` on the paths with ``changed`` files, unless some of their work is ``left`` to merge."""
        ignored = self._ignored(here, besides=changed | left)
        self.end(here, Ending(Occasion.MERGE, "", since, changed, left, ignored=ignored, task=claim.key))

    def clean_up(self, agent: str, here: Checkout) -> None:
        """End the agent's automatic claims on unchanged files, after its turn or after it has discarded changes."""
        if any(claim.holder == agent for claim in self.automatic(here)):
            self.end(here, Ending(Occasion.CLEAN_UP, agent, time.time(), unfinished=self.unfinished(here)))

    def end_without_lines(self, here: Checkout, paths: Sequence[str], since: float) -> None:
        """End the automatic claims on these files if their holders have no uncommitted lines left there.

        ``paths`` are spelled as in Git.
        """
        recorder, writers = self._work.checkout(here).recorder, {}
        for path in paths:
            if state := recorder.store.file(recorder.id, path):
                writers[here.spell(path)] = self._holders(state)
        self.end(here, Ending(Occasion.UNDO, "", since, in_tree(paths, here), [*writers], writers))

    def end(self, here: Checkout, ending: Ending) -> None:
        policy = guard_settings.read(here).policy
        tree, namespace, services = here.tree(), here.namespace(), self._services

        async def end_finished() -> None:
            """Decide and submit the releases on the event loop, so that no edit can be allowed in between."""
            activity, answers = services.checkouts.activity(("", tree)), []
            for claim in self._claims.around(namespace, tree):
                # A claim with a `process` belongs to a `synapse-git run`, and is not ended here.
                if not claim.process and (paths := finished_paths(claim, ending, policy, activity)):
                    answers.append(self._claims.end(claim, paths))
            await asyncio.gather(*answers)

        self._loop.wait(end_finished())
        # Claim the freed files for other agents that still have uncommitted lines in them.
        self._passing.catch_up()

    def end_all_in(self, tree: str) -> None:
        """End every claim that was taken in the worktree ``tree``, which no longer exists."""
        # A team's claim counts in all checkouts, and its pull request may still be open.
        shared = {claim.key for claim in self._claims.project_wide() if claim.until_merged}
        self._loop.wait(self._claims.end_all([one for one in self._claims.in_worktree(tree) if one.key not in shared]))

    def _holders(self, state: FileState) -> list[str]:
        """Return the agents that have uncommitted lines in the file, and so keep their automatic claims on it."""
        owners = state.ownership.owners
        successors = [owner.passed_to for owner in owners if owner.passed_to]
        if not successors:
            return names(owners)
        # Some lines were handed over to another agent. `passed_to` is that agent's session id, which the viewpoint
        # resolves to a name. If the agent has no session, `passed_to` is already its name.
        return [*names(self._sessions.viewpoint().writers(owners)), *successors]

    def unfinished(self, here: Checkout) -> set[str]:
        """Return the files with uncommitted changes."""
        return set(in_tree([*self._work.unfinished(here)], here))

    def _ignored(self, here: Checkout, besides: Collection[str]) -> set[str]:
        paths = [path for claim in self.automatic(here) for path in claim.scope() if path not in besides]
        arguments = ["-c", "core.quotePath=false", "check-ignore", "--", *paths]
        return set(git.output(here.outer.root, *arguments, ok=(0, 1)).splitlines() if paths else ())
