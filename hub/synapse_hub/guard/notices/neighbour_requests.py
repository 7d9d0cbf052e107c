"""Keep an agent up to date on what the others in its checkout were asked, since its push publishes their commits."""

from __future__ import annotations

from collections.abc import Iterator

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.agents.agent_names import session_of
from synapse_git.base import digests, texts
from synapse_git.repo import commit_lists, git_config, guard_settings, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.authorship import Authorship
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.guard.sessions.registry import Sessions

_MAX_PER_ANSWER = 3
_MAX_COMMITS = 100


def upstream(here: Checkout) -> str:
    """Name the remote branch that the current one tracks, such as ``origin/main``, or ''. This starts no Git."""
    config, branch = git_config.cached(here.git_dir), refs.branch(here.git_dir)
    remote, ref = config.last(f"branch.{branch}.remote"), config.last(f"branch.{branch}.merge")
    if not remote or not ref or remote.value == "." or ":" in remote.value:
        return ""
    return f"{remote.value}/{ref.value.removeprefix('refs/heads/')}"


def quote(sessions: Sessions, authorship: Authorship, agent: str, other: str, here: Checkout) -> str:
    """Return the request of ``other`` for this hook's answer, and count it as told. '' if none may be shown.

    A prompt can hold secrets, so only its start is quoted unless a push may publish commits for it.
    """
    task = agent_tasks.of(sessions.env, other)
    if not task or not guard_settings.read(here).policy.show_task:
        return ""
    may_commit = task.working and sessions.is_live(session_of(other))
    if not may_commit and not (upstream(here) and _has_unpushed_commit(authorship, other, here)):
        return task.shown
    sessions.notices.say(agent, "", [_key(session_of(other), task.request)])
    return task.request


def tell_of_new(sessions: Sessions, authorship: Authorship, agent: str, here: Checkout) -> None:
    """Say each request once whose commits a push from ``here`` may publish. Raises: CheckoutError."""
    notices, told = sessions.notices, 0
    for other, task in _unheard(sessions, agent, here):
        name, key = texts.safe(other), _key(other, task.request)
        checked = f"{key} idle since {task.since}"
        if task.working:
            notices.say(agent, f'synapse-git: The task of {name}, not yours, is now: "{task.request}"', [key])
        elif not notices.has_told(agent, checked) and _has_unpushed_commit(authorship, other, here):
            text = f'synapse-git: A push would publish commits of {name} too (its task: "{task.request}")'
            notices.say(agent, text, [key])
        else:
            notices.remember_if_new(agent, checked)  # it commits nothing more before its next turn
            continue
        told += 1
        if told == _MAX_PER_ANSWER:
            return


def forget(notices: Notices, agent: str) -> None:
    """The agent starts with a new context, in which it has read no request."""
    notices.forget_key(agent, *notices.told_keys(agent, "request of "))


def _unheard(sessions: Sessions, agent: str, here: Checkout) -> Iterator[tuple[str, agent_tasks.AgentTask]]:
    others = [name for name in sessions.present_in(here.root) if name == session_of(name) and name != session_of(agent)]
    if not others or not upstream(here) or not guard_settings.read(here).policy.show_task:
        return
    for other in others:
        task = agent_tasks.of(sessions.env, other)
        if task and task.request and not sessions.notices.has_told(agent, _key(other, task.request)):
            yield other, task


def _has_unpushed_commit(authorship: Authorship, agent: str, here: Checkout) -> bool:
    for commit in commit_lists.ids(here.root, "HEAD", "--not", "--remotes", limit=_MAX_COMMITS, missing="empty"):
        maker = authorship.author(here, "commit", commit).agent
        if maker and agent_names.related(maker, agent):
            return True
    return False


def _key(other: str, request: str) -> str:
    """Keys are stored, so this one has only a digest of the text."""
    return f"request of {other} {digests.of('sha256', request.encode(errors='replace')).hex()[:16]}"
