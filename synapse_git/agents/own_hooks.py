"""Recognize the hooks that any release of ours has put into a coding agent's settings."""

import json

from synapse_git.agents.agent_program import AgentProgram
from synapse_git.agents.programs import PROGRAMS
from synapse_git.base import files

# The name of the script that every agent's hooks start. Its path is spelled the same on every machine. So a project can
# commit the settings file, and an agent that asks its user to trust a command asks only once. On a machine without
# synapse-git, the hook does nothing.
LAUNCHER = "agent-hook"
SCRIPT_START = "// Hook of synapse-git, version "
_MAX_FILE_BYTES = 1 << 20


def is_our_entry(entry: object, name: str) -> bool:
    """Return true if this JSON value holds our command for the agent ``name``, and no other hook."""
    if isinstance(entry, dict):
        return any(is_our_entry(value, name) for value in entry.values())
    if isinstance(entry, list) and len(entry) == 1:
        return is_our_entry(entry[0], name)
    return isinstance(entry, str) and f'/synapse-git/{LAUNCHER}" {name} ' in entry


def is_our_file(root: str, path: str) -> bool:
    """Return true if ``path`` is an agent's settings file with only our hooks, which `agents install` can recreate."""
    for program in PROGRAMS.values():
        # These are the paths of the agent's hooks files in a project: the shared one, and the one for a single user.
        if path in (program.project, program.untracked):
            try:
                return _has_only_ours(files.read(f"{root}/{path}", _MAX_FILE_BYTES).decode(), program)
            # A comment in the JSON also ends up here. Only the user can have written it, so the file is not ours.
            except OSError, ValueError, RecursionError:
                return False
    return False


def _has_only_ours(text: str, program: AgentProgram) -> bool:
    # Such an agent gets a script from us instead of JSON entries.
    if program.script:
        return text.startswith(SCRIPT_START)
    # Besides "hooks", allow the members that the file must have (`root`), and those that the agent adds (`stamps`).
    match json.loads(text):
        case {"hooks": dict(hooks), **others} if others.keys() <= {*program.root, *program.stamps}:
            return all(_are_ours(entries, program.name) for entries in hooks.values())
        case _:
            return False


def _are_ours(entries: object, name: str) -> bool:
    return isinstance(entries, list) and all(is_our_entry(entry, name) for entry in entries)
