"""The question for an agent's commit that includes an idle agent's changes, and what a yes to it covers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from synapse_git.agents import agent_tasks, pending_calls
from synapse_git.base import repo_paths, texts

ENDING = ". The user's own lines stay out."


def question(partner: str, paths: Iterable[str]) -> str:
    """One line that names ``partner`` and every file. A yes is stored as this text."""
    return _opening(partner) + ", ".join(map(repo_paths.show, sorted(paths))) + ENDING


def agreed_paths(env: Mapping[str, str], agent: str, partner: str, paths: Iterable[str]) -> set[str]:
    """Those of ``paths`` in which the running call of ``agent`` may commit the changes of ``partner``.

    There are none if ``partner`` has gone on working since the question.
    """
    task = agent_tasks.of(env, partner)
    if not task or task.working:
        return set()
    listed = ""
    for line in "\n".join(pending_calls.yes_reasons(env, agent)).splitlines():
        if line.startswith(_opening(partner)):
            listed += f", {line.removeprefix(_opening(partner)).removesuffix(ENDING)}, "
    return {path for path in paths if f", {repo_paths.show(path)}, " in listed}


def _opening(partner: str) -> str:
    return f"This commit would include the uncommitted changes of {texts.said(partner)}, which is idle, in "
