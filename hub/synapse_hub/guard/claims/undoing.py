"""Carry out `undo` in a checkout: change the files, tell the agent, and end its claims on what is clean now."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Collection

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import AUTOMATIC, CLIENT_DEADLINE_SECONDS
from synapse_git.base.errors import CheckoutError
from synapse_git.changes import undo
from synapse_git.changes.undo import Outcome, Request
from synapse_git.changes.work import by, is_called
from synapse_git.history.records import FileState
from synapse_git.history.writers import YOU
from synapse_git.repo import checkout, git
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import Paths, in_tree
from synapse_hub.core.activity import Activity
from synapse_hub.core.claim import comparable, tree_key
from synapse_hub.core.commands import EndFinished
from synapse_hub.guard.claims.judge import Judge
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.histories import Histories
from synapse_hub.writer import Answered

_NAMED_FILES = 10


class Undoing:
    def __init__(self, judge: Judge, sessions: Sessions, histories: Histories) -> None:
        self._judge = judge
        self._sessions = sessions
        self._histories = histories

    def undo(self, root: str, request: Request) -> Outcome:
        """Not for the event loop. Raises: SynapseError."""
        here = self._judge.opened(checkout.find(root, git.scrubbed(os.environ)))
        if not here.outer.installed():
            raise CheckoutError(f"{here.root} has no guard. Install it: synapse-git install")
        history = self._histories.of(here)
        one = history.checkout(here)
        began = time.time()
        with one.lock:
            one.sync(thorough=True)
            try:
                outcome = undo.undo(one.recorder, request, lambda reading: history.cause_of(one, reading))
            except OSError as error:
                raise CheckoutError(f"the undo has failed: {error}") from error
            finally:
                one.version += 1
                one.wake()
        if outcome.done and request.writer != YOU:
            self._tell(request, outcome)
            self._end_claims(here, request.writer, [one.path for one in outcome.done], began)
        return outcome

    def _tell(self, request: Request, outcome: Outcome) -> None:
        if request.actor == request.writer or not self._sessions.is_live(request.writer):
            return
        files = texts.few([repo_paths.show(one.path) for one in outcome.done], _NAMED_FILES)
        what = "the changes of your last turn" if request.last else "your uncommitted changes"
        text = (
            f"synapse-git: {request.actor or 'The person you work for'} has undone {what} in {files}. That was "
            "deliberate: do not redo or recover them unless you are asked to. Read those files again before you edit."
        )
        has_hooks = self._sessions.has_hooks(request.writer)
        self._sessions.notices.add(
            request.writer if has_hooks else request.writer.partition(agent_names.SUBAGENT)[0], text
        )

    def _end_claims(self, here: Checkout, writer: str, undone: Collection[str], since: float) -> None:
        """Only claims that its edits took. One that it has asked for by name may be about work still to come."""
        recorder = self._histories.of(here).checkout(here).recorder
        states = ((path, recorder.store.file(recorder.id, path)) for path in undone)
        finished = in_tree([path for path, state in states if not state or not _has_lines(state, writer)], here)
        trees = {tree_key("", here.tree()), tree_key(here.namespace(), "")}
        services = self._judge.services

        def end(activity: Activity, _: float) -> list[asyncio.Future[Answered]]:
            """On the event loop, where no edit is allowed meanwhile."""
            ended = []
            for tree in trees:
                done = set(comparable(tree[1], finished))
                for claim in services.hub.state.live_in(tree, services.hub.now()):
                    if claim.task_id.startswith(AUTOMATIC) and is_called(claim.owner, writer):
                        again = Paths(activity.edited_since(claim.owner, since))
                        if ending := tuple(path for path in claim.scope() if path in done and not again.touch(path)):
                            ended.append(services.transact(EndFinished(task=claim.key, paths=ending)))
            return ended

        for answered in self._judge.with_activity(here, end).result(CLIENT_DEADLINE_SECONDS):
            self._judge.wait(answered)


def _has_lines(state: FileState, writer: str) -> bool:
    return any(map(by(writer), state.ownership.owners))
