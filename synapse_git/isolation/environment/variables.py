"""The environment variables that name the original checkout."""

from __future__ import annotations

import re
from collections.abc import Mapping

from synapse_git.agents.programs import PROGRAMS
from synapse_git.isolation.files.relocation import Relocation

# These would lead Git, or `cd -`, back to the original.
_DROPPED = re.compile(r"OLDPWD|GIT_(DIR|WORK_TREE|COMMON_DIR|INDEX_FILE|OBJECT_DIRECTORY|PREFIX)")
# These are the user's, also where the home directory is a checkout.
_UNCHANGED = re.compile(r"HOME|TMPDIR|(XDG|SYNAPSE)_.*")
# Shells and editors say with these where they were started. Those of Python and Cargo have checks of their own.
_NOT_WORTH_A_NOTE = re.compile(
    r"_|PWD|INIT_CWD|PS1|PATH|PYTHONPATH|VIRTUAL_ENV|CARGO_.*|.*_PROJECT_DIR|.*WORKSPACE.*"
    r"|(npm|_*DIRENV|_*MISE|VSCODE|TMUX|TERM)_.*"
)


def relocated(env: Mapping[str, str], relocation: Relocation) -> dict[str, str]:
    """``env`` for a command in the copy."""
    moved = {}
    for name, value in env.items():
        if name == "PATH":
            moved[name] = ":".join(map(relocation.path_if_there, value.split(":")))
        elif not _DROPPED.fullmatch(name):
            moved[name] = value if _UNCHANGED.fullmatch(name) else relocation.text(value)
    return moved


def leading_back(env: Mapping[str, str], relocation: Relocation) -> list[str]:
    """The names of those that a shell would have to change for the copy, such as a database's URL."""
    changed = (name for name, value in relocated(env, relocation).items() if value != env[name])
    return sorted(name for name in changed if _is_worth_a_note(name))


def _is_worth_a_note(name: str) -> bool:
    is_agents = name.partition("_")[0].lower() in PROGRAMS
    return not is_agents and not _NOT_WORTH_A_NOTE.fullmatch(name)
