"""Rewrite the environment variables that name a checkout, for commands that run in a copy of that checkout."""

import re
from collections.abc import Mapping

from synapse_git.agents.programs import PROGRAMS
from synapse_git.isolation.files.relocation import Relocation

# These variables would lead Git, or `cd -`, back to the original checkout.
_DROPPED = re.compile(r"OLDPWD|GIT_(DIR|WORK_TREE|COMMON_DIR|INDEX_FILE|OBJECT_DIRECTORY|PREFIX)")
# These variables belong to the user and not to the project, even if the home directory is a checkout.
_UNCHANGED = re.compile(r"HOME|TMPDIR|(XDG|SYNAPSE)_.*")
# `leading_back` does not report these variables. Shells and editors use most of them to record where they were started.
# The variables of Python and Cargo are checked separately.
_NOT_WORTH_A_NOTE = re.compile(
    r"_|PWD|INIT_CWD|PS1|PATH|PYTHONPATH|VIRTUAL_ENV|CARGO_.*|.*_PROJECT_DIR|.*WORKSPACE.*"
    r"|(npm|_*DIRENV|_*MISE|VSCODE|TMUX|TERM)_.*"
)


def relocated(env: Mapping[str, str], relocation: Relocation) -> dict[str, str]:
    """Return ``env`` for a command in the copy, with paths into the original changed to paths into the copy."""
    moved = {}
    for name, value in env.items():
        if name == "PATH":
            moved[name] = ":".join(map(relocation.path_if_there, value.split(":")))
        elif not _DROPPED.fullmatch(name):
            moved[name] = value if _UNCHANGED.fullmatch(name) else relocation.text(value)
    return moved


def leading_back(env: Mapping[str, str], relocation: Relocation) -> list[str]:
    """Return the names of the variables that a shell would have to change for the copy, such as a database's URL."""
    changed = (name for name, value in relocated(env, relocation).items() if value != env[name])
    return sorted(name for name in changed if _is_worth_a_note(name))


def _is_worth_a_note(name: str) -> bool:
    is_coding_agent_variable = name.partition("_")[0].lower() in PROGRAMS
    return not is_coding_agent_variable and not _NOT_WORTH_A_NOTE.fullmatch(name)
