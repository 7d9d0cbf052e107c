"""After `setup`, install the guard in a repository when an agent first works there, before its call runs."""

from __future__ import annotations

import logging
import math
import os
import re
import subprocess
import sys
import threading
import time
from contextlib import suppress

from synapse_git.base import layout, repo_paths, texts
from synapse_git.base.bounded import trim
from synapse_git.base.errors import SynapseError
from synapse_git.repo import config_places, git, setup_scope
from synapse_git.repo.setup_scope import LeftAlone
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.guard.line_authors import git_settings
from synapse_hub.guard.rules.commands import table
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.shell.files import programs
from synapse_hub.shell.files.new_checkouts import made_checkout
from synapse_hub.shell.parser import TooComplex, read

# Only a command with such a word or path is parsed here, to find where it works and which repositories it makes.
_GOES_ELSEWHERE = re.compile(r"\b(cd|pushd|clone|init)\b|\s-C\s|\.\./|\$\{?HOME|[\s'\">=](~|/(?!dev/null))")
_MAX_PARSED_CHARACTERS = 100_000
_MAX_VISITS = 1000
# The person has chosen these, or knows of them.
_UNTOLD = (LeftAlone.NOT_SET_UP, LeftAlone.UNINSTALLED, LeftAlone.EXCLUDED, LeftAlone.HOME)

log = logging.getLogger("synapse_hub")


class FirstVisits:
    """Safe for several threads."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._env = {**os.environ, **sessions.env}
        # Calls that arrive together wait for the one installation.
        self._lock = threading.Lock()
        # By session and root. Each pair is decided once.
        self._visited: dict[tuple[str, str], None] = {}

    def protect(self, event: AgentEvent, hook: HookCall) -> list[str]:
        """Returns what the person is to be told."""
        if event.moment not in (Moment.START, Moment.PROMPT, Moment.BEFORE) or not setup_scope.is_set_up(self._env):
            return []
        home = layout.root_around(event.directory)
        others = (layout.root_around(os.path.realpath(directory)) for directory in self._written_directories(event))
        lines = []
        for root in filter(None, dict.fromkeys([home, *others])):
            with self._lock:
                if (event.session, root) in self._visited or layout.guarded_root(root):
                    continue
                self._visited[event.session, root] = None
                trim(self._visited, _MAX_VISITS)
                git_settings.follow_agent(hook, root, also_unguarded=True)
                lines.append(self._visit(event, root, is_home=root == home))
        return [f"synapse-git: {line}" for line in lines if line]

    def _written_directories(self, event: AgentEvent) -> list[str]:
        """Where the call may write. The repositories that it makes are marked as the agent's."""
        directories = [*map(os.path.dirname, event.edited_paths)]
        line = event.command
        if len(line) > _MAX_PARSED_CHARACTERS:  # the rest is mostly the text of a here-document
            line = line[:_MAX_PARSED_CHARACTERS].rpartition("\n")[0]
        if _GOES_ELSEWHERE.search(line):
            with suppress(TooComplex, SynapseError, OSError):
                for command in read(line, event.directory):
                    if (made := made_checkout(command)) and programs.git_verb(command) in ("init", "clone"):
                        setup_scope.mark(self._env, f"{made}/.git", LeftAlone.MADE_BY_AGENT)
                    elif not programs.only_reads(command) and not command.new_checkouts:
                        directories.append(table.step_of(command).directory)
                        directories += (os.path.dirname(change.path) for change in command.changes)
        return [*filter(None, dict.fromkeys(directories))]

    def _visit(self, event: AgentEvent, root: str, *, is_home: bool) -> str:
        session = self._sessions.with_id(event.harness, event.session)
        starts_here = is_home and (session is None or event.source in ("startup", "resume"))
        began = math.inf if starts_here else session.began if session else time.time()
        by_hand = f"To install it: synapse-git -C {texts.shell(root)} install"
        try:
            common_dir = layout.common_dir(layout.git_dir_of(root))
            why = setup_scope.why_left_alone(root, self._env, began)
            if why is LeftAlone.CHANGED:
                setup_scope.mark(self._env, common_dir, why)
            if why and why is not LeftAlone.FAILED:
                is_told = why not in _UNTOLD and (starts_here or why is not LeftAlone.MADE_BY_AGENT)
                return f"{repo_paths.show(root)} is not protected, because {why}. {by_hand}" if is_told else ""
            if problem := self._install(root):
                setup_scope.mark(self._env, common_dir, LeftAlone.FAILED)
        except (SynapseError, OSError) as error:
            problem = str(error)
        if problem:
            log.warning("the guard was not installed in %s: %s", root, problem)
            return f"{repo_paths.show(root)} is not protected: {texts.safe(problem, most=300)}. {by_hand}"
        return f"{repo_paths.show(root)} is protected from now on. To undo that: synapse-git uninstall"

    def _install(self, root: str) -> str:
        """What went wrong, '' if nothing did. An installation that takes too long goes on by itself."""
        command = [sys.executable, "-I", "-m", "synapse_git", "-C", root, "install"]
        quiet = subprocess.DEVNULL
        env = config_places.users_env(self._env, root)
        process = subprocess.Popen(command, env=env, cwd="/", stdin=quiet, stdout=quiet, stderr=subprocess.PIPE)
        try:
            _, error = process.communicate(timeout=git.time_left() * 0.75)
        except subprocess.TimeoutExpired:
            threading.Thread(target=process.communicate, daemon=True).start()
            return "" if layout.guarded_root(root) else "the guard is still being installed"
        reason = error.decode(errors="replace").strip().removeprefix("synapse-git: ").rstrip(".")
        return (reason or "the installation failed") if process.returncode else ""
