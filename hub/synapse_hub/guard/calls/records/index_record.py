"""Credit an agent with what its call changes only in the index, as by ``git rm --cached``."""

import re
from contextlib import suppress

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.uncommitted import index_only
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.shell.model.effects import Step

_FORCED_ADD = re.compile(r"-[a-zA-Z]*f[a-zA-Z]*|--force|--chmod.*")


class IndexRecord:
    """Compares the index before and after one tool call.

    If the edit history is broken, the agent is credited with nothing, and the changes stay staged.
    """

    def __init__(self, work: WorkOwners, agent: str, call_id: str) -> None:
        self._work = work
        self._agent = agent
        self._call_id = call_id
        self._places: dict[str, Checkout] = {}

    def open(self, run: HookRun, intent: Intent) -> None:
        with suppress(CheckoutError):
            for step in filter(_may_change_only_index, intent.steps):
                here = run.checkouts.around(step.directory) if step.directory else run.home
                if here and here.git_dir not in self._places:
                    self._places[here.git_dir] = here
                    index_only.begin_call(self._work_in(here), self._agent, self._call_id)

    def close(self) -> None:
        while self._places:
            _, here = self._places.popitem()
            with suppress(CheckoutError):
                index_only.end_call(self._work_in(here), self._agent, self._call_id)

    def _work_in(self, here: Checkout) -> CheckoutChanges:
        return CheckoutChanges.of(self._work.checkout(here).recorder)


def _may_change_only_index(step: Step) -> bool:
    """Return true if the Git command may change the index without a matching change in the files.

    A plain ``git add`` does not count, because comparing the index costs two Git processes.
    """
    if step.name in ("git add", "git stage"):
        return any(word and _FORCED_ADD.fullmatch(word) for word in step.words)
    return step.name == "git update-index" or (step.name == "git rm" and "--cached" in step.words)
