"""Keep the guard's Git hooks in place when another tool or an agent changes where Git looks for hooks."""

from __future__ import annotations

import logging
import os
import re
import subprocess
import sys
import time
from collections.abc import Mapping

from synapse_git.base import texts
from synapse_git.repo import config_places, git_config, project_hooks
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import call_id
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.dialects.agent_event import Moment

# These refuse to run while core.hooksPath is set.
_INSTALLER = re.compile(r"\b(pre[-_]commit|prek|lefthook) install\b")
_INSTALL_AGAIN = (
    "synapse-git: The guard kept core.hooksPath set until that call ended. It is unset now. "
    "If the hooks were not installed for that reason, run only their installer again."
)
# Minimum time between two attempts in one checkout: the other tool may displace them whenever it runs.
_RETRY_S = 60.0

log = logging.getLogger("synapse_hub")


class DisplacedHooks:
    """``env`` leads to the hub's state directory."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        self._tried_at: dict[str, float] = {}
        # By agent and call: the checkouts in which that call may change core.hooksPath, each with its earlier value.
        self._pinned: dict[tuple[str, str], dict[Checkout, str]] = {}

    def restore(self, here: Checkout) -> None:
        """Put the hooks back if they are displaced."""
        problem = here.displaced()
        if not problem or self._tried_at.get(here.git_dir, 0.0) > time.time() - _RETRY_S:
            return
        self._tried_at[here.git_dir] = time.time()
        log.warning("%s in %s, put back: %s", problem, here.root, self._install(here))

    def before_call(self, run: HookRun) -> None:
        """Pin the guard where the call changes ``core.hooksPath``, since it may commit next. Raises: Denied."""
        for here in dict.fromkeys(run.checkouts.with_new_hooks_path):
            self._pinned.setdefault((run.agent, call_id(run.event)), {})[here] = project_hooks.local_value(here)
            ended = self._run_module(here, "synapse_hooks.pin_guard", here.root)
            if ended.returncode:
                reason = f"the guard could not be kept for the new core.hooksPath: {ended.stderr.strip()}"
                raise Denied(Explanation(reason, ("To find the cause:  synapse-git doctor",)))

    def after_call(self, run: HookRun) -> list[str]:
        """Fit the guard to the value that such a call has left. Returns what to tell the agent."""
        # No hook reports the end of a declined call.
        is_turn_over = run.event.moment in (Moment.TURN_END, Moment.INTERRUPT, Moment.SUBAGENT_END, Moment.END)
        ended: dict[Checkout, str] = {}
        for agent, call in list(self._pinned):
            has_returned = run.event.moment is Moment.AFTER and call == call_id(run.event) and not run.event.background
            if agent == run.agent and (has_returned or is_turn_over):
                ended |= self._pinned.pop((agent, call), {})
        notes = []
        for here, previous in ended.items():
            if os.path.isdir(here.root) and project_hooks.restore_local_value(here, previous) and previous:
                notes.append(
                    "synapse-git: That value of core.hooksPath is the guard's own directory. "
                    f"The project's hooks still run from {texts.safe(previous)}."
                )
            log.info("core.hooksPath may have changed in %s: %s", here.root, self._install(here))
        is_unset = any(git_config.cached(here.git_dir).last(project_hooks.KEY) is None for here in ended)
        if is_unset and _INSTALLER.search(run.event.command):
            notes.append(_INSTALL_AGAIN)
        return notes

    def _install(self, here: Checkout) -> str:
        ended = self._run_module(here, "synapse_git", "-C", here.root, "install")
        return ended.stdout or ended.stderr

    def _run_module(self, here: Checkout, *words: str) -> subprocess.CompletedProcess[str]:
        env = config_places.users_env({**os.environ, **self._env}, here.root)
        command = [sys.executable, "-I", "-m", *words]
        return subprocess.run(command, env=env, capture_output=True, text=True, errors="replace", check=False)
