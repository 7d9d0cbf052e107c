"""Check an agent's edit against the claims, and claim the edited files that are free.

`commit_check` checks commits in a similar way. A claim applies either to one worktree (its "tree"), or to a whole
"namespace", which is a project with all its checkouts.
"""

import os
from collections.abc import Callable, Mapping, Sequence

from synapse_git.base import repo_paths, texts, unchecked_changes
from synapse_git.repo import checkout_ids, guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.core.claim import tree_key
from synapse_hub.core.refusals import Rejected
from synapse_hub.core.verdict import Query
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.checking import trials
from synapse_hub.guard.claims.checking.line_claims import LineClaims
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.claims.checking.problems import RESERVE, Problem, by_policy
from synapse_hub.guard.claims.checking.proposed_change import Action
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.service.callers import Caller, of_user
from synapse_hub.service.services import Services
from synapse_hub.service.verdicts import EditTrial, Judgement


class ClaimChecks:
    """Checks edits against the claims. The methods block, so do not call them on the event loop.

    ``state_env`` is the environment that locates the hub's state directory.
    """

    def __init__(
        self, services: Services, loop: EventLoop, presence: Presence, lines: LineClaims, state_env: Mapping[str, str]
    ) -> None:
        self.lines = lines
        self.persons = lines.persons
        self.machine = services.claims
        self._services = services
        self._loop = loop
        self._presence = presence
        self._state_env = state_env

    def anybody_else(self, author: Author, here: Checkout) -> bool:
        """Return true if anybody but the author may hold a claim that applies to changes in ``here``."""
        namespace = here.namespace()
        if trials.is_shared(namespace) or trials.is_impostor(self._services, author.name, author.session):
            # Another hub may have granted a claim, or the author is using a name that belongs to another session.
            return True
        state = self._services.hub.state
        trees = {tree_key("", here.tree()) if here.tree() else ("", ""), tree_key(namespace, "")}
        return any(holder != author.name for tree in trees if any(tree) for holder in state.holders(tree))

    def has_lease_to_extend(self, author: Author) -> bool:
        """Return true if one of the author's claims is old enough that activity should extend its lease."""
        hub = self._services.hub
        now = hub.now()
        return any(claim.wants_extension(now) for claim in hub.state.owned(author.name, now))

    def is_held_only_by_edits(self, agent: str, here: Checkout, path: str) -> bool:
        """Return true if all claims of others on the file were taken automatically, by edits in ``here``.

        ``path`` is spelled as in Git.
        """
        claims = self.lines.claims_on(here, path)
        others = [claim for claim in claims if not self.lines.sessions.is_held_for(agent, claim)]
        return all(self.lines.is_by_an_edit_here(claim, here) for claim in others)

    def holders_by_edits(self, agent: str, here: Checkout, path: str) -> list[str]:
        """Return the other agents that hold the file if `is_held_only_by_edits` is true, or else []."""
        claims = self.lines.claims_on(here, path)
        others = [claim for claim in claims if not self.lines.sessions.is_held_for(agent, claim)]
        if not all(self.lines.is_by_an_edit_here(claim, here) for claim in others):
            return []
        return sorted({claim.holder for claim in others})

    def judge_edit(
        self, agent: str, here: Checkout, paths: Sequence[str], *, claims: bool = False, tells_holder: bool = True
    ) -> Problem:
        """Return the problem that keeps ``agent`` from changing ``paths``, or {} if there is none.

        The user's own claims do not count here, because the caller asks the user for approval instead.

        Args:
            paths: spelled as in claims.
            claims: if there is no problem, claim the free paths for the agent.
            tells_holder: log a refusal as a refused edit, which notifies the claim's holder.
        """
        held_by_user = self.persons.held_paths(here, paths)
        # First check the files that the user has claimed, while ignoring the user's claims. They are never claimed for
        # the agent.
        if problem := self._judge_edit(
            agent, here, sorted(held_by_user), self.persons.is_person, tells_holder=tells_holder
        ):
            return problem
        # Skip the files that are claimed by the agents that started this one, or by its `synapse-git run`.
        lent = self.lines.lent_for_edit(agent, here, paths)
        rest = [path for path in paths if path not in held_by_user and path not in lent]
        return self._judge_edit(agent, here, rest, None, claims=claims, tells_holder=tells_holder)

    def _judge_edit(
        self,
        agent: str,
        here: Checkout,
        paths: Sequence[str],
        outranks: Callable[[str], bool] | None,
        *,
        claims: bool = False,
        tells_holder: bool,
    ) -> Problem:
        """Ask the claims for a verdict. ``outranks`` returns true for the holders whose claims do not count."""
        if not paths:
            return {}
        policy = guard_settings.read(here).policy
        # The policy for changes to unclaimed files applies only if this check is meant to claim them.
        unclaimed = policy.unclaimed if claims else "allow"
        claims = claims and policy.auto_claim
        namespace, tree = here.namespace() or here.namespace(create=claims), here.tree() or here.tree(create=claims)
        if not tree and not namespace:
            return {}
        self._presence.register(agent, here, tree, namespace)
        # Wait briefly for other machines' claims to arrive. That is skipped if edits take only local claims (the team
        # setting `edits = "warn"`) and no other hub grants the project's claims.
        if not self.machine.warns(namespace) or self._services.team.resolve(namespace).kind == "remote":
            trials.wait_for_feeds(self._services, self._loop, namespace)
        question = Query(agent, namespace, tree, Action.EDIT.value, unclaimed)
        caller = Caller(of_user(os.geteuid()), outranks=outranks, owner_down=policy.owner_down)
        try:
            trial = EditTrial(self._services, question, caller, claims=claims)
        except Rejected as rejected:
            return trials.problem_of(self._services, rejected)
        trial.judge(paths)
        judgement = self._loop.wait(trial.finish(announces=claims, logs_refusal=tells_holder))
        if judgement.verdict == "refuse":
            return _edit_problem(judgement, here, is_in_team=self.machine.is_in_team(namespace))
        if cause := judgement.unanswered:
            why = trials.why_unchecked(cause.detail)
            # The notice suggests no repair command: leaving a team or restoring a journal is the user's decision.
            notice = f"synapse-git: this call {why} Tell the user. {unchecked_changes.SEE_STATUS}"
            self.lines.sessions.notices.add(agent, notice)
        if claims:
            # Record in the repository that this hub has granted a claim there.
            checkout_ids.confirm(self._state_env, here.outer.common_dir, self._services.hub.hub_id)
        return {}


def _edit_problem(judgement: Judgement, here: Checkout, *, is_in_team: bool) -> Problem:
    problem = Spelling(here).problem(judgement.document())
    conflicts = problem.get("conflicts")
    if judgement.unanswered and not conflicts:
        return by_policy(problem)
    # A conflict without a worktree is with a project-wide claim. Suggest a command that waits for the file.
    if is_in_team and conflicts and not conflicts[0]["worktree"]:
        path = texts.shell_path(repo_paths.from_wire(conflicts[0]["changed"][0]))
        problem[RESERVE] = f"synapse-git claim --wait 100s {path} --for-edit -C {texts.shell(here.outer.root)}"
    return problem
