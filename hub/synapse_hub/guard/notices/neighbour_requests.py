"""Tell an agent what the other agents in its checkout were asked to do.

Agents that share a checkout commit on the same branch. So when Ana pushes, she also publishes Ben's commits, and should
know what they are for. A "request" is the text of the prompt that an agent is working on.
"""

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
    """Return the current branch's upstream on a remote, such as ``origin/main``, or ''. This does not run Git."""
    config, branch = git_config.cached(here.git_dir), refs.branch(here.git_dir)
    remote, ref = config.last(f"branch.{branch}.remote"), config.last(f"branch.{branch}.merge")
    if not remote or not ref or remote.value == "." or ":" in remote.value:
        return ""
    return f"{remote.value}/{ref.value.removeprefix('refs/heads/')}"


def quote(sessions: Sessions, authorship: Authorship, agent: str, other: str, here: Checkout) -> str:
    """Return the request of ``other`` for quoting to ``agent``, or '' if there is none that may be shown.

    A prompt can contain secrets, so normally only its start is returned. If a push may publish commits made for that
    prompt, the longer text is returned, and recorded as delivered so that `tell_of_new` does not repeat it.
    """
    task = agent_tasks.of(sessions.env, other)
    if not task or not guard_settings.read(here).policy.show_task:
        return ""
    may_commit = task.working and sessions.is_live(session_of(other))
    if not may_commit and not (upstream(here) and _has_unpushed_commit(authorship, other, here)):
        return task.shown
    # An empty text only stores the key, which marks the request as shown.
    sessions.notices.say(agent, "", [_key(session_of(other), task.request)])
    return task.request


def tell_of_new(sessions: Sessions, authorship: Authorship, agent: str, here: Checkout) -> None:
    """Tell ``agent``, once, of each request whose commits a push from ``here`` may publish. Raises: CheckoutError."""
    notices, reported_count = sessions.notices, 0
    for other, task in _unreported_tasks(sessions, agent, here):
        name, key = texts.safe(other), _key(other, task.request)
        idle_checked_key = f"{key} idle since {task.since}"
        if task.working:
            notices.say(agent, f'synapse-git: The task of {name}, not yours, is now: "{task.request}"', [key])
        elif not notices.has_told(agent, idle_checked_key) and _has_unpushed_commit(authorship, other, here):
            text = f'synapse-git: A push would publish commits of {name} too (its task: "{task.request}")'
            notices.say(agent, text, [key])
        else:
            # An idle agent commits nothing before its next turn, so there is no need to check again until then.
            notices.remember_if_new(agent, idle_checked_key)
            continue
        reported_count += 1
        if reported_count == _MAX_PER_ANSWER:
            return


def forget(notices: Notices, agent: str) -> None:
    """Forget which requests ``agent`` has been shown. Call this when the agent starts with a new context."""
    notices.forget_key(agent, *notices.told_keys(agent, "request of "))


def _unreported_tasks(sessions: Sessions, agent: str, here: Checkout) -> Iterator[tuple[str, agent_tasks.AgentTask]]:
    """Yield each other session in ``here``, with its task, if ``agent`` has not been shown its request yet."""
    # A name that differs from its session's name is a subagent's, and is skipped.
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
    """Return the key that marks a request as shown. Keys are stored, so it contains only a digest of the text."""
    return f"request of {other} {digests.of('sha256', request.encode(errors='replace')).hex()[:16]}"
