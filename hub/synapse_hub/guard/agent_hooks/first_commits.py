"""Refuse a call that creates a repository and commits in it. Start at `check`.

After `synapse-git setup`, we install the guard in a new repository between two calls. So nothing would check the commit
of `git init && git add -A && git commit && git push`, which may publish the user's `.env`.
"""

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

from synapse_git.base import hub_process, repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.repo import setup_scope
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.shell.files import new_checkouts, programs
from synapse_hub.shell.model.command import ShellCommand, joined
from synapse_hub.shell.model.options import arguments
from synapse_hub.shell.parser import TooComplex, read

_WAY = "Run the line only up to and including `git init`. Then run the rest as a second call."


def check(event: AgentEvent, env: Mapping[str, str]) -> None:
    """Refuse the call if it would commit in a new repository that is going to get the guard. Raises: Denied."""
    if not re.search(r"\binit\b", event.command) or "commit" not in event.command:
        return
    env = {**os.environ, **env}
    # If this check fails, the call's other checks must still run.
    with suppress(TooComplex, SynapseError, OSError):
        for root in map(os.path.realpath, _made_and_committed(read(event.command, event.directory))):
            if not _is_scratch(root, env) and setup_scope.covers_new(root, env):
                reason = f"the first commit in {repo_paths.show(root)} could not be checked for secrets such as .env."
                raise Denied(Explanation(f"{reason} A new repository is guarded only from the next call on.", (_WAY,)))


def _made_and_committed(commands: Iterable[ShellCommand]) -> Iterator[str]:
    """Yield the root of each repository that a ``git init`` creates, and in which a later command commits."""
    roots = []
    for command in commands:
        verb = programs.git_verb(command)
        if verb == "init" and (root := new_checkouts.target_of(command)):
            roots.append(root)
        elif verb == "commit":
            start = arguments(command.words[1:], programs.GIT_VALUED, leading=True).value("C")
            directory = joined(command.directory, start or ".")
            yield from (root for root in roots if repo_paths.covers(root, directory))


def _is_scratch(root: str, env: Mapping[str, str]) -> bool:
    """Return true if ``root`` is in a temporary directory, where agents try things out."""
    home = os.path.realpath(hub_process.home(env))
    folders = ("/tmp", "/var/tmp", f"{home}/tmp", env.get("TMPDIR"))  # noqa: S108 - nothing is written there
    for folder in map(os.path.realpath, filter(None, folders)):
        if root.startswith(f"{folder}/"):
            # A container may keep the home and the projects together in one folder of /tmp.
            top = root.removeprefix(f"{folder}/").partition("/")[0]
            if not repo_paths.covers(f"{folder}/{top}", home):
                return True
    return False
