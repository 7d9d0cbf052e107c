"""Find out whose uncommitted lines an agent has staged, and object if the agent may not commit them.

Agents that share a checkout also share its index, so one agent can easily commit another's work. Say Ana has edited
a.py and is still working. Ben edits b.py, and runs `git commit -a`. `StagedLines` finds that Ana owns staged lines in
a.py, `kept_out` lists that file, and `objection` objects to the whole commit. This applies only to agents whose hooks
report their tool calls.

"Work" means uncommitted changes, and its "owners" are agents or the user (`PERSON`). Each owner has a `Relation` to the
commit's author, such as "idle" or "still working". The table in `rights` says what each relation permits.
`rights.INHERITED` has the relations of work that was passed to the author, or that an earlier session left behind.

`Author.picks_writers` is true if Git runs for `synapse-git commit`, which was told whose work to commit. Only that
command makes "joint" commits, which also commit the work of other agents at their request. Those agents are the
author's "partners".
"""

from collections.abc import Mapping
from dataclasses import replace

from synapse_git.agents import agent_names, rights
from synapse_git.agents.rights import Permission, Verb
from synapse_git.base import path_lists, texts
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.checking.proposed_change import ProposedChange
from synapse_hub.guard.git_hooks import committed_corrections, refusal_context
from synapse_hub.guard.git_hooks.inspection import Staged
from synapse_hub.guard.rules.files import commit_lookups
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import Commit, Finding, StagedFile
from synapse_hub.guard.rules.model.owners import PERSON
from synapse_hub.guard.rules.verdicts import objections
from synapse_hub.guard.rules.wording import phrases
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall

_MAX_NAMED_FILES = 3


class StagedLines:
    """The owners of the lines in one commit. ``env`` points Git to the commit's index."""

    def __init__(self, ctx: CheckContext, change: ProposedChange, env: Mapping[str, str]) -> None:
        self._change = change
        self._env = env
        self._ctx = ctx
        self._ctx.partners = _partners(ctx.sessions, change.author, change.here)
        self._work = commit_lookups.committed(self._ctx, change.here, change.changed.paths, env)

    def with_claim_holders(self) -> tuple[Commit, set[str]]:
        """Return the staged work with the claims' holders added as owners, and the paths that are exempt from claims.

        An agent gets an automatic claim on a file by editing it. A claim would block another agent's commit outright,
        although an automatic one only means that its holder has changes in the file.

        So the holder is treated as one more owner of the file, and the claim is ignored. The user can then approve the
        commit. If no approval would allow committing that holder's work, the claim still counts.

        The exempt paths are in the form that claims use, which `Checkout.spell` returns.
        """
        ctx, here, claims = self._ctx, self._change.here, self._ctx.claims
        exempt_paths = self._exempt_paths_with_own_lines()
        if not claims.anybody_else(ctx.author, here):
            return self._work, exempt_paths
        files = {file.path: file for file in self._work.files}
        for path in self._change.changed.paths:
            if here.spell(path) in exempt_paths:
                continue
            # This is empty unless all of the others' claims on the file are automatic.
            holders = frozenset(map(ctx.holder, claims.holders_by_edits(ctx.agent, here, path)))
            if not holders:
                continue
            # Owners sort by how well their work is protected. `FINAL` is a refusal that no approval overrides.
            best_protected = max(holders)
            can_be_approved = rights.of(best_protected.relation, Verb.COMMIT_BY_NAME) is not Permission.FINAL
            if can_be_approved:
                exempt_paths.add(here.spell(path))
                file = files.get(path, StagedFile(path, frozenset()))
                files[path] = file._replace(owners=file.owners | holders)
        return replace(self._work, files=tuple(files.values())), exempt_paths

    def _exempt_paths_with_own_lines(self) -> set[str]:
        """Return the paths that are exempt from claims because the author or its partners have lines there too.

        In such a file, others' automatic claims protect only their own lines, provided that the settings allow sharing
        the file and that the writers' lines can be separated. The paths are in the form that claims use.
        """
        ctx, here = self._ctx, self._change.here
        claims, recorder = ctx.claims, ctx.work.checkout(here).recorder
        own_paths, members = [], (ctx.agent, *ctx.partners)
        for path in self._change.changed.paths:
            state = recorder.store.file(recorder.id, path)
            if state and any(any(map(writer.may_be, members)) for writer in state.ownership.owners):
                own_paths.append(path)
        exempt_paths = claims.lines.exempt_paths(ctx.agent, here, recorder, own_paths, is_commit=True)
        # In a joint commit, also exempt a file if all of its claims belong to the agents that take part, or to agents
        # related to them.
        for path in own_paths if ctx.partners else ():
            owners = [claim.holder for claim in claims.lines.claims_on(here, path)]
            if owners and all(any(agent_names.related(owner, member) for member in members) for owner in owners):
                exempt_paths.add(here.spell(path))
        return exempt_paths

    def expect_commit(self) -> None:
        """Remember whose changes the commit includes, so that this can be recorded once the commit exists."""
        ctx, here = self._ctx, self._change.here
        commit_lookups.note_rebase_step(ctx, here, self._change.changed.paths)
        corrections = committed_corrections.describe(ctx, here, self._work, self._env)
        is_mixed = bool(ctx.partners) or _includes_others_work(self._work, self._change.author)
        # Despite its name, `has_persons_work` covers other agents' work too. If the agent later tries to drop such a
        # commit, the commit is protected as if it were the user's.
        ctx.authorship.expect_commit(here, has_persons_work=is_mixed, corrections=corrections, partners=ctx.partners)

    def remarks(self) -> list[str]:
        """Return remarks that tell the agent whose changes its commit includes besides its own."""
        files = self._work.files
        remarks = []
        if doubtful := [file.path for file in files if file.doubtful]:
            remarks.append(f"This commit includes changes in {phrases.paths(doubtful)} that may be the user's edits.")
        # These files have the user's changes and none of the agent's (`shared`), but its command has `named` them.
        users_paths = [file.path for file in files if file.named and PERSON in file.owners and not file.shared]
        if users_paths and not self._change.author.picks_writers:
            remarks.append(f"This commit includes the user's edits in {phrases.paths(users_paths)}.")
        return [*remarks, *_remarks_on_earlier_sessions(self._work)]


