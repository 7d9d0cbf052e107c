"""Advice for a refused agent whose program wakes it when a background command ends: wait there, and go on later.

That is an attended Claude Code. `claude -p` exits at the end of its turn, and a subagent has finished by then.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from synapse_git.agents import agent_names, running_calls
from synapse_git.agents.programs import PROGRAMS, program_of
from synapse_git.base import repo_paths, texts
from synapse_git.repo.checkout import Checkout

WAIT = "--wait 2h"
TRY_IT = "If you need a claimed file, try your edit: that is safe, and a refusal gives the command that waits for it."
"""For an agent that hears of a claim before any refusal, and would otherwise give up."""


def is_woken(env: Mapping[str, str], agent: str) -> bool:
    """Is this command run by an agent that a background command would wake? The hub asks `Sessions.is_woken`."""
    call = running_calls.latest(env, agent)
    if not call or not call.attended or agent_names.SUBAGENT in agent:
        return False
    if program := program_of(agent):
        return bool(program.waits_after)
    return any(program.waits_after for program in PROGRAMS.in_environment(env))


def advice(command: str) -> str:
    """One line that says how to wait with ``command``, which stands last."""
    return (
        "If your task needs this, do not give up or ask the user: wait in the background. Start the command below "
        "with run_in_background, do your other work, and end your turn without polling. You are woken when it ends. "
        f"Then, whatever its exit status, read the file again, retry, and finish your task:  {command}"
    )


def for_claims(agent: str, here: Checkout, conflicts: Sequence[Mapping[str, Any]]) -> str:
    """The `advice` for the ``conflicts`` of a problem document: reserve the files as soon as they are free."""
    paths: list[str] = []
    for conflict in conflicts:
        paths += map(repo_paths.from_wire, conflict["changed"])
    root = here.outer.root
    has_shared_claim = any(not conflict["worktree"] for conflict in conflicts)
    if has_shared_claim and not here.shares():
        # A reservation is for this worktree, so it would be granted at once beside a `claim --shared`.
        return without_claiming(root, paths)
    return advice(f"synapse-git claim --for-edit {WAIT} --agent {texts.shell(agent)} {_operands(root, paths)}")


def without_claiming(root: str, paths: Iterable[str]) -> str:
    """The `advice` for a working agent's lines. It waits for the end of that turn; a claim would wait for a commit."""
    return advice(f"synapse-git check {WAIT} {_operands(root, paths)}")


def _operands(root: str, paths: Iterable[str]) -> str:
    typed = " ".join(map(texts.shell_path, dict.fromkeys(paths)))
    return f"{typed} -C {texts.shell(root)}"
