"""Ask the person before `synapse-git commit --of NAME` or `undo NAME` takes the changes of an idle agent.

The commands check that the yes covers what they take, so a form that is not recognised here is refused.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from synapse_git.agents import consent
from synapse_git.agents.consent import Degree
from synapse_git.base import repo_paths, texts
from synapse_git.changes.undo.request import Request
from synapse_git.changes.work import moves
from synapse_git.changes.work.checkout_work import Work, by
from synapse_git.history.lines.writers import YOU
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.guard.claims import holders
from synapse_hub.guard.rules.commands import own_commands
from synapse_hub.guard.rules.commands.own_commands import OwnCall
from synapse_hub.guard.rules.model import pathspecs
from synapse_hub.guard.rules.model.scene import Scene
from synapse_hub.guard.rules.verdicts import stakes
from synapse_hub.guard.sessions.approvals import ApprovalBeforeCall
from synapse_hub.guard.sessions.registry import top
from synapse_hub.guard.sessions.waivers import Touch
from synapse_hub.guard.shell.model.command import Command, Word
from synapse_hub.guard.shell.model.options import all_values, arguments

# As in `undo NAME -- a.py:3-9`.
_LINES = re.compile(r":\d[\d,-]*$")


def check(scene: Scene, commands: Sequence[Command], approval: ApprovalBeforeCall) -> None:
    """Add the questions for those of ``commands`` that name another writer. Raises: Objection."""
    for called in filter(None, map(own_commands.own_call, commands)):
        given = arguments(called.words, "C agent hub of turn since m message F file")
        if given.has("h", "help"):
            continue
        match given.operands:
            case ["commit", *specs] if not given.has("turn"):
                writers = [name for name in all_values(called.words, "of") if name]
                if writers and (named := _named_work(scene, called, specs)):
                    named.check_commit(writers, approval)
            case ["undo", str(writer), *_] if not given.has("dry-run", "committed", "with-doubtful"):
                specs = called.words[called.words.index("--") + 1 :] if given.after else []
                if top(writer) in approval.waiver.idle and (named := _named_work(scene, called, specs)):
                    named.check_undo(writer, approval)


class _NamedWork:
    """The uncommitted changes in the files that a command names, or in all."""

    def __init__(self, scene: Scene, here: Checkout, paths: Sequence[str]) -> None:
        self._scene = scene
        self._here = here
        self._work = Work.of(scene.recorder(here))
        self._work.take_handed(scene.sessions.handed(scene.agent))
        self._files = list(filter(None, map(self._work.file, paths)))

    def check_undo(self, writer: str, approval: ApprovalBeforeCall) -> None:
        if paths := sorted({*self._paths_of(writer), *self._received_from(writer)}):
            self._refuse_if_claimed(paths)
            approval.waiver.waive([writer], Touch(Degree.DISCARD, "undo", self._here.root, paths, names_holder=True))

    def check_commit(self, writers: Sequence[str], approval: ApprovalBeforeCall) -> None:
        sessions, agent, root = self._scene.sessions, self._scene.agent, self._here.root
        partners = sorted(filter(sessions.is_live, set(writers) - {agent, YOU}))
        if not partners or not all(holders.is_idle(sessions.env, partner) for partner in partners):
            return
        has_own = agent in writers or any(sessions.is_left_over([name], agent) for name in writers)
        # A subagent or an unattended agent may only ask to add an idle agent's changes to its own.
        is_joint = has_own and YOU not in writers
        if not is_joint and not all(top(partner) in approval.waiver.idle for partner in partners):
            return
        for partner in partners:
            paths = self._paths_of(partner)
            if not paths or (is_joint and self._is_joined(partner, paths)):
                continue
            self._refuse_if_claimed(paths)
            if not approval.waiver.waive([partner], Touch(Degree.KEEP, "commit", root, paths, names_holder=True)):
                question = _joint_question(partner, paths)
                approval.require([consent.about_work(top(partner), Degree.KEEP, root, paths, question)])
        if YOU in writers and (paths := self._paths_of(YOU)):
            question = f"This commit would include {stakes.persons_edits(paths)}."
            approval.require([consent.about_work(consent.PERSON, Degree.KEEP, root, paths, question)])

    def _paths_of(self, writer: str) -> list[str]:
        return [file.path for file in self._files if any(map(by(writer), file.owners))]

    def _received_from(self, writer: str) -> Iterator[str]:
        """The files with lines that ``writer`` has passed to the caller. An undo of the writer takes those too."""
        agent = self._scene.agent
        view, recorded = self._scene.sessions.handed(agent), self._scene.unfinished(self._here)
        for file in self._files:
            owners = filter(Request(writer).selects, recorded[file.path].ownership.owners)
            if agent in map(view.successor, owners):
                yield file.path

    def _is_joined(self, partner: str, paths: Sequence[str]) -> bool:
        """Where one has rewritten the other's lines, either commits both without a question."""
        joined = moves.joined_files(self._work.lines(), by(self._scene.agent))
        return all(any(map(by(partner), joined.get(path, ()))) for path in paths)

    def _refuse_if_claimed(self, paths: Sequence[str]) -> None:
        """A yes does not outrank a typed claim, so nobody is asked in vain. Raises: Objection."""
        claims, agent, here = self._scene.claims, self._scene.agent, self._here
        claimed = [path for path in paths if not claims.is_held_only_by_edits(agent, here, path)]
        claims.enforce_edit(agent, here, claims.judge_edit(agent, here, in_tree(claimed, here)))


def _named_work(scene: Scene, called: OwnCall, specs: Sequence[Word]) -> _NamedWork | None:
    directory = own_commands.own_step(*called).directory
    here = scene.checkout(directory) if directory else None
    if not here:
        return None
    paths = list(scene.unfinished(here))
    if specs:
        known = [spec for spec in specs if spec]
        without_lines = [_LINES.sub("", spec) for spec in known]
        paths = pathspecs.matching(here, directory, [*known, *without_lines], paths)
    return _NamedWork(scene, here, paths)


def _joint_question(partner: str, paths: Sequence[str]) -> str:
    files = ", ".join(map(repo_paths.show, sorted(paths)))
    return (
        f"This commit would include the uncommitted changes of {texts.said(partner)}, which is idle, in {files}. "
        "The user's own lines stay out."
    )
