"""Keep the guard's Git hooks active when another tool or an agent changes where Git looks for hooks.

After `git config core.hooksPath .husky`, for example, Git may no longer run our hooks. They are then "displaced", and
we install them again. If an agent's command is about to make such a change, we first "pin" the guard, so that it stays
active during that command.
"""

import logging
import os
import re
import subprocess
import sys
import time
from collections.abc import Mapping

from synapse_git.base import texts
from synapse_git.base.constants import AUTOMATIC_INSTALL
from synapse_git.repo import config_places, git_config, project_hooks
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import call_id
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.dialects.agent_event import Moment

# These hook installers refuse to run while core.hooksPath is set.
_INSTALLER = re.compile(r"\b(pre[-_]commit|prek|lefthook) install\b")
_INSTALL_AGAIN = (
    "synapse-git: The guard kept core.hooksPath set until that call ended. It is unset now. "
    "If the hooks were not installed for that reason, run only their installer again."
)
# The minimum time between two attempts to restore our hooks in one checkout. The other tool may displace them again
# each time it runs.
_RETRY_S = 60.0

log = logging.getLogger("synapse_hub")


class DisplacedHooks:
    """Reinstalls our Git hooks where needed. ``env`` has the variables that locate the hub's state directory."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        self._tried_at: dict[str, float] = {}
        # For each (agent, call id): the checkouts in which the call may change core.hooksPath, each with the value from
        # before the call.
        self._pinned: dict[tuple[str, str], dict[Checkout, str]] = {}

    def restore(self, here: Checkout) -> None:
        """Put the hooks back if they are displaced."""
        problem = here.displaced()
        if not problem or self._tried_at.get(here.git_dir, 0.0) > time.time() - _RETRY_S:
            return
        self._tried_at[here.git_dir] = time.time()
        log.warning("%s in %s, put back: %s", problem, here.root, self._install(here))

    def before_call(self, run: HookRun) -> None:
        """Pin the guard in each checkout where the call changes ``core.hooksPath``. Raises: Denied.

        Reinstalling after the call would be too late, because the same command line may go on to commit.
        """
        for here in dict.fromkeys(run.checkouts.with_new_hooks_path):
            self._pinned.setdefault((run.agent, call_id(run.event)), {})[here] = project_hooks.local_value(here)
            result = self._run_module(here, "synapse_hooks.pin_guard", here.root)
            if result.returncode:
                reason = f"the guard could not be kept for the new core.hooksPath: {result.stderr.strip()}"
                raise Denied(Explanation(reason, ("To find the cause:  synapse-git doctor",)))

    def after_call(self, run: HookRun) -> list[str]:
        """Reinstall the guard after a call that may have changed ``core.hooksPath``. Return notes for the agent."""
        # No hook reports the end of a call that the user has declined. So also clean up when the agent stops working.
        is_turn_over = run.event.moment in (Moment.TURN_END, Moment.INTERRUPT, Moment.SUBAGENT_END, Moment.END)
        previous_values: dict[Checkout, str] = {}
        for agent, call in list(self._pinned):
            has_returned = run.event.moment is Moment.AFTER and call == call_id(run.event) and not run.event.background
            if agent == run.agent and (has_returned or is_turn_over):
                previous_values |= self._pinned.pop((agent, call), {})
        notes = []
        for here, previous in previous_values.items():
            # If the call has set core.hooksPath to the guard's own directory, put the previous value back.
            if os.path.isdir(here.root) and project_hooks.restore_local_value(here, previous) and previous:
                notes.append(
                    "synapse-git: That value of core.hooksPath is the guard's own directory. "
                    f"The project's hooks still run from {texts.safe(previous)}."
                )
            log.info("core.hooksPath may have changed in %s: %s", here.root, self._install(here))
        is_unset = any(git_config.cached(here.git_dir).last(project_hooks.KEY) is None for here in previous_values)
        if is_unset and _INSTALLER.search(run.event.command):
            notes.append(_INSTALL_AGAIN)
        return notes

    def _install(self, here: Checkout) -> str:
        result = self._run_module(here, "synapse_git", "-C", here.root, "install")
        return result.stdout or result.stderr

    def _run_module(self, here: Checkout, *words: str) -> subprocess.CompletedProcess[str]:
        env = config_places.users_env({**os.environ, **self._env}, here.root) | AUTOMATIC_INSTALL
        command = [sys.executable, "-I", "-m", *words]
        return subprocess.run(command, env=env, capture_output=True, text=True, errors="replace", check=False)