def objection(hook: HookCall, change: ProposedChange, staged: Staged) -> Finding | None:
    """Object to a commit that includes others' changes which the author is not free to commit.

    The caller has stored the result of the function `kept_out` in ``staged.kept_out``.
    """
    return Finding("", refusal_context.describe(hook, change, staged, {})) if staged.kept_out else None


def kept_out(work: Commit) -> list[str]:
    """List the staged files that block the commit: they have others' changes that the author is not free to commit."""
    harms = objections.of_commit(work)
    return list(dict.fromkeys(harm.item for harm in harms if not rights.allows(harm.holder.relation, harm.verb)))


def _partners(sessions: Sessions, author: Author, here: Checkout) -> list[str]:
    """Return the other agents of a joint commit whose requests to commit are still valid.

    A request may have been called off while the project's own Git hook was running.
    """
    requests = sessions.waiters.commits.partners(here.root, author.name) if author.picks_writers else []
    return [request.agent for request in requests if not request.is_called_off(sessions.env)]


def _includes_others_work(work: Commit, author: Author) -> bool:
    """Return true if the commit includes, or may include, work that does not count as the author's own."""
    owners = {*file.owners for file in work.files}
    # A `doubtful` change may be the user's. A live owner is another agent whose session has not ended.
    if any(file.doubtful for file in work.files) or any(owner.is_live or owner == PERSON for owner in owners):
        return True
    # Inherited work counts as the author's own only if `synapse-git commit` has selected it.
    return not author.picks_writers and any(owner.relation in rights.INHERITED for owner in owners)


def _remarks_on_earlier_sessions(work: Commit) -> list[str]:
    """Return a remark if the commit includes files from an earlier session that the agent neither named nor edited."""
    unnamed_files = [file for file in work.files if not file.named and not file.shared]
    owners = {
        file.path: owner.name for file in unnamed_files for owner in file.owners if owner.relation in rights.INHERITED
    }
    if not owners:
        return []
    files = path_lists.few(owners, _MAX_NAMED_FILES)
    names = " and ".join(sorted({*map(texts.safe, owners.values())}))
    return [f"this commit has the work that an earlier session, {names}, left in {files}"]
