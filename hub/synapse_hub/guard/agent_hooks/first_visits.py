"""Install the guard in a repository when an agent first works there, before its tool call runs.

This happens only if the user has run `synapse-git setup`. Start at `FirstVisits.protect`.
"""

import logging
import os
import re
import subprocess
import sys
import threading
import time
from contextlib import suppress

from synapse_git.base import layout, repo_paths, texts
from synapse_git.base.bounded import trim
from synapse_git.base.constants import AUTOMATIC_INSTALL
from synapse_git.base.errors import SynapseError
from synapse_git.repo import config_places, git, setup_scope, trusted_repositories
from synapse_git.repo.setup_scope import LeftAlone
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.guard.line_authors import git_settings
from synapse_hub.guard.rules.commands import table
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.shell.files import programs
from synapse_hub.shell.files.new_checkouts import made_checkout
from synapse_hub.shell.parser import TooComplex, read

# Matches a command that may reach into another directory or create a repository, such as `cd ../lib`, `touch ~/lib/a`,
# `git -C lib status` or `git clone URL`. Only such commands are parsed here.
_GOES_ELSEWHERE = re.compile(r"\b(cd|pushd|clone|init)\b|\s-C\s|\.\./|\$\{?HOME|[\s'\">=](~|/(?!dev/null))")
_MAX_PARSED_CHARACTERS = 100_000
_MAX_VISITS = 1000
# We do not report these reasons for not installing the guard: the user has chosen them, or knows about them.
_UNREPORTED_REASONS = (LeftAlone.NOT_SET_UP, LeftAlone.UNINSTALLED, LeftAlone.EXCLUDED, LeftAlone.HOME)

log = logging.getLogger("synapse_hub")


class FirstVisits:
    """Remembers which repositories each session has visited, and installs the guard in new ones. Thread-safe."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._env = {**os.environ, **sessions.env}
        # If several calls arrive together, one installs the guard while the others wait.
        self._lock = threading.Lock()
        # An ordered set of (session, checkout root). We decide only once for each pair.
        self._visited: dict[tuple[str, str], None] = {}

    def protect(self, event: AgentEvent, hook: HookCall) -> list[str]:
        """Install the guard in the repositories in which this event works. Return the messages for the user."""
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
                # Record where this agent's Git configuration is, before the guard is installed.
                git_settings.follow_agent(hook, root, also_unguarded=True)
                lines.append(self._visit(event, root, is_home=root == home))
        return [f"synapse-git: {line}" for line in lines if line]

    def _written_directories(self, event: AgentEvent) -> list[str]:
        """Return the directories in which the call may write. Mark any repository that it creates as agent-made."""
        directories = [*map(os.path.dirname, event.edited_paths)]
        line = event.command
        # Parse only the start of a huge command. The rest is usually the text of a here-document.
        if len(line) > _MAX_PARSED_CHARACTERS:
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
        """Install the guard at ``root`` unless there is a reason not to. Return a message for the user, or ''."""
        session = self._sessions.with_id(event.harness, event.session)
        starts_here = is_home and (session is None or event.source in ("startup", "resume"))
        install_hint = f"To install it: synapse-git -C {texts.shell(root)} install"
        try:
            common_dir = layout.common_dir(layout.git_dir_of(root))
            if not starts_here:
                setup_scope.mark_if_changed(self._env, common_dir, session.began if session else time.time())
            why = setup_scope.why_left_alone(root, self._env)
            # If only an earlier attempt has failed, try again.
            if why and why is not LeftAlone.FAILED:
                should_report = why not in _UNREPORTED_REASONS and (starts_here or why is not LeftAlone.MADE_BY_AGENT)
                return (
                    f"{repo_paths.show(root)} is not protected, because {why}. {install_hint}" if should_report else ""
                )
            # The user has chosen the repository in which a session starts. Any other may have come from a script.
            if starts_here and setup_scope.is_configured_by_user(root, self._env):
                trusted_repositories.add(self._env, common_dir)
            if problem := self._install(root):
                setup_scope.mark(self._env, common_dir, LeftAlone.FAILED)
        except (SynapseError, OSError) as error:
            problem = str(error)
        if problem:
            log.warning("the guard was not installed in %s: %s", root, problem)
            return f"{repo_paths.show(root)} is not protected: {texts.safe(problem, most=300)}. {install_hint}"
        return f"{repo_paths.show(root)} is protected from now on. To undo that: synapse-git uninstall"

    def _install(self, root: str) -> str:
        """Run `synapse-git install` at ``root``. Return what went wrong, or '' on success.

        If the installation takes too long, it continues in the background.
        """
        command = [sys.executable, "-I", "-m", "synapse_git", "-C", root, "install"]
        quiet = subprocess.DEVNULL
        env = config_places.users_env(self._env, root) | AUTOMATIC_INSTALL
        process = subprocess.Popen(command, env=env, cwd="/", stdin=quiet, stdout=quiet, stderr=subprocess.PIPE)
        try:
            _, error = process.communicate(timeout=git.time_left() * 0.75)
        except subprocess.TimeoutExpired:
            threading.Thread(target=process.communicate, daemon=True).start()
            return "" if layout.guarded_root(root) else "the guard is still being installed"
        reason = error.decode(errors="replace").strip().removeprefix("synapse-git: ").rstrip(".")
        return (reason or "the installation failed") if process.returncode else ""
