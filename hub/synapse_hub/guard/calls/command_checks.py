"""May an agent run this shell command? Look up what its effects would touch, decide, and act on the verdict."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base.errors import EXIT_REFUSED, Refused
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.deleted_branches import DeletedBranches
from synapse_hub.guard.calls.foreseen_commits import ForeseenCommits
from synapse_hub.guard.claims.after_commit import AfterCommit
from synapse_hub.guard.claims.judge import Author
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.git.git_hooks import GitHooks
from synapse_hub.guard.git.refusal_text import edit_text
from synapse_hub.guard.rules import advice, file_lookups, git_dir_lookups, lookup, pathspecs, ref_lookups, resolve
from synapse_hub.guard.rules.decision import Allow, Ask, Deny, Verdict, decide
from synapse_hub.guard.rules.facts import Claimed, Finding
from synapse_hub.guard.rules.scene import Scene, Scenes
from synapse_hub.guard.shell.effects import EVERYTHING, Commits, Rewinds, Stages, Step, TakesStash, Unknown, Unstages
from synapse_hub.guard.verdicts import Objection


class Checked(NamedTuple):
    """``places``: where the commands may write; ``unstashed``: the files that they bring back from the stash."""

    places: list[Checkout]
    unstashed: list[str]


class AgentCommands:
    """Every check raises `Objection`, or `Refused` for what others have claimed, or lets the call go on."""

    def __init__(self, scenes: Scenes, after_commit: AfterCommit, git_hooks: GitHooks) -> None:
        self._scenes = scenes
        self._after_commit = after_commit
        self.deleted_branches = DeletedBranches(scenes)
        self._commits = ForeseenCommits(git_hooks)

    def check(
        self,
        author: Author,
        home: Checkout | None,
        event: AgentEvent,
        steps: Sequence[Step],
        began: float,
        *,
        hookless: bool,
    ) -> Checked:
        """``began``: when the call's sync point began. ``hookless``: Git runs no hooks in the agent's shell."""
        scene = self._scenes.open(author, home, event.directory, began)
        in_checkouts = []
        findings: list[Finding] = []
        for step in resolve.settled(steps):
            if here := self._git_checkout(scene, step):
                self._after_commit.look(here)
                in_checkouts.append((here, step))
            findings += lookup.findings(scene, step)
        # Codex does not tell hooks in which directory a command runs.
        unsure = event.harness == "codex" and any(step.directory == event.directory for _, step in in_checkouts)
        hint = f"\n{advice.OTHER_DIRECTORY}" if unsure else ""
        try:
            verdict = self._with_claims(scene, findings)
            if isinstance(verdict, Deny):
                raise Objection(verdict.text)
            self._note_names(scene, in_checkouts, may_not_run=isinstance(verdict, Ask) or scene.git_refuses)
            self._commits.check(scene, in_checkouts, hookless=hookless)
            self._act(scene, verdict)
        except Objection as objection:
            raise Objection(f"{objection}{hint}") from None
        except Refused as refused:
            if not hint or refused.exit_status != EXIT_REFUSED:
                raise
            raise Objection(f"{edit_text(refused.problem)}{hint}") from None
        self._note_staging(scene, in_checkouts)
        places = {here.root: here for here, _ in (*in_checkouts, *scene.touched.values())}
        return Checked([*places.values()], _unstashed(in_checkouts))

    def check_place(self, author: Author, home: Checkout | None, here: Checkout, path: str) -> None:
        """May the agent write ``path`` in the checkout ``here``?"""
        scene = self._scenes.open(author, home)
        self._act(scene, decide(Finding("this edit", fact) for fact in file_lookups.place(scene, here, path)))

    def check_git_dir(self, author: Author, home: Checkout | None, paths: Sequence[str]) -> None:
        """May a tool write the absolute ``paths``, as far as they lie in a git dir?"""
        scene = self._scenes.open(author, home)
        facts = git_dir_lookups.changed(scene, paths, removes=False)
        self._act(scene, decide(Finding("this edit", fact) for fact in facts))

    def _act(self, scene: Scene, verdict: Verdict) -> None:
        match verdict:
            case Deny(text):
                raise Objection(text)
            case Ask(text):
                scene.sessions.approvals.ask(scene.agent, text)

    def _git_checkout(self, scene: Scene, step: Step) -> Checkout | None:
        known = any(not isinstance(effect, Unknown) for effect in step.effects)
        return scene.checkout(step.directory) if known and step.is_git and step.directory else None

    def _with_claims(self, scene: Scene, findings: Sequence[Finding]) -> Verdict:
        """The verdict once claims count too. What is known here needs no answer of another hub."""
        local = decide(findings)
        claimed = []
        for here, paths in scene.touched.values():
            if isinstance(local, Deny) and here.owned_elsewhere():
                continue
            try:
                scene.judge.check_edit(scene.author, here, [*paths])
            except Refused as refused:
                if isinstance(local, Allow):
                    raise
                if refused.exit_status == EXIT_REFUSED or isinstance(local, Ask):
                    claimed.append(Finding("", Claimed(refused.problem)))
        return decide([*findings, *claimed]) if claimed else local

    def _note_names(self, scene: Scene, steps: Sequence[tuple[Checkout, Step]], *, may_not_run: bool) -> None:
        """What Git's hook cannot see: which files were called by name, and that the index is to go in as it is.

        ``may_not_run``: the person or Git may stop the call, so its names must not let files into a later commit.
        """
        stages = False
        for here, step in steps:
            for effect in step.effects:
                if isinstance(effect, Stages):
                    stages = True
                    named = [] if may_not_run else [os.path.relpath(path, here.root) for path in effect.named]
                    scene.work.names(scene.agent, here, named)
                elif isinstance(effect, Commits):
                    # An amend is mostly meant for the message, and takes the index along by accident.
                    amends = any(isinstance(one, Rewinds) for one in step.effects)
                    scene.work.staging.expect_commit(here, "" if stages or amends else scene.agent)

    def _note_staging(self, scene: Scene, steps: Sequence[tuple[Checkout, Step]]) -> None:
        commits = any(isinstance(effect, Commits) for effect in steps[-1][1].effects) if steps else False
        for here, step in steps:
            for effect in step.effects:
                if isinstance(effect, Stages) and step.name != "git commit":
                    persons = pathspecs.matching(here, step.directory, effect.pathspecs, scene.files_of(here, "person"))
                    states = {path: scene.unfinished(here)[path] for path in persons}
                    scene.work.staging.note(here, states, commits=commits)
                elif effect == Unstages(EVERYTHING):
                    scene.work.staging.forget(here)


def _unstashed(steps: Sequence[tuple[Checkout, Step]]) -> list[str]:
    taken = ((here, one) for here, step in steps for one in step.effects if isinstance(one, TakesStash))
    applied = [(here, one.entry) for here, one in taken if one.verb in ("pop", "apply")]
    return [f"{here.root}/{path}" for here, entry in applied for path in ref_lookups.stashed_files(here, entry)]
